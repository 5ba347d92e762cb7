// The only way from a name or an ID that a caller sent to a job, queue or row. What belongs to another tenant is not
// found here, unless the function's name ends with `Unchecked`. `test/access.test.ts` lists who may use those.
//
// Each namespace has its own names. A tenant may prefix a name with its own namespace (`acme::mail`), and a tenant of all
// namespaces with any. A name that exists exactly as written is never split.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  JobIdReader,
  jobIdSequences,
  limits,
  overlapsScope,
  quoted,
  type Refusal,
  readQueuePattern,
  refuse,
} from "@corvo/protocol";
import { textTooLong } from "./command.js";
import { always } from "./hooks.js";
import { foreignNameRefusal } from "./placement.js";
import { shareExceeded, shareOf } from "./quotas.js";
import type { State } from "./state.js";
import { type AnyRow, type Key, keyBytesOf, type Table } from "./table.js";
import { encodeUtf8, textOf } from "./tables/bytes.js";
import { wholeServer } from "./tables/entities.js";
import { EventType } from "./tables/event-types.js";
import { sameBytes } from "./tables/hash-index.js";
import { clearedStates } from "./tables/job-table.js";
import { Queue } from "./tables/queues.js";
import { Hashed } from "./tables/rolling-hash.js";
import {
  canAccessOwner,
  findNamespace,
  getOrCreateNamespace,
  serverTenant,
  type Tenant,
  tenantOf,
  unknownNamespace,
} from "./tenant.js";

/** `findJob` returns this if the job does not exist or the tenant may not see it. */
export const notFound = -1;
/** `findJob` returns this if the job is not in memory, but may be in the archive of finished jobs. */
export const notLive = -2;

/** Reports whether a tenant may see a queue. */
export function canAccess(tenant: Tenant, queue: Queue): boolean {
  if (tenant.allNamespaces) return true;
  return queue.namespace === tenant.namespace && (tenant.inScope === undefined || tenant.inScope(queue.ownName));
}

/** Returns the row of the job with this ID, or else `notFound` or `notLive`. */
function findJob(s: State, buf: Uint8Array, start: number, end: number, tenant = s.tenant): number {
  if (!id.read(buf, start, end)) return notFound;
  return findSeq40(s, tenant, id.createdMs, id.seq40);
}
const id = new JobIdReader();

/** Works like `findJob`, for an ID that is not part of a larger buffer. */
export function findJobById(s: State, jobId: Key, tenant = s.tenant): number {
  const bytes = keyBytesOf(jobId);
  return findJob(s, bytes, 0, bytes.length, tenant);
}

/**
 * Finds a job that a worker claims to hold. Workers' commands do not read the archive, so the owner of a finished job
 * is unknown. A tenant therefore gets `notLive` for every job that it cannot see. Otherwise it could tell when another
 * tenant's job finishes.
 */
export function findClaimedJob(s: State, buf: Uint8Array, start = 0, end = buf.length): number {
  const row = findJob(s, buf, start, end);
  return row === notFound && !s.tenant.allNamespaces && !s.tenant.isConfinedAdmin ? notLive : row;
}

/** Finds a job like `findJob`, by the creation time and the 40 bits of the sequence number that its ID contains. */
export function findSeq40(s: State, tenant: Tenant, createdMs: number, seq40: number): number {
  let seq = Math.floor(s.lastSeq / jobIdSequences) * jobIdSequences + seq40;
  if (seq > s.lastSeq) seq -= jobIdSequences;
  s.foundSeq = seq;
  s.foundCreatedMs = createdMs;
  if (seq < 1) return notFound;
  const row = s.sequences.get(seq);
  if (row === -1) return s.deleted.has(seq) ? notFound : notLive;
  if (s.jobs.createdMs(row) !== createdMs || !isVisible(s, row)) return notFound;
  return canAccess(tenant, s.queues.of(s.jobs.queue(row))) ? row : notFound;
}

/**
 * Returns the row of an unfinished job, or -1. It does not check access, so use it only for sequence numbers that are
 * stored in the state, and never for one that a caller sent.
 */
export function liveJobRow(s: State, seq: number): number {
  return s.sequences.get(seq);
}

/** Works like `liveJobRow`, but also returns -1 if the tenant may not see the job, for example because it was moved. */
export function visibleJobRow(s: State, tenant: Tenant, seq: number): number {
  const row = liveJobRow(s, seq);
  return row !== -1 && isVisible(s, row) && canAccess(tenant, s.queueOfJob(row)) ? row : -1;
}

