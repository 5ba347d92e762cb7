import { UnassignRoleRequestReader } from "@corvo/gen/corvo/v1/auth_fast.js";
import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { keyRole } from "./assign-role.js";
import { changed } from "./changes.js";

const reader = new UnassignRoleRequestReader();

/** Removes a custom role from a key. A role that the key does not have is a success. */
export function unassignRole(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const row = keyRole(s, c.buf, r.keyHashStart, r.keyHashEnd, r.roleStart, r.roleEnd);
  if (row !== -1) {
    s.entities.remove(row);
    changed(s, "key", c.buf, r.keyHashStart, r.keyHashEnd);
  }
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
