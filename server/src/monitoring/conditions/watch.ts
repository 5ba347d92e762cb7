// Checks once a second for problems that an operator must know about, and logs them.

import { repeat } from "@corvo/protocol";
import { groupFacts } from "../../cluster/group-facts.js";
import { settingDifferences } from "../../cluster/settings.js";
import type { NodeDeps } from "../../shards/deps.js";
import type { Closable } from "../../util/closers.js";
import { differentSettings, nodes, noLeader, otherClusters, watchLeaders, wrongClock } from "./cluster.js";
import { type Condition, ConditionLog } from "./condition-log.js";
import { watchLoad } from "./load.js";
import { continuousBackup, diskSpace, memory, slowDisk, watchSyncs } from "./storage.js";
import { ExpiredLeases, type QueueWatchDeps, watchQueues } from "./workers.js";

const checkIntervalMs = 1000;

export function watchConditions(server: NodeDeps, queues: readonly QueueWatchDeps[]): Closable {
  const { clock, log, membership, options, shards } = server;
  const raftGroups = () => membership?.inAllShards.map(groupFacts) ?? [];
  const expiredLeases = new ExpiredLeases(queues);
  const finders: (() => Iterable<Condition>)[] = [
    () => nodes(raftGroups, options.nodeId),
    () => noLeader(raftGroups),
    () => otherClusters(membership?.otherClusters ?? []),
    () => differentSettings(settingDifferences(server)),
    () => wrongClock(membership?.clock.offsetMs ?? 0),
    () => diskSpace(server),
    () => continuousBackup(server),
    () => memory(server),
    watchSyncs(server),
    () => slowDisk(server),
    watchLoad(shards),
    ...queues.map(watchQueues),
    () => expiredLeases.take(),
  ];
  const logLeaderChanges = watchLeaders(raftGroups, log);
  const conditions = new ConditionLog(log);
  const close = repeat(clock, checkIntervalMs, () => {
    logLeaderChanges();
    const present = finders.flatMap((find) => [...find()]);
    conditions.update(present, clock.monotonicMs());
  });
  return { close };
}