/** Returns false for a job whose queue was cleared or destroyed, and whose row has not been freed yet. */
export function isVisible(s: State, row: number): boolean {
  const queue = s.queues.of(s.jobs.queue(row));
  if (queue.destroyed) return false;
  if (queue.epoch === 0) return true;
  return s.jobs.epoch(row) === queue.epoch || !clearedStates.includes(s.jobs.state(row));
}

/** The result of the last call of `splitName`: the namespace, and where the name starts after its prefix. */
const name = { namespace: 0, start: 0 };

/** Splits off a name's namespace prefix, if the tenant may use that prefix. The result is stored in `name`. */
function splitName(s: State, tenant: Tenant, buf: Uint8Array, start: number, end: number): void {
  name.namespace = tenant.namespace;
  name.start = start;
  const at = qualifierEnd(buf, start, end);
  if (at === -1) return;
  const namespace = findNamespace(s, buf, start, at);
  if (!tenant.allNamespaces && namespace !== tenant.namespace) return;
  name.namespace = namespace;
  name.start = at + 2;
}

/** Returns the position of the `::` in a name such as `acme::mail`, or -1 if the name has no namespace prefix. */
export function qualifierEnd(buf: Uint8Array, start = 0, end = buf.length): number {
  let at = start;
  while (at < end && isNamespaceByte(buf[at])) at++;
  if (at === start || at - start > limits.namespaceBytesMax || buf[start] === dash || buf[at - 1] === dash) return -1;
  return at + 2 < end && buf[at] === colon && buf[at + 1] === colon ? at : -1;
}
const colon = 0x3a;
const dash = 0x2d;

function isNamespaceByte(b: number): boolean {
  return (b >= 0x61 && b <= 0x7a) || (b >= 0x30 && b <= 0x39) || b === dash;
}

/** Finds a queue by the name that a tenant uses for it. A queue that the tenant may not see is not found. */
export function findQueue(s: State, buf: Uint8Array, start: number, end: number, tenant = s.tenant): Queue | undefined {
  const queue = findQueueUnchecked(s, tenant, buf, start, end);
  return queue === undefined || canAccess(tenant, queue) ? queue : undefined;
}

/** Works like `findQueue`, for a name that is not part of a larger buffer. */
export function findQueueNamed(s: State, tenant: Tenant, queueName: Key): Queue | undefined {
  const bytes = keyBytesOf(queueName);
  return findQueue(s, bytes, 0, bytes.length, tenant);
}

/** Finds a queue by its full name, as archive records store it. */
export function findQueueByFullName(s: State, buf: Uint8Array, start = 0, end = buf.length): Queue | undefined {
  const queue = findQueueUnchecked(s, serverTenant, buf, start, end);
  return queue === undefined || canAccess(s.tenant, queue) ? queue : undefined;
}

/** Finds a queue by a stored name, as the given tenant would mean it. It does not check the caller's access. */
function findQueueUnchecked(s: State, tenant: Tenant, buf: Uint8Array, start: number, end: number): Queue | undefined {
  const queue = s.queues.find(tenant.namespace, buf, start, end);
  if (queue !== undefined) return queue;
  splitName(s, tenant, buf, start, end);
  return name.start === start ? undefined : s.queues.find(name.namespace, buf, name.start, end);
}

/** Returns an error if the current tenant may neither use nor create a queue with this name. */
export function queueRefusal(
  s: State,
  buf: Uint8Array,
  start = 0,
  end = buf.length,
  field = "queue",
): Refusal | undefined {
  if (end === start) return refuse("REQUIRED", `${field} is required`, { field });
  if (findQueue(s, buf, start, end) !== undefined) return undefined;
  const { tenant } = s;
  const foreign = tenant.isConfinedAdmin ? foreignNameRefusal(s, "queue", textOf(buf, start, end), field) : undefined;
  if (foreign !== undefined) return foreign;
  splitName(s, tenant, buf, start, end);
  if (end - name.start > limits.queueNameBytesMax)
    return textTooLong(field, end - name.start, limits.queueNameBytesMax);
  // In `default`, a name with a prefix would look like a queue of another namespace.
  if (name.namespace === 0 && qualifierEnd(buf, name.start, end) !== -1)
    return refuse("FORBIDDEN", `queue "${textOf(buf, start, end)}" is in another namespace`, {
      field,
    });
  // An existing name is never split, so `acme::acme::mail` would receive the jobs that are meant for `acme::mail`.
  if (repeatsNamespace(buf, start, name.start, end)) return namedTwice(textOf(buf, start, end), field);
  const own = tenant.inScope === undefined ? "" : textOf(buf, name.start, end);
  if (tenant.inScope === undefined || tenant.inScope(own)) return undefined;
  return refuse("FORBIDDEN", `queue "${own}" is outside the key's queue scope`, { field });
}

