import { auditRowsMax, auditRowsOfNamespaceMax } from "../limits.js";
import type { Command } from "../state/command.js";
import { addToCount, countOf } from "../state/counts.js";
import type { State } from "../state/state.js";
import { EntityKind, type EntityTable } from "../tables/entities.js";
import { AuditShares } from "./audit-shares.js";

const nothing = new Uint8Array(0);
/** Settings that count the rows of one namespace (this text and its number), and of all except `default`. */
const ofOneCount = "audit rows of ";
const ofOthersCount = "audit rows of others than default";
/** Made when a log is full for the first time. */
const sharesOf = new WeakMap<EntityTable, AuditShares>();

/**
 * Adds a row to the audit log and removes one above the limit, see AuditShares. First number: log time. Many rows of
 * one namespace replace rows of that namespace, then of other ones, but never rows of `default`.
 */
export function audit(s: State, c: Command): void {
  const { entities } = s;
  const owner = s.tenant.namespace;
  if (owner === 0) {
    while (entities.count(EntityKind.audit) - countOf(s, ofOthersCount) >= auditRowsMax) removeOne(s, (of) => of === 0);
  } else {
    while (countOf(s, ofOneCount + owner) >= auditRowsOfNamespaceMax) removeOne(s, (of) => of === owner);
    while (countOf(s, ofOthersCount) >= auditRowsMax) removeOne(s, (of) => of !== 0);
    countRow(s, owner, 1);
  }
  const row = entities.add(EntityKind.audit, owner, nothing, 0, 0, c.buf, c.start, c.end);
  entities.setNum(row, 0, s.logTimeMs);
}

function removeOne(s: State, ofOwner: (owner: number) => boolean): void {
  let shares = sharesOf.get(s.entities);
  if (shares === undefined) sharesOf.set(s.entities, (shares = new AuditShares(s.entities)));
  const owner = shares.removeOne(ofOwner);
  if (owner !== 0) countRow(s, owner, -1);
}

function countRow(s: State, owner: number, by: number): void {
  addToCount(s, ofOneCount + owner, by);
  addToCount(s, ofOthersCount, by);
}
