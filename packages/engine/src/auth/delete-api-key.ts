import { DeleteApiKeyRequestReader } from "@corvo/gen/corvo/v1/auth_fast.js";
import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { changed } from "./changes.js";

const reader = new DeleteApiKeyRequestReader();

/** Revokes a key with its roles and sign-outs. An unknown key is a success. */
export function deleteApiKey(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const { entities } = s;
  const isKnown = entities.find(EntityKind.apiKey, noNamespace, c.buf, r.keyHashStart, r.keyHashEnd) !== -1;
  for (const kind of [EntityKind.apiKey, EntityKind.keyRole, EntityKind.endedSession])
    for (const row of entities.all(kind, noNamespace, c.buf, r.keyHashStart, r.keyHashEnd)) entities.remove(row);
  if (isKnown) changed(s, "key", c.buf, r.keyHashStart, r.keyHashEnd);
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
