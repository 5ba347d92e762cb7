// Reports the status of the cluster and its shards, changes its membership, and lists and controls workers.

import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  type UnknownField,
} from "@bufbuild/protobuf";
import type { HandlerContext as ConnectContext } from "@connectrpc/connect";
import type { Reads } from "@corvo/engine";
import {
  ClusterService,
  type DiskUsageSchema,
  type GetClusterStatusResponseSchema,
  ListWorkersResponseSchema,
  type ShardStatusSchema,
  type SqliteMirrorSchema,
  WorkerSchema,
} from "@corvo/gen/corvo/v1/cluster_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import type { Replica } from "@corvo/replica";
import { accessOf, type Call, rejected, restExtensions } from "@corvo/transport";
import { denied } from "../../auth/permissions.js";
import { defaultNamespace, principalOf } from "../../auth/principal.js";
import { admit } from "../../cluster/admit.js";
import { drainNode, removeNode, transferLeadership, undrainNode } from "../../cluster/operations.js";
import { settingDifferences } from "../../cluster/settings.js";
import { defaultRetention } from "../../features/retention/retention.js";
import { nodeStatus } from "../../monitoring/health.js";
import { command } from "../../rpc/commands.js";
import { namespaceName, readsOf } from "../../rpc/context.js";
import type { Handlers } from "../../rpc/service.js";
import type { DiskUsage } from "../../shards/disk-usage.js";
import { leaderChanges, leaderName, leaderSince, nodeRows } from "../../shards/node-status.js";
import { sumOver } from "../../shards/shard.js";
import { usedMemoryBytes } from "../../shards/used-memory.js";
import { callOf } from "../../util/call-context.js";
import { encode, encodedField, timestamp } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";
import type { ClusterServiceDeps, WorkerServiceDeps } from "./deps.js";
import { listsAllNamespaces } from "./namespace.js";
import { workerMessage, workerRows } from "./worker-list.js";

export const clusterService = (deps: ClusterServiceDeps): Handlers<typeof ClusterService> => ({
  getClusterStatus: (_request, context) => clusterStatus(deps, callOf(context)),
  joinCluster: (request, { requestHeader }) =>
    admit(deps.membership, request, (requestHeader.get("host") ?? "").replace(/:\d+$/, "")),
  removeNode: ({ name }) => removeNode(deps.membership, name),
  drainNode: ({ name }) => drainNode(deps.membership, name),
  undrainNode: ({ name }) => undrainNode(deps.membership, name),
  transferLeadership: ({ nodeId }) => transferLeadership(deps.membership, nodeId),
  listWorkers(_request, context) {
    const call = callOf(context);
    return longRead(deps, call, async (read) => {
      const workers: UnknownField[] = [];
      for (const row of await workerRows(deps, call, read)) {
        const bytes = encode(WorkerSchema, workerMessage(row));
        workers.push(encodedField(ListWorkersResponseSchema.field.workers, bytes));
        await read.end();
      }
      return Object.assign(create(ListWorkersResponseSchema), { $unknown: workers });
    });
  },
  quietWorker: workerCommand(deps, ClusterService.method.quietWorker),
  stopWorker: workerCommand(deps, ClusterService.method.stopWorker),
  resumeWorker: workerCommand(deps, ClusterService.method.resumeWorker),
});

const listNamespacesAccess = accessOf(NamespaceService.method.listNamespaces, restExtensions);

const roleNames = {
  leader: "Leader",
  follower: "Follower",
  candidate: "Candidate",
  preCandidate: "Candidate",
} as const;

