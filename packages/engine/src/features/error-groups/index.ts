// Groups the failures of each queue by their kind and similar messages. An operator can mute or resolve a group and add a note.

import { ErrorGroupTextReader } from "@corvo/gen/corvo/internal/v1/stats_fast.js";
import { ErrorGroupTextSchema } from "@corvo/gen/corvo/internal/v1/stats_pb.js";
import type { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { errorCause, errorWords, formatJobId, refuse } from "@corvo/protocol";
import { command, defineFeature, perEngine } from "../../core/feature.js";
import { findOldest, hasRoomFor } from "../../core/quotas.js";
import { findVisible, visibleRows } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type RowIn } from "../../core/table.js";
import { textOf } from "../../core/tables/bytes.js";
import { ownNameFor } from "../../core/tenant.js";
import { ErrorTrends } from "./trends.js";

declare module "../../core/state.js" {
  interface EngineOptions {
    /** Beyond this number of error groups, a namespace's oldest is removed. See `hasRoomFor`. The default is 10,000. */
    errorGroupsMax?: number;
  }
}

/** A group of similar errors in one queue. */
export interface ErrorGroupRecord {
  id: string;
  queue: string;
  kind: FailureKind;
  words: string;
  sample: string;
  failures: number;
  dead: number;
  firstMs: number;
  lastMs: number;
  lastJobId: string;
  /**
   * The failed attempts in each of the last 48 half hours, oldest first. It is empty if there were none since this node
   * started.
   */
  trend: number[];
  /** `open`, `muted`, `resolved` or `regressed`. */
  state: string;
  note: string;
}

const states = ["open", "muted", "resolved"];
const sampleCharsMax = 500;
/** The key is the group's ID. `state` is an index into `states`, and `stateSetMs` is when an operator chose it. */
const groups = defineTable({
  kind: 11,
  owner: "namespace",
  unmetered: true,
  value: ErrorGroupTextSchema,
  numbers: ["failures", "dead", "firstMs", "lastMs", "lastSeq", "lastCreatedMs", "stateSetMs"],
  integers: ["state"],
  allows: (s, tenant, group): boolean => tenant.inScope?.(ownNameFor(s, tenant, queueOf(group))) ?? true,
});
type Group = RowIn<typeof groups>;
const trends = perEngine(() => new ErrorTrends());
const reader = new ErrorGroupTextReader();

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
  ],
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
    attemptFailed(s, job, { name, namespace }, error, kind) {
      const text = startOf(error);
      const words = errorWords(text);
      const sample = text.slice(0, sampleCharsMax);
      const id = errorCause(name, kind, words);
      let group = groups.find(s, namespace, id);
      if (group !== undefined && queueOf(group) !== name) return; // A worker can craft an error with another group's ID.
      if (group === undefined) {
        if (!hasRoomFor(s, groups, namespace, s.options.errorGroupsMax ?? 10_000))
          findOldest(s, groups, (old) => old.namespace === namespace)?.remove();
        group = groups.add(s, namespace, id, { queue: name, kind, words, sample });
        group.firstMs = s.logTimeMs;
      } else if (sampleOf(group) !== sample) group.save({ ...group.load(), sample });
      group.failures++;
      group.lastMs = s.logTimeMs;
      group.lastSeq = job.seq;
      group.lastCreatedMs = job.createdMs;
      trends(s).add(group.serial, s.logTimeMs);
    },
    jobDied(s, { name, namespace }, error, kind) {
      const group = groups.find(s, namespace, errorCause(name, kind, errorWords(startOf(error))));
      if (group !== undefined && queueOf(group) === name) group.dead++;
    },
  },
});

function startOf(error: Uint8Array): string {
  return textOf(error.subarray(0, 4 * sampleCharsMax));
}

function queueOf(group: AnyRow): string {
  const { buf, queueStart, queueEnd } = group.read(reader);
  return textOf(buf, queueStart, queueEnd);
}

function sampleOf(group: AnyRow): string {
  const { buf, sampleStart, sampleEnd } = group.read(reader);
  return textOf(buf, sampleStart, sampleEnd);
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
    trend: trends(s).of(group.serial, s.logTimeMs),
    state,
    note,
  };
}
