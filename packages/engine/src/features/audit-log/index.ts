// The audit log. When a namespace's log is full, a new row replaces the oldest row of the role and principal that have the
// most. Roles come before principals, because a caller that may create keys has any number of names.

import { AuditEntryReader } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { formatJobId, parseJobId, readBulkBlock, Verb } from "@corvo/protocol";
import { defineFeature, perEngine, rawCommand } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { encodeUtf8, equalBytes } from "../../core/tables/bytes.js";
import type { Tenant } from "../../core/tenant.js";
import { builtInRoles, Share } from "./shares.js";

/** A filter for the audit log. An empty string matches everything. */
export interface AuditQuery {
  namespace: string;
  principal: string;
  method: string;
  pathPrefix: string;
  /** A job's ID also matches the bulk actions that list the job, and a queue's name the actions on its jobs. */
  subject: string;
  /** The same subject with its namespace in front, as the server's admins write it. */
  fullSubject?: string;
  serial?: number;
  /** Matches only the rows that start or end a background bulk action. */
  onlyTasks?: boolean;
  /** Entries of callers with this role are left out. */
  exceptRole: string;
  /** The time range in Unix milliseconds, including both ends. */
  fromMs: number;
  toMs: number;
  offset: number;
  limit: number;
}

/** A row. `entry` is a copy of its AuditEntry. */
export interface AuditRecord {
  serial: number;
  createdMs: number;
  entry: Uint8Array;
}

/** The limit for `default`, and for all other namespaces together. */
const auditRowsMax = 10_000;
const auditRowsOfNamespaceMax = 1000;

export const auditTable = defineTable({ kind: 17, owner: "server", administrative: true, numbers: ["createdMs"] });
/** Counts the rows up to `lastSerial`. It is brought up to date only when a row must be dropped. */
const shares = perEngine(() => ({ all: new Share(), lastSerial: 0 }));

export const auditLog = defineFeature({
  tables: [auditTable],
  commands: [
    rawCommand(Verb.AUDIT, (s, c) => {
      const { namespace } = s.tenant;
      const max = namespace === 0 ? auditRowsMax : auditRowsOfNamespaceMax;
      while (auditTable.share(s, namespace).own >= max) dropOne(s, (owner) => owner === namespace);
      while (namespace !== 0 && auditTable.share(s, namespace).ofOthers >= auditRowsMax)
        dropOne(s, (owner) => owner !== 0);
      auditTable.add(s, namespace, "", c.body).createdMs = s.logTimeMs;
      return undefined;
    }),
  ],
  queries: { auditRecords },
});

function dropOne(s: State, isCandidate: (namespace: number) => boolean): void {
  const counted = shares(s);
  for (const row of auditTable.rows(s, auditTable.bySerial(s, counted.lastSerial))) {
    if (row.serial <= counted.lastSerial) continue;
    const { role, principal } = row.read(new AuditEntryReader());
    counted.all.add([String(row.namespace), builtInRoles.has(role) ? role : "", principal], row.serial);
    counted.lastSerial = row.serial;
  }
  auditTable
    .bySerial(
      s,
      counted.all.take((namespace) => isCandidate(Number(namespace))),
    )!
    .remove();
}

type Filter = "namespace" | "principal" | "method" | "subject" | "subjectName" | "role";

/**
 * Returns one page of the matching rows, newest first, and their total number. Rows are compared without decoding,
 * because there can be 20,000.
 */
function auditRecords(s: State, _tenant: Tenant, query: AuditQuery): { total: number; rows: AuditRecord[] } {
  const [namespace, principal, method, path, subject, exceptRole, fullSubject] = [
    ...[query.namespace, query.principal, query.method, query.pathPrefix, query.subject, query.exceptRole],
    query.fullSubject ?? query.subject,
  ].map((text) => encodeUtf8(text));
  const entry = new AuditEntryReader();
  const is = (wanted: Uint8Array, field: `${Filter}Bytes`): boolean =>
    wanted.length === 0 || equalBytes(entry[field], wanted);
  const job = parseJobId(query.subject);
  const listsJob = (): boolean => {
    if (job === undefined || !entry.hasJobs) return false;
    const { seqs, times } = readBulkBlock(entry.jobsBytes);
    return times.some((ms, i) => ms === job.createdMs && formatJobId(ms, seqs[i]) === query.subject);
  };
  const listsQueue = (): boolean =>
    entry.queuesBytes.some((queue) => equalBytes(queue, subject) || equalBytes(queue, fullSubject));
  const hasSubject = (): boolean =>
    is(subject, "subjectBytes") ||
    is(fullSubject, "subjectBytes") ||
    is(subject, "subjectNameBytes") ||
    listsJob() ||
    listsQueue();
  const rows: AuditRecord[] = [];
  let total = 0;
  for (const row of auditTable.newestFirst(s)) {
    const { createdMs } = row;
    if (createdMs < query.fromMs || createdMs > query.toMs) continue;
    if (query.serial !== undefined && row.serial !== query.serial) continue;
    row.read(entry);
    if (query.onlyTasks && !entry.startsTask && !entry.endsTask) continue;
    if (
      !is(namespace, "namespaceBytes") ||
      !is(principal, "principalBytes") ||
      !is(method, "methodBytes") ||
      !hasSubject()
    )
      continue;
    if (path.length > 0 && !equalBytes(entry.pathBytes.subarray(0, path.length), path)) continue;
    if (exceptRole.length > 0 && is(exceptRole, "roleBytes")) continue;
    if (total++ < query.offset || rows.length >= query.limit) continue;
    rows.push({ serial: row.serial, createdMs, entry: row.bytes });
  }
  return { total, rows };
}
