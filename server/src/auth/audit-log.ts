// Writes the audit log, which records who changed what. Shard 0 stores it for the whole server.

import { create, type DescMethod, ScalarType, toBinary } from "@bufbuild/protobuf";
import { AuditEntrySchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { AuditChangeSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { type Clock, isRefusal, packBulkBlock, Verb } from "@corvo/protocol";
import { type Call, methodPath } from "@corvo/transport";
import type { CommandRelay } from "../cluster/relay.js";
import type { Principal } from "./principal.js";

const textMax = 1024;
/** The log keeps up to 20,000 records in memory, so each has a limited size. */
const valueCharsMax = 500;
const changesBytesMax = 4096;
const jobsMax = 1000;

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

export interface AuditDetails extends Partial<ChangedSetting> {
  note?: string;
  decision?: string;
  jobs?: ChangedJobs;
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
  add(
    principal: Principal,
    call: Pick<Call, "method" | "rest">,
    status: number,
    startedMs: number,
    { namespace, subject = "", subjectName, changes = [], note = "", decision, jobs }: AuditDetails = {},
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
      subject: subject.slice(0, textMax),
      note: note.slice(0, textMax),
      decision,
      subjectName,
      changes: stored,
      omittedChanges: changes.length - stored.length,
      jobs: jobs?.seqs.length
        ? packBulkBlock(jobs.seqs, jobs.times, 0, Math.min(jobs.seqs.length, jobsMax))
        : undefined,
      jobCount: jobs?.seqs.length,
    });
    const command = {
      verb: Verb.AUDIT,
      flags: 0,
      namespace: principal.prefix === "" ? "" : principal.namespace,
      principal: principal.name,
      requestHash: undefined,
      body: toBinary(AuditEntrySchema, entry),
    };
    const written = this.target.call(command).then((outcome) => {
      if (!isRefusal(outcome) || outcome.reason === "READ_ONLY") return;
      const lost = `${principal.name || "anonymous"} ${url.slice(0, textMax).split("?")[0]} ${status}`;
      this.onError(new Error(`could not write a request to the audit log: ${lost}: ${outcome.message}`), "audit");
    });
    return this.target.hasLeader ? written : Promise.resolve();
  }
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
