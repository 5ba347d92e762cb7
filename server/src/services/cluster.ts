import { create, type MessageInitShape, type UnknownField } from "@bufbuild/protobuf";
import type { ServiceImpl } from "@connectrpc/connect";
import {
  ClusterService,
  type GetClusterStatusResponseSchema,
  ListWorkersResponseSchema,
  type ShardStatusSchema,
  type SqliteMirrorSchema,
  WorkerSchema,
} from "@corvo/gen/corvo/v1/cluster_pb.js";
import { Verb } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { admit } from "../cluster/admit.js";
import { removeNode, transferLeadership } from "../cluster/changes.js";
import { leaderChanges, leaderSince, memberRows } from "../cluster/status.js";
import type { Group } from "../group.js";
import { nodeStatus } from "../health.js";
import { longRead } from "../interceptors/read-turns.js";
import { callOf } from "../rpc/call-context.js";
import { readsOf } from "../rpc/context.js";
import { encode, encodedField, timestamp } from "../rpc/messages.js";
import type { ReadAccess } from "../shards/interfaces.js";
import { workerMessage, workerRows } from "./worker-list.js";
import { orderMethod } from "./worker-order.js";

export const clusterService = (group: Group): ServiceImpl<typeof ClusterService> => ({
  getClusterStatus: (_request, context) => clusterStatus(group, callOf(context)),
  joinCluster: (request, { requestHeader }) =>
    admit(group.membership, request, (requestHeader.get("host") ?? "").replace(/:\d+$/, "")),
  removeNode: ({ name }) => removeNode(group.membership, name),
  transferLeadership: ({ nodeId }) => transferLeadership(group.membership, nodeId),
  listWorkers(_request, context) {
    const call = callOf(context);
    return longRead(group, call, async (read) => {
      const workers: UnknownField[] = [];
      for (const row of await workerRows(group, call, read)) {
        const bytes = encode(WorkerSchema, workerMessage(row));
        workers.push(encodedField(ListWorkersResponseSchema.field.workers, bytes));
        await read.end();
      }
      return Object.assign(create(ListWorkersResponseSchema), { $unknown: workers });
    });
  },
  quietWorker: orderMethod(group, ClusterService.method.quietWorker, Verb.QUIET_WORKER),
  stopWorker: orderMethod(group, ClusterService.method.stopWorker, Verb.STOP_WORKER),
  resumeWorker: orderMethod(group, ClusterService.method.resumeWorker, Verb.RESUME_WORKER),
});

const roleNames = {
  leader: "Leader",
  follower: "Follower",
  candidate: "Candidate",
  preCandidate: "Candidate",
} as const;

export function clusterStatus(group: Group, call: Call): MessageInitShape<typeof GetClusterStatusResponseSchema> {
  const { replica, options, view, membership, shards } = group;
  const [{ raft, snapshotter }] = shards;
  const { engine, counters } = replica;
  const role = roleNames[raft.role];
  const nodes = memberRows(group, role); // first, so that the health is as recent
  const snapshot = snapshotter.latest;
  const leads = role === "Leader";
  const leader = membership ? membership.leader : { name: leads ? options.nodeId : "", peerAddress: "" };
  const hash = engine.stateHash;
  const hex = (half: number): string => (half >>> 0).toString(16).padStart(8, "0");
  return {
    mode: shards.length === 1 ? "cluster" : "multi-raft",
    state: role,
    status: nodeStatus(group),
    leaderId: leader?.name ?? "",
    leaderAddr: leader?.peerAddress ?? "",
    nodeId: options.nodeId,
    appliedIndex: String(engine.appliedIndex),
    commitIndex: String(shards.reduce((sum, shard) => sum + shard.facts().commitIndex, 0)),
    term: BigInt(raft.term),
    raftNosync: !options.durable,
    raftStore: options.logBackend,
    lifecycleEvents: true,
    snapshotThreshold: options.snapshotThresholdEntries,
    applyMaxPending: options.pendingMax,
    applyPendingNow: replica.pending,
    appliedTotal: BigInt(counters.appliedCommands),
    overloadTotal: BigInt(counters.overloaded),
    stateHash: hex(hash.high) + hex(hash.low),
    snapshot: {
      count: snapshotter.kept,
      latestIndex: BigInt(snapshot?.index ?? 0),
      latestTerm: BigInt(snapshot?.term ?? 0),
      latestSize: BigInt(snapshot?.bytes ?? 0),
    },
    nodes,
    engineLevel: Math.min(...shards.map((shard) => shard.replica.engine.level)),
    leaderChanges: leaderChanges(group),
    leaderSince: leaderSince(group),
    commitP99Us: BigInt(Math.round(group.commitTimes.p99(group.clock.monotonicMs()) * 1000)),
    backupAt: group.reports.lastBackupMs > 0 ? timestamp(group.reports.lastBackupMs) : undefined,
    liveJobs: BigInt(liveJobsOf(readsOf(group, call))),
    stateBytes: BigInt(engine.stateBytes),
    sqliteMirror: mirrorOf(engine.appliedIndex, view),
    shards: shards.length > 1 ? shards.length : 0,
    groups:
      shards.length > 1 && readsOf(group, call).seesAll ? shards.map((_, shard) => shardStatus(shard, group)) : [],
  };
}

function shardStatus(
  shard: number,
  { options, shards, shardLoads }: Group,
): MessageInitShape<typeof ShardStatusSchema> {
  const { replica, inGroup } = shards[shard];
  const { role, commitIndex, term } = shards[shard].facts();
  const { engine, pending, counters } = replica;
  return {
    shard,
    leaderId: inGroup === undefined ? options.nodeId : (inGroup.facts().leader ?? ""),
    state: roleNames[role],
    appliedIndex: String(engine.appliedIndex),
    commitIndex: String(commitIndex),
    term: BigInt(term),
    applyPendingNow: pending,
    appliedTotal: BigInt(counters.appliedCommands),
    liveJobs: BigInt(engine.liveJobs),
    stateBytes: BigInt(engine.stateBytes),
    eventsPerSecond: shardLoads()[shard],
  };
}

function liveJobsOf(reads: ReadAccess): number {
  if (reads.seesAll) return reads.liveJobs;
  let sum = 0;
  for (const queue of reads.eachQueue())
    sum += queue.pending + queue.active + queue.held + queue.scheduled + queue.retrying;
  return sum;
}

function mirrorOf(appliedIndex: number, view: Group["view"]): MessageInitShape<typeof SqliteMirrorSchema> {
  if (view === undefined) return { state: "off" };
  const { state, index, lag, backlog } = view;
  return {
    state,
    async: true,
    queued: BigInt(appliedIndex),
    applied: BigInt(index),
    lag: BigInt(lag),
    queueDepth: BigInt(Math.ceil(backlog)),
  };
}