/**
 * Rejects a full queue name such as `acme::acme::mail`. The namespace `acme` would see that name as `acme::mail`, which
 * means a different queue when it is sent back.
 */
export function fullNameRefusal(full: string, field: string): Refusal | undefined {
  const buf = encodeUtf8(full);
  const at = qualifierEnd(buf, 0, buf.length);
  return at !== -1 && repeatsNamespace(buf, 0, at + 2, buf.length) ? namedTwice(full, field) : undefined;
}

function namedTwice(queue: string, field: string): Refusal {
  return refuse(
    "INVALID_VALUE",
    `Invalid ${field} ${quoted(queue)}: the namespace prefix appears twice. Remove one of them.`,
    { field },
  );
}

/** Reports whether a name has its prefix twice. `ownStart` is where the name continues after the first prefix. */
function repeatsNamespace(buf: Uint8Array, start: number, ownStart: number, end: number): boolean {
  const at = ownStart === start ? -1 : qualifierEnd(buf, ownStart, end);
  return at !== -1 && sameBytes(buf, start, ownStart - 2, buf, ownStart, at);
}

/** Returns the queue with this name, and creates it if needed. Pass `ignoreQuota` if the request cannot be rejected. */
export function createQueue(
  s: State,
  buf: Uint8Array,
  start = 0,
  end = buf.length,
  ignoreQuota = false,
): Queue | Refusal {
  const known = findQueue(s, buf, start, end);
  if (known !== undefined) return known;
  const refusal = queueRefusal(s, buf, start, end);
  if (refusal !== undefined) return refusal;
  splitName(s, s.tenant, buf, start, end);
  const ownStart = name.start;
  let { namespace } = name;
  const full = ignoreQuota ? undefined : queueQuota(s, namespace);
  if (full !== undefined) return full;
  s.change();
  if (namespace === unknownNamespace) namespace = getOrCreateNamespace(s, buf, start, ownStart - 2);
  if (namespace === unknownNamespace) return tooManyNamespaces();
  const nameBytes = qualified(s, namespace, buf, ownStart, end);
  const queue = s.queues.create(namespace, nameBytes, s.logTimeMs);
  queue.cutSerial = s.cut?.serial ?? 0;
  s.feed?.queue(queue);
  s.hooks.queueCreated.each(always, s, queue);
  s.hash.mix(Hashed.queueCreated, queue.serial, nameBytes.length);
  s.emitQueueEvent(EventType.queueCreated, queue);
  return queue;
}

/** Returns an error if a namespace cannot have more queues. `shareExceeded` explains `more` and `others`. */
export function queueQuota(
  { queues, queuesMax }: State,
  namespace: number,
  more = 1,
  others = more,
): Refusal | undefined {
  const own = queues.countOf(namespace);
  const all = queues.size - queues.countOf(0);
  // Chain steps and callbacks can create queues beyond their namespace's limit. That must not lock out other
  // namespaces.
  const ofOthers = all + others <= queuesMax ? all : queues.countOfOthers(shareOf(queuesMax));
  return shareExceeded({ what: "queues", field: "queue", max: queuesMax, namespace, own, ofOthers }, more, others);
}

export function tooManyNamespaces(): Refusal {
  return refuse(
    "QUOTA_EXCEEDED",
    "The server has reached its limit of 65,534 namespaces, which includes deleted ones. Use an existing namespace.",
  );
}

/** Returns a queue's full name, which has a namespace prefix unless the namespace is `default`. */
function qualified(s: State, namespace: number, buf: Uint8Array, start: number, end: number): Uint8Array<ArrayBuffer> {
  if (namespace === 0) return buf.slice(start, end) as Uint8Array<ArrayBuffer>;
  const prefix = encodeUtf8(`${s.namespaceNames[namespace]}::`);
  const bytes = new Uint8Array(prefix.length + end - start);
  bytes.set(prefix);
  bytes.set(buf.subarray(start, end), prefix.length);
  return bytes;
}

/** Returns the full name of a namespace's queue, whether or not the queue exists. */
export function fullNameOf(s: State, namespace: number, buf: Uint8Array, start = 0, end = buf.length): string {
  splitName(s, tenantOf(namespace), buf, start, end);
  return textOf(qualified(s, namespace, buf, name.start, end));
}

