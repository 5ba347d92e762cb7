import { DeleteApiKeyRequestReader } from "@corvo/gen/corvo/v1/auth_fast.js";
import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { keyChanged } from "./set-api-key.js";

const reader = new DeleteApiKeyRequestReader();

/** Revokes a key with its roles and sign-outs. An unknown key is a success. */
export function deleteApiKey(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const { entities } = s;
  for (const kind of [EntityKind.apiKey, EntityKind.keyRole, EntityKind.endedSession])
    for (const row of entities.all(kind, noNamespace, c.buf, r.keyHashStart, r.keyHashEnd)) entities.remove(row);
  keyChanged(s, c.buf, r.keyHashStart, r.keyHashEnd);
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
