// Checks once a second for everything that an operator must know about, and logs it.
import { repeat } from "@corvo/protocol";
import { groupFacts } from "../cluster/group-facts.js";
import type { Groups } from "../group.js";
import type { Closable } from "../startup/closers.js";
import { nodes, noLeader, watchLeaders, wrongClock } from "./cluster.js";
import { type Condition, ConditionLog } from "./condition-log.js";
import { watchLoad } from "./load.js";
import { diskSpace, memory, watchSyncs } from "./storage.js";
import { ExpiredLeases, watchQueues } from "./workers.js";

const checkIntervalMs = 1000;

export function watchConditions(groups: Groups): Closable {
  const [server] = groups;
  const { clock, log, membership, options, shards } = server;
  const raftGroups = () => membership?.inAllShards.map(groupFacts) ?? [];
  const expiredLeases = new ExpiredLeases(groups);
  const finders: (() => Iterable<Condition>)[] = [
    () => nodes(raftGroups, options.nodeId),
    () => noLeader(raftGroups),
    () => wrongClock(membership?.clock.offsetMs ?? 0),
    () => diskSpace(server),
    () => memory(server),
    watchSyncs(server),
    watchLoad(shards),
    ...groups.map(watchQueues),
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
