import { putText } from "@corvo/gen/corvo/fast/runtime.js";
import { CreateNamespaceRequestReader } from "@corvo/gen/corvo/v1/namespace_fast.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { type Command, textOf } from "../state/command.js";
import { answerPlace, requestedPlace } from "../state/placement.js";
import { tooManyNamespaces } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { namespaceOf } from "./namespaces.js";

const reader = new CreateNamespaceRequestReader();

/** Creates a namespace. Refused if it exists; `default` always exists. */
export function createNamespace(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const name = textOf(c.buf, r.nameStart, r.nameEnd);
  const place = requestedPlace(s, name, r);
  if (isRefusal(place)) return place;
  if (name === "default" || s.entities.find(EntityKind.namespace, noNamespace, c.buf, r.nameStart, r.nameEnd) !== -1)
    return refuse("ALREADY_EXISTS", `namespace "${name}" already exists`, { field: "name" });
  if (namespaceOf(s, c.buf, r.nameStart, r.nameEnd, place) === -1) return tooManyNamespaces();
  if (s.answering) {
    putText(s.out, 10, name);
    putText(s.out, 18, "created");
    answerPlace(s, name);
  }
  return undefined;
}
