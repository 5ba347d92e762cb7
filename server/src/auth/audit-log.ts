// Writes the audit log, which records who changed what. Shard 0 stores it for the whole server.

import { create, type DescMethod, ScalarType, toBinary } from "@bufbuild/protobuf";
import { encodeAuditEntry } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { type AuditEntry, AuditEntrySchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { AuditChangeSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { bytesOf, type Clock, isRefusal, packBulkBlock, Verb } from "@corvo/protocol";
import { type Call, methodPath } from "@corvo/transport";
import type { CommandRelay } from "../cluster/relay.js";
import { defaultNamespace, type Principal } from "./principal.js";

const textMax = 1024;
/** The log keeps up to 20,000 records in memory, so each has a limited size. */
const valueCharsMax = 500;
const changesBytesMax = 4096;
const queuesCharsMax = 4096;
export const auditedJobsMax = 1000;

/** The values that a request has changed in one namespace. They contain no secrets. */
export interface ChangedSetting {
  namespace: string;
  subject: string;
  subjectName?: string;
  changes: { field: string; part?: string; before: string; after: string }[];
}

/** The sequence numbers and creation times of a bulk action's jobs, oldest first. */
export interface ChangedJobs {
  seqs: ArrayLike<number>;
  times: ArrayLike<number>;
}

/** A background bulk action that a request has started. */
export interface StartedTask {
  id: string;
  /** Receives the request's record, after it has been written. */
  onRecorded(entry: AuditEntry): Promise<void>;
}

export interface AuditDetails extends Partial<ChangedSetting> {
  note?: string;
  decision?: string;
  jobs?: ChangedJobs;
  queues?: readonly string[];
  task?: StartedTask;
}

/** Delivers audit records to the leader of shard 0, which stores the audit log. This works from any node. */
export type AuditTarget = Pick<CommandRelay, "call" | "hasLeader">;

/** Adds records to the audit log. Records that are added in the same event loop iteration share one Raft log entry. */
export class AuditLog {
  constructor(
    private readonly target: AuditTarget,
    readonly clock: Clock,
    private readonly onError: (cause: unknown, where: string) => void,
  ) {}

  /**
   * Adds an audit record, and resolves when the record is on disk or the write has failed. A failure is only logged,
   * because the audited change has already happened. If shard 0 has no leader, the promise resolves at once and the
   * record is written later.
   */
  async add(
    principal: Principal,
    call: Pick<Call, "method" | "rest">,
    status: number,
    startedMs: number,
    {
      namespace,
      subject = "",
      subjectName,
      changes = [],
      note = "",
      decision,
      jobs,
      queues = [],
      task,
    }: AuditDetails = {},
  ): Promise<void> {
    const { rest } = call;
    const url = rest === undefined ? methodPath(call.method) : rest.url;
    const query = url.indexOf("?");
    const { credential, keyHash } = principal.identity;
    const stored = encodeChanges(changes);
    const entry = create(AuditEntrySchema, {
      namespace: namespace ?? principal.namespace,
      keyHashPrefix: credential === "key" ? keyHash.slice(0, 8) : "",
      principal: principal.name === "" ? "anonymous" : principal.name,
      role: principal.identity.role,
      method: rest === undefined ? "POST" : rest.verb,
      path: (query < 0 ? url : url.slice(0, query)).slice(0, textMax),
      statusCode: status,
      durationMs: Math.round(this.clock.monotonicMs() - startedMs),
      query: query < 0 ? "" : withoutTexts(call.method, url.slice(query + 1, query + 1 + textMax)),
      subject: task?.id ?? subject.slice(0, textMax),
      note: note.slice(0, textMax),
      decision,
      subjectName,
      changes: stored,
      omittedChanges: changes.length - stored.length,
      jobs: jobs && packJobs(jobs),
      jobCount: jobs?.seqs.length,
      queues: fittingQueues(queues),
      startsTask: task !== undefined,
    });
    await this.write(entry, principal.prefix === "" ? "" : principal.namespace, principal.name);
    await task?.onRecorded(entry);
  }

  /** Adds the result of a background bulk action, as a copy of the record that `start`ed it. */
  addResult(start: AuditEntry, decision: string, jobs: ChangedJobs, jobCount: number): Promise<void> {
    const entry = { ...start, decision, jobs: packJobs(jobs), jobCount, startsTask: false, endsTask: true };
    return this.write(entry, start.namespace === defaultNamespace ? "" : start.namespace, start.principal);
  }

  private write(entry: AuditEntry, namespace: string, principal: string): Promise<void> {
    const command = {
      verb: Verb.AUDIT,
      flags: 0,
      namespace,
      principal,
      requestHash: undefined,
      body: bytesOf(encodeAuditEntry, entry),
    };
    const written = this.target.call(command).then((outcome) => {
      if (!isRefusal(outcome) || outcome.reason === "READ_ONLY") return;
      const lost = `${entry.principal} ${entry.path} ${entry.statusCode}`;
      this.onError(new Error(`could not write a request to the audit log: ${lost}: ${outcome.message}`), "audit");
    });
    return this.target.hasLeader ? written : Promise.resolve();
  }
}

function packJobs({ seqs, times }: ChangedJobs): Uint8Array {
  return seqs.length === 0 ? new Uint8Array(0) : packBulkBlock(seqs, times, 0, Math.min(seqs.length, auditedJobsMax));
}

/** Returns as many queues as fit into a record. */
function fittingQueues(queues: readonly string[]): string[] {
  let chars = 0;
  return [...new Set(queues)].filter((queue) => {
    chars += queue.length + 2;
    return chars <= queuesCharsMax;
  });
}

/** Returns as many changes as fit into a record. */
function encodeChanges(changes: ChangedSetting["changes"]): Uint8Array[] {
  const cut = (text: string): string => (text.length > valueCharsMax ? `${text.slice(0, valueCharsMax - 1)}…` : text);
  const encoded: Uint8Array[] = [];
  let bytes = 0;
  for (const change of changes) {
    const short = create(AuditChangeSchema, { ...change, before: cut(change.before), after: cut(change.after) });
    const one = toBinary(AuditChangeSchema, short);
    bytes += one.length;
    if (bytes > changesBytesMax) break;
    encoded.push(one);
  }
  return encoded;
}

const plainParameters = ["format", "namespace", "queue", "state", "validate_only"];

/**
 * Empties the parameters of a query string, except numbers, flags and a few known texts. Any other could be a secret, or
 * a job's data that no erasure would find here.
 */
function withoutTexts({ input }: DescMethod, query: string): string {
  const isPlain = (name: string): boolean =>
    plainParameters.includes(name) ||
    input.fields.some(
      (field) => field.name === name && field.scalar !== undefined && field.scalar !== ScalarType.STRING,
    );
  return query.replace(/([^&=]*)=[^&]*/g, (parameter, name: string) => (isPlain(name) ? parameter : `${name}=`));
}
