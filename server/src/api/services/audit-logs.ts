// Lists the audit log. Callers see only the records of their own namespace, unless they are admins of the whole server.

import { fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import { AuditEntrySchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import {
  AuditChangeSchema,
  type ListAuditLogsRequest,
  type ListAuditLogsResponseSchema,
} from "@corvo/gen/corvo/v1/auth_pb.js";
import { formatJobId, pageSize, quoted, readBulkBlock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { defaultNamespace } from "../../auth/principal.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { invalid, principal } from "./auth-checks.js";

/** A list has this many job IDs for each entry, so that its size stays small. */
const listedJobsMax = 10;

export function listAuditLogs(
  { replica }: RpcDeps,
  call: Call,
  request: ListAuditLogsRequest,
): MessageInitShape<typeof ListAuditLogsResponseSchema> {
  const who = principal(call);
  const limit = pageSize(request.limit, 100);
  const offset = Math.max(0, request.offset);
  const [fromMs, toMs] = [parseTime("since", request.since), parseTime("until", request.until)];
  const { principal: by, method, pathPrefix, subject } = request;
  const namespace = who.seesAll ? request.namespace : who.namespace;
  const own = request.namespace === "" || request.namespace === namespace;
  const query = {
    namespace,
    principal: by,
    method: method.toUpperCase(),
    pathPrefix,
    subject,
    fullSubject: subject && `${namespace}::${subject}`,
    serial: request.id === 0n ? undefined : Number(request.id),
    // Hide admins' records from callers who may see only the `default` namespace. Server-wide admins belong to that
    // namespace, so its audit log can reveal what they did in other namespaces.
    exceptRole: namespace === defaultNamespace && !who.seesAll ? "admin" : "",
    fromMs: fromMs ?? 0,
    toMs: toMs ?? Number.POSITIVE_INFINITY,
  };
  const { total, rows } = own ? replica.engine.auditRecords({ ...query, offset, limit }) : { total: 0, rows: [] };
  const auditLogs = rows.map(({ serial, createdMs, entry }) => {
    const row = fromBinary(AuditEntrySchema, entry);
    const { seqs, times } = readBulkBlock(row.jobs);
    const listed = request.id === 0n ? seqs.slice(0, listedJobsMax) : seqs;
    return {
      id: BigInt(serial),
      namespace: row.namespace,
      principal: row.principal,
      role: row.role,
      method: row.method,
      path: row.path,
      statusCode: row.statusCode,
      metadata: { durationMs: BigInt(row.durationMs), query: row.query },
      createdAt: new Date(createdMs).toISOString(),
      subject: row.subject,
      note: row.note,
      decision: row.decision,
      changes: row.changes.map((bytes) => fromBinary(AuditChangeSchema, bytes)),
      omittedChanges: row.omittedChanges,
      subjectName: row.subjectName,
      keyHashPrefix: row.keyHashPrefix,
      jobIds: listed.map((seq, i) => formatJobId(times[i], seq)),
      jobCount: BigInt(row.jobCount),
    };
  });
  return { auditLogs, total: BigInt(total), limit, offset };
}

/** Parses a date, or a time with its zone, to Unix milliseconds. Returns undefined if the field is empty. */
function parseTime(field: string, text: string): number | undefined {
  if (text === "") return undefined;
  const ms = /^\d{4}-\d{2}-\d{2}/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(ms))
    throw invalid(
      field,
      `Invalid value ${quoted(text)} for "${field}": use a date such as 2026-01-31, or an RFC 3339 timestamp.`,
    );
  return ms;
}
