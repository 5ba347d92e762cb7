// Counts the failures of each queue by their cause. An operator can mute or resolve a group and add a note.

import { RegroupErrorsCommandSchema } from "@corvo/gen/corvo/internal/v1/stats_pb.js";
import type { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { errorCause, formatJobId, refuse, Verb } from "@corvo/protocol";
import { command, defineFeature, internalCommand, perEngine } from "../../core/feature.js";
import type { Failure } from "../../core/hooks.js";
import { findOldest } from "../../core/quotas.js";
import { findVisible, visibleRows } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { type Group, groups, hasRoomForGroup, queueOf, sampleOf, states } from "./groups.js";
import { groupOfLevel1, hasErrorsToRegroup, regroup } from "./level-1.js";
import { ErrorTrends } from "./trends.js";

/** A group of similar errors in one queue. */
export interface ErrorGroupRecord {
  id: string;
  queue: string;
  kind: FailureKind;
  /** This and `sample` are empty from engine level 2 on. */
  words: string;
  sample: string;
  failures: number;
  dead: number;
  firstMs: number;
  lastMs: number;
  lastJobId: string;
  lastSeq: number;
  /**
   * The failed attempts in each of the last 48 half hours, oldest first. It is empty if there were none since this node
   * started.
   */
  trend: number[];
  /** `open`, `muted`, `resolved` or `regressed`. */
  state: string;
  note: string;
}

const trends = perEngine(() => new ErrorTrends());

export const errorGroups = defineFeature({
  tables: [groups],
  commands: [
    command(StatsService.method.setErrorGroup, (s, { id, state, note }) => {
      const group = findVisible(s, groups, id);
      if (group === undefined) return refuse("NOT_FOUND", `error group "${id}" not found`, { field: "id" });
      if (states.includes(state)) Object.assign(group, { state: states.indexOf(state), stateSetMs: s.logTimeMs });
      if (note !== undefined) group.save({ ...group.load(), note });
      return { status: "ok" };
    }),
    internalCommand(Verb.REGROUP_ERRORS, RegroupErrorsCommandSchema, regroup),
  ],
  properties: { hasErrorsToRegroup },
  queries: {
    /** Returns the groups of the queues that `isWanted` accepts by their full names, the most recent first. */
    errorGroups(
      s,
      tenant,
      max: number = Infinity,
      isWanted: (queue: string) => boolean = () => true,
    ): ErrorGroupRecord[] {
      const found: ErrorGroupRecord[] = [];
      for (const group of visibleRows(s, groups, tenant).sort((a, b) => b.lastMs - a.lastMs || b.serial - a.serial))
        if (found.length < max && isWanted(queueOf(group))) found.push(readGroup(s, group));
      return found;
    },
    errorGroup(s, tenant, id: string): ErrorGroupRecord | undefined {
      const group = findVisible(s, groups, id, tenant);
      return group && readGroup(s, group);
    },
  },
  hooks: {
    attemptFailed(s, job, { name, namespace }, failure) {
      const { id, words, sample } = groupOf(s, name, failure);
      let group = groups.find(s, namespace, id);
      if (group !== undefined && queueOf(group) !== name) return; // A worker can craft an error with another group's ID.
      if (group === undefined) {
        if (!hasRoomForGroup(s, namespace)) findOldest(s, groups, (old) => old.namespace === namespace)?.remove();
        group = groups.add(s, namespace, id, { queue: name, kind: failure.kind, words, sample });
        group.firstMs = s.logTimeMs;
      } else if (sampleOf(group) !== sample) group.save({ ...group.load(), sample });
      group.failures++;
      group.lastMs = s.logTimeMs;
      group.lastSeq = job.seq;
      group.lastCreatedMs = job.createdMs;
      trends(s).add(group.serial, s.logTimeMs);
    },
    jobDied(s, { name, namespace }, failure) {
      const group = groups.find(s, namespace, groupOf(s, name, failure).id);
      if (group !== undefined && queueOf(group) === name) group.dead++;
    },
  },
});

/** Returns the ID of a failure's group, and the text that the group stores. */
function groupOf(s: State, queue: string, failure: Failure): ReturnType<typeof groupOfLevel1> {
  if (s.level < 2) return groupOfLevel1(queue, failure);
  const [error, step, errorType] = [failure.error, failure.step, failure.errorType].map((bytes) => textOf(bytes));
  return { id: errorCause(queue, { kind: failure.kind, error, step, errorType }), words: "", sample: "" };
}

function readGroup(s: State, group: Group): ErrorGroupRecord {
  const { queue, kind, words, sample, note } = group.load();
  const { key: id, failures, dead, firstMs, lastMs } = group;
  const state = states[group.state] === "resolved" && lastMs > group.stateSetMs ? "regressed" : states[group.state];
  const lastJobId = formatJobId(group.lastCreatedMs, group.lastSeq);
  return {
    id,
    queue,
    kind,
    words,
    sample,
    failures,
    dead,
    firstMs,
    lastMs,
    lastJobId,
    lastSeq: group.lastSeq,
    trend: trends(s).of(group.serial, s.logTimeMs),
    state,
    note,
  };
}
