// Lets `patched` and a step have the same name, although both are recorded under their names. The marker of a patch takes
// the plain name if that is free, and otherwise gets a suffix. A step gets one only if a marker is already stored there.
// No other name has these suffixes, because a `%` in a name is escaped.
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import type { Journal } from "./step-journal.js";

const markerSuffix = "%patch";
const stepSuffix = "%step";

const holdsMarker = ({ records }: Journal, name: string): boolean => records.byName.get(name)?.kind === StepKind.PATCH;

/** Returns the name under which a call other than `patched` is recorded. */
export function stepName(journal: Journal, name: string): string {
  return holdsMarker(journal, name) ? name + stepSuffix : name;
}

/** Returns the name under which the marker of a patch is or would be recorded. */
export function markerName(journal: Journal, name: string): string {
  const { records, starts } = journal;
  const isTaken = records.byName.has(name) || records.byName.has(name + markerSuffix) || starts.has(name);
  return isTaken && !holdsMarker(journal, name) ? name + markerSuffix : name;
}

/** Renames a marker that has not been sent yet, because a step needs its name. */
export function makeWayFor({ starts }: Journal, name: string): void {
  const marker = starts.get(name);
  if (marker?.kind !== StepKind.PATCH) return;
  starts.delete(name);
  starts.set(name + markerSuffix, { ...marker, name: name + markerSuffix });
}
