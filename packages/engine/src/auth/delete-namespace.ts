import { DeleteNamespaceRequestReader } from "@corvo/gen/corvo/v1/namespace_fast.js";
import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { changed } from "./changes.js";
import { NamespaceNotFound } from "./namespaces.js";

const reader = new DeleteNamespaceRequestReader();

/** Deletes a namespace and its limits. Its keys, queues and jobs stay. */
export function deleteNamespace(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const row = s.entities.find(EntityKind.namespace, noNamespace, c.buf, r.nameStart, r.nameEnd);
  if (row === -1) return NamespaceNotFound(c.buf, r.nameStart, r.nameEnd);
  s.entities.remove(row);
  changed(s, "namespace", c.buf, r.nameStart, r.nameEnd);
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
