import { MemberCommandReader } from "@corvo/gen/corvo/internal/v1/member_fast.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";

/** What a member is to the cluster: the flag of its entity, which stays for ever. */
export enum Standing {
  member = 0,
  /** Removed by an operator. It takes part until the membership of the Raft group has changed. */
  leaving = 1,
  /** Another ID has taken its name and its place. */
  replaced = 2,
}

/** A member of the cluster, or a former one. */
export interface MemberRecord {
  id: number;
  name: string;
  /** Host and port at which members reach it. */
  peerAddress: string;
  /** URL at which clients reach it. */
  clientUrl: string;
  /** Version of its program. */
  version: string;
  /** Highest engine level that its program knows. */
  engineLevelMax: number;
  standing: Standing;
}

const encoder = new TextEncoder();
const reader = new MemberCommandReader();

export function memberKey(id: number): Uint8Array {
  return encoder.encode(String(id));
}

/** All members and former ones, in the order in which they joined. */
export function memberRecords({ entities: e }: State): MemberRecord[] {
  const records: MemberRecord[] = [];
  for (let row = e.first(EntityKind.member); row !== -1; row = e.following(row)) {
    const t = reader.read(e.textMemory(row), e.textStart(row), e.textEnd(row));
    records.push({
      id: t.id,
      name: textOf(t.buf, t.nameStart, t.nameEnd),
      peerAddress: textOf(t.buf, t.peerAddressStart, t.peerAddressEnd),
      clientUrl: textOf(t.buf, t.clientUrlStart, t.clientUrlEnd),
      version: textOf(t.buf, t.versionStart, t.versionEnd),
      engineLevelMax: t.engineLevelMax,
      standing: e.flag(row),
    });
  }
  return records;
}
