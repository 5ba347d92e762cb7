import { type Refusal, refuse } from "@corvo/protocol";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { numberedNamespace, unknownNamespace } from "../state/tenant.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { changed } from "./changes.js";

const nothing = new Uint8Array(0);

/** The row of a namespace, created if needed. -1: there are too many. `place`: see `Placement.add`. */
export function namespaceOf(s: State, buf: Uint8Array, start: number, end: number, place?: number): number {
  const known = s.entities.find(EntityKind.namespace, noNamespace, buf, start, end);
  if (known !== -1) return known;
  if (numberedNamespace(s, buf, start, end, place) === unknownNamespace) return -1;
  const row = s.entities.add(EntityKind.namespace, noNamespace, buf, start, end, nothing, 0, 0);
  s.entities.setNum(row, NamespaceNumber.createdMs, s.logTimeMs);
  changed(s, "namespace", buf, start, end);
  return row;
}

/** Numbers of a namespace's entity. The limits follow; the first integer has bit i set if the i-th limit is set. */
export const NamespaceNumber = { createdMs: 0, limits: 1 } as const;

export function NamespaceNotFound(buf: Uint8Array, start: number, end: number): Refusal {
  return refuse("NOT_FOUND", `namespace "${textOf(buf, start, end)}" not found`);
}
