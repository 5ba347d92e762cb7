import { create, type MessageInitShape, type UnknownField } from "@bufbuild/protobuf";
import type { ServiceImpl } from "@connectrpc/connect";
import type { Reads } from "@corvo/engine";
import {
  ClusterService,
  type GetClusterStatusResponseSchema,
  ListWorkersResponseSchema,
  type ShardStatusSchema,
  type SqliteMirrorSchema,
  WorkerSchema,
} from "@corvo/gen/corvo/v1/cluster_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { accessOf, type Call, restExtensions } from "@corvo/transport";
import { denied } from "../auth/permissions.js";
import { principalOf } from "../auth/principal.js";
import { admit } from "../cluster/admit.js";
import { removeNode, transferLeadership } from "../cluster/changes.js";
import { leaderChanges, leaderName, leaderSince, memberRows } from "../cluster/status.js";
import type { Group } from "../group.js";
import { nodeStatus } from "../health.js";
import { longRead } from "../interceptors/read-turns.js";
import { callOf } from "../rpc/call-context.js";
import { readsOf } from "../rpc/context.js";
import { encode, encodedField, timestamp } from "../rpc/messages.js";
import { sumOver } from "../shards/shard.js";
import { listsAllNamespaces } from "./namespace.js";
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

const listNamespacesAccess = accessOf(NamespaceService.method.listNamespaces, restExtensions);

const roleNames = {
  leader: "Leader",
  follower: "Follower",
  candidate: "Candidate",
  preCandidate: "Candidate",
} as const;

export function clusterStatus(group: Group, call: Call): MessageInitShape<typeof GetClusterStatusResponseSchema> {
  const { options, membership, shards } = group;
  const [
    {
      raft,
      snapshotter,
      replica: { engine },
    },
  ] = shards;
  const total = (read: (replica: Replica) => number): number => sumOver(shards, ({ replica }) => read(replica));
  const who = principalOf(call);
  const showsShards = shards.length > 1 && (who === undefined || who.overAll || listsAllNamespaces(who));
  const showsNames = who === undefined || denied(who, listNamespacesAccess) === undefined;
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
    appliedIndex: String(total(({ engine }) => engine.appliedIndex)),
    commitIndex: String(sumOver(shards, (shard) => shard.raft.commitIndex)),
    term: BigInt(raft.term),
    raftNosync: !options.durable,
    raftStore: options.logBackend,
    lifecycleEvents: true,
    snapshotThreshold: options.snapshotThresholdEntries,
    applyMaxPending: options.pendingMax,
    applyPendingNow: total(({ pending }) => pending),
    appliedTotal: BigInt(total(({ counters }) => counters.appliedCommands)),
    overloadTotal: BigInt(total(({ counters }) => counters.overloaded)),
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
    backupAt: group.reports.backupMs > 0 ? timestamp(group.reports.backupMs) : undefined,
    liveJobs: BigInt(
      who?.ownsServerSettings ? total(({ engine }) => engine.liveJobs) : liveJobsOf(readsOf(group, call)),
    ),
    stateBytes: BigInt(total(({ engine }) => engine.stateBytes)),
    sqliteMirror: mirrorOf(group.replica.engine.appliedIndex, group.view),
    shards: shards.length > 1 ? shards.length : 0,
    groups: showsShards
      ? group.namespaces.byShard().map((names, shard) => shardStatus(shard, showsNames ? names : [], group))
      : [],
  };
}

function shardStatus(
  shard: number,
  namespaces: string[],
  { options, shards, shardLoads }: Group,
): MessageInitShape<typeof ShardStatusSchema> {
  const { replica } = shards[shard];
  const { role, commitIndex, term } = shards[shard].facts();
  const { engine, pending, counters } = replica;
  return {
    shard,
    namespaces,
    leaderId: leaderName(shards[shard], options),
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

function liveJobsOf(reads: Reads): number {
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
