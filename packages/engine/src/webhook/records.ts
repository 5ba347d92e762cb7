import { WebhookDeliveryTextReader, WebhookTextReader } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { decodeUtf8, formatJobId } from "@corvo/protocol";
import { textOf } from "../state/command.js";
import { reachesOwner } from "../state/namespace-quotas.js";
import { ownNameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import type { ArchivePlace } from "../tables/archive.js";
import { EntityKind } from "../tables/entities.js";
import { webhookNamespace } from "../webhook-namespace.js";
import { DeliveryNum, WebhookNum } from "./outbox.js";

/** All data of a webhook. Times are Unix milliseconds, 0: none. */
export interface WebhookRecord {
  serial: number;
  id: string;
  url: string;
  events: string[];
  queues: string[];
  /** Only events of this namespace. Empty: all. */
  namespace: string;
  /** Empty: deliveries are not signed. Only for signing. */
  secret: string;
  enabled: boolean;
  retryLimit: number;
  createdMs: number;
  lastStatus: number;
  lastError: string;
  lastMs: number;
  delivered: number;
  pending: number;
  dead: number;
  dropped: number;
}

/** An event that a webhook did not receive, or not yet. */
export interface WebhookDeliveryRecord {
  serial: number;
  webhook: number;
  /** Where it goes. Empty: to the URL of the webhook. */
  url: string;
  /** For a callback: the record of this end of its job, until the archive drops that segment. */
  place?: ArchivePlace | undefined;
  eventId: string;
  seq: number;
  index: number;
  type: string;
  /** Empty: it does not concern one job. */
  jobId: string;
  queue: string;
  atMs: number;
  actor: string;
  reason: string;
  /** JSON text. Empty: none. */
  data: Uint8Array;
  attempt: number;
  workerId: string;
  dead: boolean;
  attempts: number;
  lastStatus: number;
  lastError: string;
  deadMs: number;
}

const hook = new WebhookTextReader();
const text = new WebhookDeliveryTextReader();

/** The webhooks that a tenant may see, oldest first. */
export function webhookRecords(s: State, tenant: Tenant): WebhookRecord[] {
  const { entities } = s;
  const records: WebhookRecord[] = [];
  for (let row = entities.first(EntityKind.webhook); row !== -1; row = entities.following(row)) {
    if (!reachesOwner(tenant, entities.namespace(row))) continue;
    const t = hook.read(entities.textMemory(row), entities.textStart(row), entities.textEnd(row));
    const all = (count: number, starts: Int32Array, ends: Int32Array): string[] =>
      Array.from({ length: count }, (_, i) => textOf(t.buf, starts[i], ends[i]));
    records.push({
      serial: entities.serial(row),
      id: decodeUtf8(entities.keyOf(row)),
      url: textOf(t.buf, t.urlStart, t.urlEnd),
      events: all(t.eventsCount, t.eventsStart, t.eventsEnd),
      queues: all(t.queuesCount, t.queuesStart, t.queuesEnd).map((name) => ownNameFor(s, tenant, name)),
      namespace: webhookNamespace(s, row),
      secret: textOf(t.buf, t.secretStart, t.secretEnd),
      enabled: entities.flag(row) === 1,
      retryLimit: t.retryLimit,
      createdMs: t.createdMs,
      lastStatus: entities.int4(row, 0),
      lastError: textOf(t.buf, t.lastErrorStart, t.lastErrorEnd),
      lastMs: entities.num(row, WebhookNum.lastMs),
      delivered: entities.num(row, WebhookNum.delivered),
      pending: entities.num(row, WebhookNum.pending),
      dead: entities.num(row, WebhookNum.dead),
      dropped: entities.num(row, WebhookNum.dropped),
    });
  }
  return records;
}

/** One delivery. Undefined: it does not exist. */
export function webhookDelivery(s: State, serial: number): WebhookDeliveryRecord | undefined {
  const { entities } = s;
  const row = entities.bySerial(EntityKind.webhookDelivery, serial);
  if (row === -1) return undefined;
  const t = text.read(entities.textMemory(row), entities.textStart(row), entities.textEnd(row));
  return {
    serial,
    webhook: entities.num(row, DeliveryNum.webhook),
    url: textOf(t.buf, t.urlStart, t.urlEnd),
    place: placeOf(s, row),
    eventId: decodeUtf8(entities.keyOf(row)),
    seq: t.seq,
    index: t.index,
    type: textOf(t.buf, t.typeStart, t.typeEnd),
    jobId: t.jobSeq === 0 ? "" : formatJobId(t.jobCreatedMs, t.jobSeq),
    queue: textOf(t.buf, t.queueStart, t.queueEnd),
    atMs: t.atMs,
    actor: textOf(t.buf, t.actorStart, t.actorEnd),
    reason: textOf(t.buf, t.reasonStart, t.reasonEnd),
    data: t.buf.slice(t.dataJsonStart, t.dataJsonEnd),
    attempt: t.attempt,
    workerId: textOf(t.buf, t.workerIdStart, t.workerIdEnd),
    dead: entities.flag(row) === 1,
    attempts: entities.int4(row, 0),
    lastStatus: entities.int4(row, 1),
    lastError: textOf(t.buf, t.lastErrorStart, t.lastErrorEnd),
    deadMs: entities.num(row, DeliveryNum.deadMs),
  };
}

function placeOf({ entities, archive }: State, row: number): ArchivePlace | undefined {
  const segment = entities.num(row, DeliveryNum.segment);
  const isKept = segment !== 0 && archive.segments.some(({ number }) => number === segment);
  return isKept ? { segment, offset: entities.num(row, DeliveryNum.offset) } : undefined;
}

/** Deliveries of a webhook, oldest first, at most `max`. `dead` undefined: both kinds. */
export function webhookDeliveries(
  s: State,
  webhook: number,
  dead: boolean | undefined,
  max: number,
): WebhookDeliveryRecord[] {
  const { entities } = s;
  const found: WebhookDeliveryRecord[] = [];
  for (
    let row = entities.first(EntityKind.webhookDelivery);
    row !== -1 && found.length < max;
    row = entities.following(row)
  ) {
    if (
      entities.num(row, DeliveryNum.webhook) !== webhook ||
      (dead !== undefined && (entities.flag(row) === 1) !== dead)
    )
      continue;
    found.push(webhookDelivery(s, entities.serial(row))!);
  }
  return found;
}

/** Pending deliveries after this serial, oldest first, with the minimal data for scheduling them. */
export function webhookPending(
  s: State,
  afterSerial: number,
): { serial: number; webhook: number; jobSeq: number; attempts: number }[] {
  const { entities } = s;
  const found: { serial: number; webhook: number; jobSeq: number; attempts: number }[] = [];
  for (
    let row = entities.last(EntityKind.webhookDelivery);
    row !== -1 && entities.serial(row) > afterSerial;
    row = entities.preceding(row)
  ) {
    if (entities.flag(row) === 1) continue;
    found.push({
      serial: entities.serial(row),
      webhook: entities.num(row, DeliveryNum.webhook),
      jobSeq: entities.num(row, DeliveryNum.jobSeq),
      attempts: entities.int4(row, 0),
    });
  }
  return found.reverse();
}
