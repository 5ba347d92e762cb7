import { AssignRoleRequestReader } from "@corvo/gen/corvo/v1/auth_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { answerStatus, type Command, textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { sameBytes } from "../tables/hash-index.js";
import { changed } from "./changes.js";

const reader = new AssignRoleRequestReader();

/** Adds a custom role to a key. */
export function assignRole(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const { entities } = s;
  if (entities.find(EntityKind.apiKey, noNamespace, c.buf, r.keyHashStart, r.keyHashEnd) === -1)
    return refuse("NOT_FOUND", "api key not found", { field: "key_hash" });
  if (entities.find(EntityKind.role, noNamespace, c.buf, r.roleStart, r.roleEnd) === -1)
    return refuse("NOT_FOUND", `role "${textOf(c.buf, r.roleStart, r.roleEnd)}" not found`, {
      field: "role",
    });
  if (keyRole(s, c.buf, r.keyHashStart, r.keyHashEnd, r.roleStart, r.roleEnd) === -1) {
    entities.add(EntityKind.keyRole, noNamespace, c.buf, r.keyHashStart, r.keyHashEnd, c.buf, r.roleStart, r.roleEnd);
    changed(s, "key", c.buf, r.keyHashStart, r.keyHashEnd);
  }
  if (s.answering) answerStatus(s.out, "ok");
  return undefined;
}

/** The row that assigns a role to a key. -1: the key does not have the role. */
export function keyRole(
  s: State,
  buf: Uint8Array,
  keyStart: number,
  keyEnd: number,
  roleStart: number,
  roleEnd: number,
): number {
  const { entities } = s;
  for (const row of entities.all(EntityKind.keyRole, noNamespace, buf, keyStart, keyEnd)) {
    if (sameBytes(entities.textMemory(row), entities.textStart(row), entities.textEnd(row), buf, roleStart, roleEnd))
      return row;
  }
  return -1;
}
