import { RemoveMemberCommandReader } from "@corvo/gen/corvo/internal/v1/member_fast.js";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { memberKey, Standing } from "./records.js";

const reader = new RemoveMemberCommandReader();

/** A member leaves the cluster. Its ID stays known, so that no other member gets it. An unknown one is a success. */
export function removeMember(s: State, c: Command): void {
  const { id } = reader.read(c.buf, c.start, c.end);
  const key = memberKey(id);
  const row = s.entities.find(EntityKind.member, noNamespace, key, 0, key.length);
  if (row === -1 || s.entities.flag(row) !== Standing.member) return;
  s.entities.setFlag(row, Standing.leaving);
  s.membersVersion++;
}

/** Forgets all members and former ones: this state now belongs to another cluster. */
export function forgetMembers({ entities }: State): void {
  for (let row = entities.first(EntityKind.member); row !== -1; row = entities.first(EntityKind.member))
    entities.remove(row);
}
