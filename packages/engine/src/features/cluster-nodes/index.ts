// The names, addresses and flags of the cluster's nodes. Former nodes stay in the table, so that no ID is used twice.

import {
  type MemberCommand,
  MemberCommandSchema,
  RemoveMemberCommandSchema,
} from "@corvo/gen/corvo/internal/v1/member_pb.js";
import { limits, type Refusal, refuse, Verb } from "@corvo/protocol";
import { defineFeature, internalCommand, perEngine } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { noNamespace } from "../../core/tables/entities.js";

/** A node's status in the cluster. */
export enum Standing {
  member = 0,
  /** An operator has removed the node. It takes part until the Raft group's membership has changed. */
  leaving = 1,
  /** A node with a new ID has taken over this node's name. */
  replaced = 2,
}

/** A current or former node of the cluster. */
export interface MemberRecord {
  id: number;
  name: string;
  /** The host and port at which other nodes reach this node. */
  peerAddress: string;
  /** The URL at which clients reach this node. */
  clientUrl: string;
  /** The node's version of Corvo. */
  version: string;
  /** The highest engine level that the node supports. */
  engineLevelMax: number;
  /** The values of the flags that all nodes should share, by flag name. It is empty until the node has reported them. */
  settings: Readonly<Record<string, string>>;
  /** Whether an operator has asked the node to leave the leadership to others. */
  drained?: boolean;
  standing: Standing;
}

/** The key is the node's ID in decimal digits. */
const nodes = defineTable({ kind: 52, owner: "server", value: MemberCommandSchema, integers: ["standing"] });
const changes = perEngine(() => ({ version: 1 }));

export const clusterNodes = defineFeature({
  tables: [nodes],
  commands: [
    internalCommand(Verb.SET_MEMBER, MemberCommandSchema, setNode),
    internalCommand(Verb.REMOVE_MEMBER, RemoveMemberCommandSchema, (s, { id }) => {
      const node = nodes.find(s, noNamespace, String(id));
      if (node?.standing !== Standing.member) return;
      node.standing = Standing.leaving;
      changes(s).version++;
    }),
  ],
  queries: {
    /** Returns the current and former nodes, in the order in which they joined. */
    memberRecords: (s): MemberRecord[] =>
      Array.from(nodes.rows(s), (node) => {
        const { $typeName: _, id, ...facts } = node.load();
        return { ...facts, id: Number(id), standing: node.standing };
      }),
  },
  properties: { membersVersion: (s): number => changes(s).version },
});

/** Adds or updates a node. A new ID with the name of another node replaces that node. */
function setNode(s: State, request: MemberCommand): Refusal | undefined {
  const known = nodes.find(s, noNamespace, String(request.id));
  if (known === undefined) {
    const current = [...nodes.rows(s)].filter(({ standing }) => standing === Standing.member);
    const namesake = current.find((node) => node.load().name === request.name);
    if (namesake !== undefined) namesake.standing = Standing.replaced;
    else if (current.length >= limits.membersMax)
      return refuse(
        "QUOTA_EXCEEDED",
        `The cluster already has ${limits.membersMax} nodes, which is the limit. Remove a node first.`,
      );
    nodes.add(s, noNamespace, String(request.id), updated(namesake?.load(), request));
  } else if (known.standing === Standing.member) known.save(updated(known.load(), request));
  else
    return refuse(
      "WRONG_STATE",
      `Node ${request.id} was removed from the cluster, and node IDs cannot be reused. Join it again with an empty data directory.`,
    );
  changes(s).version++;
  return undefined;
}

/** Keeps what a command does not mention, so that a node's retention still counts while it is repaired or replaced. */
function updated(before: MemberCommand | undefined, request: MemberCommand): MemberCommand {
  if (before === undefined) return request;
  const settings = Object.keys(request.settings).length > 0 ? request.settings : before.settings;
  return { ...request, settings, drained: request.drained ?? before.drained };
}

/** Forgets all nodes, because the state now belongs to another cluster. */
export function forgetNodes(s: State): void {
  for (const node of nodes.rows(s)) node.remove();
}