/** Returns the tenant of the namespace that a job would belong to if it were added to this queue. */
export function tenantOfQueue(s: State, buf: Uint8Array, start = 0, end = buf.length): Tenant {
  const queue = findQueueUnchecked(s, s.tenant, buf, start, end);
  if (queue === undefined) splitName(s, s.tenant, buf, start, end);
  return tenantOf(queue === undefined ? name.namespace : queue.namespace);
}

/** Returns the number of the namespace that a queue belongs to or would belong to. A new namespace gets a number. */
export function namespaceOfQueue(s: State, buf: Uint8Array, start = 0, end = buf.length): number {
  const { namespace } = tenantOfQueue(s, buf, start, end);
  return namespace === unknownNamespace ? getOrCreateNamespace(s, buf, start, name.start - 2) : namespace;
}

/** Returns the tenant of a job's namespace. Work that a job triggers, such as a callback, runs for this tenant. */
export function tenantOfJob(s: State, row: number): Tenant {
  return tenantOf(s.queues.of(s.jobs.queue(row)).namespace);
}

/** The fields of an archive record that determine whether the record is still valid. */
type RecordHead = Pick<ArchivedJobReader, "seq" | "state" | "buf" | "queueStart" | "queueEnd">;

/**
 * Returns the job state in an archive record. The result is 0 if the record is no longer valid, and -1 if the job has a
 * newer record.
 */
export function visibleRecord(s: State, r: RecordHead, segment: number, offset: number): number {
  return recordState(s, r.seq, findQueueByFullName(s, r.buf, r.queueStart, r.queueEnd), r.state, segment, offset);
}

/** Works like `visibleRecord`, for a caller that has already looked up the record's queue. */
export function recordState(
  s: State,
  seq: number,
  queue: Queue | undefined,
  state: number,
  segment: number,
  offset: number,
): number {
  const { marks } = s;
  if (s.sequences.get(seq) !== -1) return 0;
  const mark = marks.find(seq);
  const isMarked = mark !== -1 && s.archive.markedCohorts.has(marks.cohort(mark));
  if (isMarked && (marks.segment(mark) !== segment || marks.offset(mark) !== offset)) return -1;
  const cohort = s.archive.cohorts.find(queue, state, segment, offset);
  // A job that finishes twice in one cohort has both a tombstone and a mark there.
  return cohort === undefined || (!isMarked && cohort.marks > 0 && s.deleted.has(seq, cohort.id)) ? 0 : state;
}

/** Reports whether a tenant may access a row, by the row's owner and the table's rule `allows`. */
export function canAccessRow<R extends AnyRow>(s: State, table: Table<R>, row: R, tenant = s.tenant): boolean {
  if (tenant.allNamespaces) return true;
  return canAccessOwner(tenant, row.namespace) && (table.spec.allows?.(s, tenant, row) ?? tenant.inScope === undefined);
}

/** Returns the rows that a tenant may access, oldest first. */
export function visibleRows<R extends AnyRow>(s: State, table: Table<R>, tenant: Tenant): R[] {
  return [...table.rows(s)].filter((row) => canAccessRow(s, table, row, tenant));
}

/** Finds the row that a tenant means by a name, which may have a namespace prefix. */
export function findNamed<R extends AnyRow>(s: State, table: Table<R>, key: Key, tenant = s.tenant): R | undefined {
  const row = findNamedUnchecked(s, table, key, tenant);
  return row && canAccessRow(s, table, row, tenant) ? row : undefined;
}

/** Works like `findNamed`, but ignores the table's rule. Use it to find out whether a name is taken in the namespace. */
export function findNamedUnchecked<R extends AnyRow>(
  s: State,
  table: Table<R>,
  key: Key,
  tenant = s.tenant,
): R | undefined {
  const bytes = keyBytesOf(key);
  const row = table.find(s, tenant.namespace, bytes);
  if (row !== undefined) return row;
  splitName(s, tenant, bytes, 0, bytes.length);
  return name.start === 0 ? undefined : table.find(s, name.namespace, bytes.subarray(name.start));
}

/** Finds a row like `findNamed`. For a tenant of all namespaces, it also searches the other namespaces. */
export function findVisible<R extends AnyRow>(s: State, table: Table<R>, key: Key, tenant = s.tenant): R | undefined {
  return findNamed(s, table, key, tenant) ?? (tenant.allNamespaces ? findAnywhereUnchecked(s, table, key) : undefined);
}

