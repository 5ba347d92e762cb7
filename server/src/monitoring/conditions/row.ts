// A condition is a problem that lasts for a while, such as a node that is down or a full disk. Each kind of condition
// has a value in the enum `ConditionKind` and one row in this folder, which decides when it holds and what it says.
// Everything else, from the log to `corvo doctor`, only displays the result.
import { create } from "@bufbuild/protobuf";
import type { QueueActivity, Reads } from "@corvo/engine";
import {
  type Condition,
  type ConditionKind,
  ConditionSchema,
  ConditionSeverity,
} from "@corvo/gen/corvo/v1/condition_pb.js";
import type { Guard } from "../../auth/guard.js";
import type { GroupFacts } from "../../cluster/group-facts.js";
import type { SettingDifference } from "../../cluster/settings.js";
import type { NodeDeps } from "../../shards/deps.js";
import type { nodeRows } from "../../shards/node-status.js";
import type { Shard } from "../../shards/shard.js";
import { timestamp } from "../../util/messages.js";
import type { Load } from "./load.js";

export const { NOTICE: notice, WARNING: warning, ERROR: error } = ConditionSeverity;

export interface Row<Source> {
  kind: ConditionKind;
  severity: ConditionSeverity;
  area: string;
  /** Returns each case of the condition that holds now. */
  find(source: Source): Found | Found[] | false | undefined;
  /** What to do about it, unless a case has its own remedy. */
  remedy?: string;
  /** The path and anchor of its section in the documentation, written out so that the test of links finds it. */
  runbook?: string;
  /** The log leaves out cases that are shorter than this, such as an ordinary election. */
  logAfterMs?: number;
}

/** One case of a condition. `message` and `remedy` start in lower case and have no full stop, like all log messages. */
export interface Found extends Partial<Pick<Condition, "subject" | "remedy" | "errorGroup" | "example">> {
  message: string;
  jobs?: number;
  /** When it started, in Unix milliseconds, if that was before the server noticed it. */
  sinceMs?: number;
  logAfterMs?: number;
}

/** A row about the server, which every node evaluates. */
export interface ServerRow extends Row<Node> {
  /**
   * A row that is about this `node` gets the node's name as its subject, and is sent to the other nodes. A row about
   * the `cluster` is not sent, because the others can see the same for themselves.
   */
  about: "node" | "cluster";
  /** The status that the node has while the condition holds. `/healthz` shows the message to anybody. */
  status?: "starting" | "copying" | "frozen" | "no_leader" | "read_only" | "disk_failed" | "disk_full" | "degraded";
  /** Whether the condition makes `/readyz` fail. */
  isUnready?: true;
  /** Whether only admins of the whole server may see the condition. */
  isPrivate?: true;
}

export interface Node extends NodeDeps {
  readonly name: string;
  /** The Raft group of each shard. The list is empty on a node that cannot have peers. */
  readonly groups: readonly GroupFacts[];
  readonly load: Load;
  readonly keys: Pick<Guard["directory"], "open">;
  nodes(): ReturnType<typeof nodeRows>;
  differences(): SettingDifference[];
}

/** A row about jobs. It is evaluated for each caller, and by each shard's leader for the log and the metrics. */
export interface JobsRow<Source = Jobs> extends Row<Source> {
  /** The part of the overview that a caller must be allowed to see. */
  needs: "cluster" | "queues" | "errors" | "jobs" | "limits" | "budgets" | "webhooks";
}

/** The jobs of one shard, as one caller sees them. */
export interface Jobs {
  readonly shard: Shard;
  readonly shards: readonly Shard[];
  readonly reads: Reads;
  readonly nowMs: number;
  readonly namespaces: readonly string[];
  /** The recent error groups that are neither resolved nor muted, newest first, by the name of their queue. */
  readonly errors: ReadonlyMap<string, ReturnType<Reads["errorGroups"]>>;
}

export interface Queue extends Jobs {
  readonly queue: QueueActivity;
}

/** A condition that holds, with the row that has found it. */
export interface Holding<R = Row<never>> {
  row: R;
  condition: Condition;
  logAfterMs: number;
}

export function evaluate<Source, R extends Row<Source>>(row: R, source: Source, subject = ""): Holding<R>[] {
  const { kind, severity, area, remedy, runbook } = row;
  return [row.find(source) || []].flat().map(({ sinceMs, jobs = 0, logAfterMs = row.logAfterMs ?? 0, ...texts }) => {
    const since = sinceMs ? timestamp(Math.round(sinceMs)) : undefined;
    const fields = { kind, severity, area, subject, remedy, runbook, since, jobs: BigInt(jobs), ...texts };
    return { row, condition: create(ConditionSchema, fields), logAfterMs };
  });
}

/** Sorts conditions so that the most serious ones come first. */
export const bySeverity = (a: Condition, b: Condition): number =>
  b.severity - a.severity || a.kind - b.kind || Number(b.jobs - a.jobs);
