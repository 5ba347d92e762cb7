import { AuditEntryReader } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import type { State } from "./state/state.js";
import { EntityKind } from "./tables/entities.js";
import { sameBytes } from "./tables/hash-index.js";

/** Filter for rows of the audit log. Empty texts match everything. */
export interface AuditQuery {
  namespace: string;
  principal: string;
  method: string;
  pathPrefix: string;
  subject: string;
  /** Rows of callers with this role are left out. Empty: none. */
  exceptRole: string;
  /** Unix milliseconds, both inclusive. */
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

const reader = new AuditEntryReader();
const encoder = new TextEncoder();

/**
 * One page of the matching rows, newest first, and their total number. Rows are compared in place, because there can be
 * 20,000.
 */
export function auditRecords({ entities }: State, query: AuditQuery): { total: number; rows: AuditRecord[] } {
  const [namespace, principal, method, path, subject, exceptRole] = [
    ...[query.namespace, query.principal, query.method, query.pathPrefix, query.subject, query.exceptRole],
  ].map((text) => encoder.encode(text));
  const is = (wanted: Uint8Array, start: number, end: number): boolean =>
    wanted.length === 0 || sameBytes(reader.buf, start, end, wanted, 0, wanted.length);
  const rows: AuditRecord[] = [];
  let total = 0;
  for (let row = entities.last(EntityKind.audit); row !== -1; row = entities.preceding(row)) {
    const createdMs = entities.num(row, 0);
    if (createdMs < query.fromMs || createdMs > query.toMs) continue;
    const r = reader.read(entities.textMemory(row), entities.textStart(row), entities.textEnd(row));
    if (
      !is(namespace, r.namespaceStart, r.namespaceEnd) ||
      !is(principal, r.principalStart, r.principalEnd) ||
      !is(method, r.methodStart, r.methodEnd) ||
      !is(subject, r.subjectStart, r.subjectEnd)
    )
      continue;
    if (!is(path, r.pathStart, Math.min(r.pathEnd, r.pathStart + path.length))) continue;
    if (exceptRole.length > 0 && is(exceptRole, r.roleStart, r.roleEnd)) continue;
    if (total++ < query.offset || rows.length >= query.limit) continue;
    rows.push({ serial: entities.serial(row), createdMs, entry: entities.textOf(row) });
  }
  return { total, rows };
}
