import { DeleteRoleRequestReader } from "@corvo/gen/corvo/v1/auth_fast.js";
import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { sameBytes } from "../tables/hash-index.js";
import { changed } from "./changes.js";

const reader = new DeleteRoleRequestReader();

/** Deletes a custom role and removes it from all keys. An unknown role is a success. */
export function deleteRole(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const { entities } = s;
  const row = entities.find(EntityKind.role, noNamespace, c.buf, r.nameStart, r.nameEnd);
  if (row !== -1) entities.remove(row);
  for (let one = row === -1 ? -1 : entities.first(EntityKind.keyRole); one !== -1; ) {
    const next = entities.following(one);
    if (
      sameBytes(entities.textMemory(one), entities.textStart(one), entities.textEnd(one), c.buf, r.nameStart, r.nameEnd)
    )
      entities.remove(one);
    one = next;
  }
  if (row !== -1) changed(s, "deleted role", c.buf, r.nameStart, r.nameEnd);
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