export function clusterStatus(
  deps: ClusterServiceDeps,
  call: Call,
): MessageInitShape<typeof GetClusterStatusResponseSchema> {
  const { options, membership, shards } = deps;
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
  // Read the list of nodes before the overall health status below, so that the status is never older than the list.
  const nodes = nodeRows(deps, role);
  const snapshot = snapshotter.latest;
  const leads = role === "Leader";
  const leader = membership ? membership.leader : { name: leads ? options.nodeId : "", peerAddress: "" };
  const retention = defaultRetention(deps);
  const hash = engine.stateHash;
  const hex = (half: number): string => (half >>> 0).toString(16).padStart(8, "0");
  return {
    mode: shards.length === 1 ? "cluster" : "multi-raft",
    state: role,
    status: nodeStatus(deps.conditions),
    conditions: deps.conditions.ofCluster(who),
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
    nodes:
      who === undefined || who.ownsServerSettings
        ? nodes
        : nodes.map((node) => ({ ...node, archive: undefined, diskForecast: undefined, continuousBackup: undefined })),
    engineLevel: Math.min(...shards.map((shard) => shard.replica.engine.level)),
    leaderChanges: leaderChanges(deps),
    leaderSince: leaderSince(deps),
    commitP99Us: BigInt(Math.round(deps.commitTimes.p99(deps.clock.monotonicMs()) * 1000)),
    backupAt: deps.reports.backupMs > 0 ? timestamp(deps.reports.backupMs) : undefined,
    liveJobs: BigInt(
      who?.ownsServerSettings ? total(({ engine }) => engine.liveJobs) : liveJobsOf(readsOf(deps, call)),
    ),
    stateBytes: BigInt(total(({ engine }) => engine.stateBytes)),
    memoryUsedBytes: BigInt(usedMemoryBytes(shards)),
    memoryLimitBytes: BigInt(who === undefined || who.ownsServerSettings ? options.memoryBytesMax : 0),
    diskUsage: who === undefined || who.ownsServerSettings ? diskUsageMessage(deps.diskUsage.read()) : undefined,
    defaultRetention: {
      completedMs: BigInt(retention.completedMs),
      deadMs: BigInt(retention.deadMs),
      cancelledMs: BigInt(retention.cancelledMs),
      maxBytes: BigInt(retention.maxBytes),
    },
    settingDifferences: who === undefined || who.ownsServerSettings ? settingDifferences(deps) : [],
    sqliteMirror: searchIndexStatus(deps.replica.engine.appliedIndex, deps.view),
    shards: shards.length > 1 ? shards.length : 0,
    groups: showsShards
      ? deps.namespaces.byShard().map((names, shard) => shardStatus(shard, showsNames ? names : [], deps))
      : [],
  };
}

function diskUsageMessage(usage: DiskUsage): MessageInitShape<typeof DiskUsageSchema> {
  return Object.fromEntries(Object.entries(usage).map(([use, bytes]) => [`${use}Bytes`, BigInt(bytes)]));
}

function shardStatus(
  shard: number,
  namespaces: string[],
  { options, shards, shardLoads }: ClusterServiceDeps,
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
  for (const queue of reads.eachQueue()) sum += queue.enqueued - queue.completed - queue.dead - queue.cancelled;
  return sum;
}

function searchIndexStatus(
  appliedIndex: number,
  view: ClusterServiceDeps["view"],
): MessageInitShape<typeof SqliteMirrorSchema> {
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

/**
 * Returns the handler for an RPC that tells a worker to pause fetching, stop or resume. The handler fails if the worker
 * is unknown. If the worker is waiting for jobs in a long poll, that poll is interrupted so that the command takes
 * effect immediately.
 */
function workerCommand<I extends DescMessage, O extends DescMessage>(
  deps: WorkerServiceDeps,
  method: DescMethodUnary<I, O>,
): (request: MessageShape<I> & { id: string }, context: ConnectContext) => Promise<MessageShape<O>> {
  const send = command(deps, method);
  return async (request, context) => {
    const { id } = request;
    const namespace = namespaceName(callOf(context));
    if (deps.replica.engine.workerOrder(namespace, id) === "" && !isListed(deps, namespace, id))
      throw rejected("NOT_FOUND", `worker "${id}" not found`, { field: "id" });
    const response = await send(request, context);
    deps.workerCommands.changed(namespace, id);
    return response;
  };
}

function isListed({ replica, workers }: WorkerServiceDeps, namespace: string, id: string): boolean {
  if (workers.has(namespace, id)) return true;
  for (const worker of replica.engine.eachWorker())
    if (worker.id === id && worker.namespace === (namespace || defaultNamespace)) return true;
  return false;
}