/** Finds a row in any namespace. The caller must check that the tenant may see it. */
export function findAnywhereUnchecked<R extends AnyRow>(s: State, table: Table<R>, key: Key): R | undefined {
  const bytes = keyBytesOf(key);
  for (let namespace = 0; namespace < s.namespaceNames.length; namespace++) {
    const row = table.find(s, namespace, bytes);
    if (row !== undefined) return row;
  }
  return table.find(s, wholeServer, bytes);
}

/** Adds a row under a name that the tenant chose, in the namespace that the name selects. */
export function addNamed<R extends AnyRow>(s: State, table: Table<R>, key: Key, value?: Uint8Array): R {
  const bytes = keyBytesOf(key);
  splitName(s, s.tenant, bytes, 0, bytes.length);
  const { start } = name;
  const namespace = name.namespace === unknownNamespace ? getOrCreateNamespace(s, bytes, 0, start - 2) : name.namespace;
  return table.add(s, namespace, bytes.subarray(start), value);
}

/** Returns why the tenant cannot have a queue or schedule of this name. */
export function nameRefusal(s: State, text: Key, field: string): Refusal | undefined {
  const bytes = keyBytesOf(text);
  return queueRefusal(s, bytes, 0, bytes.length, field);
}

/** Returns the full name of a queue that a namespace calls `queue`, whether or not the queue exists. */
export function fullQueueName(s: State, namespace: number, queue: string): string {
  return fullNameOf(s, namespace, encodeUtf8(queue));
}

/** Returns the queue that a command names, ready to be changed, or undefined if it does not exist. */
export function existingQueue(s: State, queueName: string): Queue | Refusal | undefined {
  const bytes = encodeUtf8(queueName);
  const queue = queueRefusal(s, bytes, 0, bytes.length, "name") ?? findQueue(s, bytes, 0, bytes.length);
  if (queue instanceof Queue) s.touchQueue(queue);
  return queue;
}

/** Returns the queue that a command names, and creates it so that it can be configured before its first job. */
export function getOrCreateQueue(s: State, queueName: string): Queue | Refusal {
  const bytes = encodeUtf8(queueName);
  return existingQueue(s, queueName) ?? createQueue(s, bytes, 0, bytes.length);
}

/**
 * Returns the error for a pattern that a tenant cannot use. To read or fetch, it is enough that the pattern overlaps the
 * key's scope. A change applies to everything that the pattern can match, so the scope must include all of that.
 */
export function patternRefusal(
  tenant: Tenant,
  pattern: string,
  use: "read" | "change",
  field = "pattern",
): Refusal | undefined {
  const bytes = encodeUtf8(pattern);
  if (qualifierEnd(bytes, 0, bytes.length) !== -1) {
    const message = `The pattern ${quoted(pattern)} cannot start with a namespace. Select the namespace with --namespace or the X-Corvo-Namespace header.`;
    return refuse("INVALID_VALUE", message, { field });
  }
  const { inScope, queueScope } = tenant;
  if (inScope === undefined || (use === "read" ? overlapsScope(pattern, queueScope) : inScope(pattern)))
    return undefined;
  const message = `The pattern ${quoted(pattern)} reaches outside the key's queue scope. Use a pattern within ${quoted(queueScope)}.`;
  return refuse("FORBIDDEN", message, { field });
}

/** Returns the tenant's queues that match a pattern, oldest first. Even for an admin, a pattern covers one namespace. */
export function queuesMatching(s: State, tenant: Tenant, pattern: string): Queue[] {
  const matches = readQueuePattern(pattern);
  return [...s.queues.bySerial.values()].filter(
    (queue) => queue.namespace === tenant.namespace && matches(queue.ownName) && canAccess(tenant, queue),
  );
}

/** Returns an empty queue that stands for one that does not exist yet. It is not part of the state. */
export function unusedQueue(s: State, tenant: Tenant, queueName: string): Queue {
  const bytes = encodeUtf8(queueName);
  splitName(s, tenant, bytes, 0, bytes.length);
  const { namespace, start } = name;
  const prefix = start === 0 && namespace !== 0 ? `${tenant.newName ?? s.namespaceNames[namespace]}::` : "";
  const nameBytes = new Uint8Array(encodeUtf8(prefix + queueName));
  const queue = new Queue({ number: -1, serial: 0, namespace, nameBytes, createdMs: 0 });
  s.queues.applyPausedPatterns(queue);
  return queue;
}
