// Webhooks, and the `callback_url` of jobs. The engine stores what must be delivered and what became of it, and the
// server makes the HTTP requests. The callbacks of a namespace belong to a webhook without events, so that they are
// delivered, counted and listed like events. Their secret belongs to the namespace, and so outlasts that webhook.

import type { ServerSetting } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { WebhookDeliveredCommandSchema, WebhookTextSchema } from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import {
  type RedeliverWebhookRequest,
  type SetWebhookRequest,
  WebhookService,
} from "@corvo/gen/corvo/v1/webhook_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  entityId,
  formatJobId,
  isRefusal,
  limits,
  lowerAscii,
  type Refusal,
  refuse,
  trimAscii,
  Verb,
} from "@corvo/protocol";
import { command, defineFeature, internalCommand, jobFlag, onTimer } from "../../core/feature.js";
import { quotaExceeded } from "../../core/quotas.js";
import {
  canAccessRow,
  findAnywhereUnchecked,
  fullNameRefusal,
  fullQueueName,
  visibleRows,
} from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import type { ArchivePlace } from "../../core/tables/archive.js";
import { decode, encode, encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { wholeServer } from "../../core/tables/entities.js";
import { EventType } from "../../core/tables/event-types.js";
import { ensure } from "../../core/tables/invariant.js";
import { type FinishedState, jobStateNames } from "../../core/tables/job-table.js";
import {
  isOther,
  namesOtherNamespace,
  noQueueOf,
  ownerName,
  ownNameFor,
  requestedOwner,
  type Tenant,
  tenantName,
} from "../../core/tenant.js";
import { resultErrorOf } from "../../lifecycle/finish.js";
import { sharedSettingChanged, sharedSettingsRefusal } from "../shards/index.js";
import { failingDelivery } from "./failing.js";
import { healthAt, recordPace, resumptions } from "./health.js";
import { addDelivery, flushOutbox, outbox, refreshSubscriptions } from "./outbox.js";
import { deadLettersOf, deadSerials, recordOutcome, reviveDeadLetters } from "./outcomes.js";
import { continueRemoval, removedWebhooks, removeWebhook } from "./removal.js";
import { hasRoomForCallback, testEventRefusal } from "./room.js";
import {
  type DeliveryRow,
  deliveriesOf,
  deliveryTable,
  readDeliveryText,
  type WebhookRow,
  webhookTable,
} from "./tables.js";

const { method } = WebhookService;
const hasCallback = jobFlag(10);
/** This many attempts take about 8 minutes, which outlasts a restart of the receiver. */
const defaultRetryLimit = 20;
/** The IDs of the built-in webhooks for callbacks start with this text. */
const callbacksId = "corvo-callbacks";
/** A namespace has at most one row, whose key is `callbacksId` and whose value is the secret. */
const callbackSecrets = defineTable({ kind: 61, owner: "namespace", administrative: true });

export type WebhookRecord = ReturnType<typeof readWebhook>;
export type WebhookDeliveryRecord = ReturnType<typeof readDelivery>;

export const webhooks = defineFeature({
  tables: [webhookTable, deliveryTable, callbackSecrets, removedWebhooks],
  timers: [onTimer(removedWebhooks, continueRemoval)],
  jobOptions: [EnqueueRequestSchema.field.callbackUrl],
  jobFlags: [hasCallback],
  commands: [
    command(method.setWebhook, setWebhook),
    command(method.deleteWebhook, (s, { id }) => {
      const webhook = namedWebhook(s, id);
      if (isRefusal(webhook)) return id === "" ? webhook : { status: "deleted", id };
      sharedSettingChanged(s, webhook.namespace);
      removeWebhook(s, webhook);
      return { status: "deleted", id };
    }),
    command(method.redeliverWebhook, redeliver),
    command(method.testWebhook, (s, { id }) => {
      const webhook = builtInRefusal(id) ?? namedWebhook(s, id);
      if (isRefusal(webhook)) return webhook;
      const refusal = testEventRefusal(s, webhook);
      if (refusal !== undefined) return refusal;
      s.emitQueueEvent(EventType.webhookTest, noQueueOf(ownerName(s, webhook.namespace)));
      const { lastSeq: seq, actor } = s.events;
      return {
        status: "ok",
        eventId: addDelivery(s, webhook, { seq, type: "webhook_test", atMs: s.logTimeMs, actor }).key,
      };
    }),
    command(method.revealCallbackSecret, (s, { initialSecret }) => {
      if (callbackSecret(s, s.tenant.namespace) === "") setCallbackSecret(s, initialSecret);
      return { secret: callbackSecret(s, s.tenant.namespace) };
    }),
    command(method.setCallbackSecret, (s, { secret }) => {
      setCallbackSecret(s, secret);
      return { status: "ok" };
    }),
    internalCommand(Verb.WEBHOOK_DELIVERED, WebhookDeliveredCommandSchema, (s, { outcomes, paces }) => {
      for (const outcome of outcomes) recordOutcome(s, outcome);
      if (s.level >= 2) for (const pace of paces) recordPace(s, pace);
    }),
  ],
  queries: {
    /** Returns the webhooks that the tenant may see, oldest first, including their secrets. */
    webhooks: (s, tenant): WebhookRecord[] =>
      visibleRows(s, webhookTable, tenant).map((row) => readWebhook(s, tenant, row)),
    /**
     * Returns a webhook's pending deliveries, its dead letters, or both if `dead` is undefined, oldest first. `isShown`
     * selects them by the full name of their queue.
     */
    webhookDeliveries(
      s,
      _tenant,
      serial: number,
      dead: boolean | undefined,
      max: number,
      isShown?: (queue: string) => boolean,
    ): WebhookDeliveryRecord[] {
      const webhook = webhookTable.bySerial(s, serial);
      if (webhook === undefined) return [];
      const isWanted = (delivery: DeliveryRow): boolean => isShown?.(readDeliveryText(delivery).queue) ?? true;
      const deadLetters = dead === false ? [] : deadLettersOf(s, webhook).filter(isWanted);
      // The counter ends the search, which would otherwise pass the whole backlog of other webhooks.
      const pending = deliveriesOf(s, serial)
        .filter((delivery) => !delivery.dead)
        .take(dead ? 0 : webhook.pending)
        .filter(isWanted)
        .take(max);
      const found = [...deadLetters, ...pending].sort((a, b) => a.serial - b.serial);
      return found.slice(0, max).map((delivery) => readDelivery(s, delivery));
    },
    /** Returns when the event of a webhook's failing delivery happened, or undefined if no pending delivery has failed. */
    webhookFailingSinceMs(s, _tenant, serial: number): number | undefined {
      const delivery = failingDelivery(s, serial);
      return delivery && readDelivery(s, delivery).atMs;
    },
    webhookDelivery(s, _tenant, serial: number): WebhookDeliveryRecord | undefined {
      const delivery = deliveryTable.bySerial(s, serial);
      return delivery && readDelivery(s, delivery);
    },
    /** Returns the pending deliveries with a serial above this one, in the order of delivery. */
    webhookPending(s, _tenant, afterSerial: number) {
      const found = [];
      for (const delivery of deliveryTable.newestFirst(s)) {
        const { serial, webhook, jobSeq, dead } = delivery;
        if (serial <= afterSerial) break;
        if (!dead) found.push({ serial, webhook, jobSeq, isTest: jobSeq === 0 && typeOf(delivery) === "webhook_test" });
      }
      return found.reverse();
    },
  },
  properties: {
    webhooksVersion: (s): number => outbox(s).version,
    lastDeliverySerial: (s): number => deliveryTable.newestFirst(s).next().value?.serial ?? 0,
  },
  hooks: {
    created(s, row, r) {
      if (r.hasCallbackUrl) s.jobs.setFlag(row, hasCallback);
    },
    revived(s, row, r) {
      if (r.hasCallbackUrl) s.jobs.setFlag(row, hasCallback);
    },
    jobArchived: addCallback,
    listNeededRecords(s, needed) {
      for (const delivery of deliveryTable.rows(s)) {
        if (delivery.segment === 0 || delivery.dead) continue;
        const r = readDeliveryText(delivery);
        const queue = s.queues.byName.get(r.queue);
        const state = (jobStateNames as readonly string[]).indexOf(r.type);
        needed.push({ seq: delivery.jobSeq, queue, state, segment: delivery.segment, offset: delivery.offset });
      }
    },
    afterCommand: flushOutbox,
    restored: refreshSubscriptions,
    listSharedSettings(s, settings) {
      for (const row of webhookTable.rows(s)) {
        if (row.namespace !== wholeServer) continue;
        const [update, remove] = [(setting: ServerSetting) => updateCopy(s, row, setting), () => removeWebhook(s, row)];
        settings.push({
          kind: webhookTable.kind,
          row,
          originalSerial: row.originalSerial || row.serial,
          enabled: row.enabled,
          update,
          remove,
        });
      }
    },
    addSharedSetting(s, setting) {
      if (setting.kind !== webhookTable.kind) return;
      const row = webhookTable.add(s, wholeServer, setting.id);
      row.originalSerial = Number(setting.serial);
      updateCopy(s, row, setting);
    },
    afterSplit(s, _isOwn, onMove) {
      deadSerials(s).clear();
      for (const webhook of webhookTable.rows(s)) {
        // The server adds up the counters of a server-wide webhook over all shards, so only shard 0 keeps its history.
        if (webhook.namespace === wholeServer && s.placement.shard !== 0)
          Object.assign(webhook, { delivered: 0, dropped: 0, gapFrom: 0, gapTo: 0, lastMs: 0 });
        Object.assign(webhook, countDeliveries(s, webhook));
      }
      const callbacks = new Map(Array.from(deliveryTable.rows(s), (row) => [`${row.segment}:${row.offset}`, row]));
      onMove.push((from, { segment, offset }) =>
        Object.assign(callbacks.get(`${from.segment}:${from.offset}`) ?? {}, { segment, offset }),
      );
    },
    check(s) {
      const unclaimed = new Map(
        Array.from(webhookTable.rows(s), ({ serial, pending, dead }) => [serial, { pending, dead }]),
      );
      const removed = new Set(removedWebhooks.rows(s).map(({ webhook }) => webhook));
      for (const { serial, webhook, dead } of deliveryTable.rows(s)) {
        if (removed.has(webhook)) continue;
        ensure(unclaimed.has(webhook), `delivery ${serial} belongs to webhook ${webhook}, which does not exist`);
        unclaimed.get(webhook)![dead ? "dead" : "pending"]--;
      }
      for (const [serial, { pending, dead }] of unclaimed)
        ensure(pending === 0 && dead === 0, `webhook ${serial} miscounts its deliveries`);
    },
  },
});

function countDeliveries(s: State, webhook: WebhookRow): { pending: number; dead: number } {
  const counts = { pending: 0, dead: 0 };
  for (const { dead } of deliveriesOf(s, webhook.serial)) counts[dead ? "dead" : "pending"]++;
  return counts;
}

function namedWebhook(s: State, id: string): WebhookRow | Refusal {
  if (id === "") return refuse("REQUIRED", "id is required", { field: "id" });
  const webhook = findAnywhereUnchecked(s, webhookTable, id);
  return webhook && canAccessRow(s, webhookTable, webhook) ? webhook : refuse("NOT_FOUND", `webhook "${id}" not found`);
}

function builtInRefusal(id: string): Refusal | undefined {
  if (!id.startsWith(callbacksId)) return undefined;
  const message = `IDs that start with "${callbacksId}" are reserved for the callbacks of jobs. Use another ID, or run "corvo webhook set-callback-secret" to change their secret.`;
  return refuse("INVALID_VALUE", message, { field: "id" });
}

/** Returns an empty string until the server has generated the secret, which it does before it sends the first callback. */
function callbackSecret(s: State, namespace: number): string {
  const row = callbackSecrets.find(s, namespace, callbacksId);
  return row === undefined ? "" : textOf(row.bytes);
}

function setCallbackSecret(s: State, secret: string): void {
  callbackSecrets.find(s, s.tenant.namespace, callbacksId)?.remove();
  callbackSecrets.add(s, s.tenant.namespace, callbacksId, encodeUtf8(secret));
  outbox(s).version++;
}

/** Creates or changes a webhook. Its pending deliveries stay, and so do the settings that the request omits. */
function setWebhook(s: State, given: SetWebhookRequest) {
  const { id, url } = given;
  if (url === "") return refuse("REQUIRED", "url is required", { field: "url" });
  const reserved = builtInRefusal(id);
  if (reserved !== undefined) return reserved;
  const caller = tenantName(s, s.tenant);
  const named = namedWebhook(s, id);
  // All namespaces share the IDs, but must not learn which ones the others use. So only `default` may choose a new ID.
  if (id !== "" && isRefusal(named) && (isOther(caller) || findAnywhereUnchecked(s, webhookTable, id) !== undefined))
    return named;
  const known = isRefusal(named) ? undefined : named;
  const owner = webhookOwner(s, given, known);
  if (isRefusal(owner)) return owner;
  const old = known?.load();
  // An empty secret is usually an unset variable.
  if (given.secret === "" && old?.secret && !given.removeSecret) {
    const message = `The field "secret" is empty, which would turn signing off. Leave it out to keep the secret, or set "remove_secret".`;
    return refuse("INVALID_VALUE", message, { field: "secret" });
  }
  const events = [...new Set(given.events.map((type) => lowerAscii(trimAscii(type))))].filter((type) => type !== "");
  const queues = given.queues.map((queue) => fullQueueName(s, s.tenant.namespace, queue));
  const secret = given.removeSecret ? "" : (given.secret ?? old?.secret);
  const isFreshStart =
    s.level >= 2 && old !== undefined && (given.enabled !== undefined || url !== old.url || secret !== old.secret);
  const revision = (old?.revision ?? 0) + Number(isFreshStart);
  const value = encode(WebhookTextSchema, {
    url,
    events: events.length === 0 ? (old?.events ?? ["*"]) : events,
    queues: queues.length === 0 && !given.allQueues ? old?.queues : queues,
    secret,
    retryLimit:
      given.retryLimit <= 0
        ? (old?.retryLimit ?? defaultRetryLimit)
        : Math.min(given.retryLimit, limits.webhookAttemptsMax),
    createdMs: old?.createdMs ?? BigInt(s.logTimeMs),
    lastError: old?.lastError,
    revision,
    health: healthAt(revision, old),
  });
  const { own, ofOthers } = webhookTable.share(s, owner);
  const refusal =
    (known
      ? undefined
      : quotaExceeded("webhooks", caller, own, limits.webhooksMax, ofOthers, limits.webhooksTotalMax)) ??
    queues.map((queue) => fullNameRefusal(queue, "queues")).find(isRefusal) ??
    sharedSettingsRefusal(s, owner, value.length - (known?.byteLength ?? 0));
  if (refusal !== undefined) return refusal;
  const webhook = known ?? webhookTable.add(s, owner, id || entityId("wh_", s.logTimeMs, s.entities.nextSerial));
  webhook.bytes = value;
  webhook.enabled = given.enabled ?? known?.enabled ?? true;
  sharedSettingChanged(s, owner);
  refreshSubscriptions(s);
  return { status: "ok", id: webhook.key };
}

/** Returns whose events a webhook receives, or an error if the request expects events that it would not get. */
function webhookOwner({ tenant }: State, given: SetWebhookRequest, known: WebhookRow | undefined): number | Refusal {
  const requested = requestedOwner(tenant, given.allNamespaces);
  if (isRefusal(requested)) return requested;
  const owner = known?.namespace ?? requested;
  if (given.allNamespaces && owner !== wholeServer) {
    const message = `The webhook "${given.id}" belongs to one namespace, and an update cannot change that. Create a new webhook for all namespaces.`;
    return refuse("INVALID_VALUE", message, { field: "all_namespaces" });
  }
  const [foreign] = given.queues.filter((queue) => namesOtherNamespace(tenant, queue));
  if (owner !== 0 || foreign === undefined) return owner;
  const message = `The queue "${foreign}" is in another namespace than the webhook. Create a webhook in that namespace, or one with "all_namespaces".`;
  return refuse("INVALID_VALUE", message, { field: "queues" });
}

/** A copy has its own deliveries, counters, last error and health. */
function updateCopy(s: State, copy: WebhookRow, { content, enabled }: ServerSetting): void {
  const [original, old] = [decode(WebhookTextSchema, content), copy.load()];
  copy.save({ ...original, lastError: old.lastError, health: healthAt(original.revision, old) });
  copy.enabled = enabled;
  refreshSubscriptions(s);
}

/** Makes dead letters pending again, either those of the given events or all of them. */
function redeliver(s: State, { id, eventIds }: RedeliverWebhookRequest) {
  const webhook = namedWebhook(s, id);
  if (isRefusal(webhook)) return webhook;
  const candidates =
    eventIds.length === 0
      ? deadLettersOf(s, webhook)
      : [...new Set(eventIds)].flatMap((eventId) => deliveryTable.findAll(s, webhook.namespace, eventId));
  const dead = candidates.filter((delivery) => delivery.dead && delivery.webhook === webhook.serial);
  reviveDeadLetters(s, webhook, dead);
  return { status: "ok", redelivered: dead.length };
}

/** It also applies to the callbacks that were waiting at engine level 1. */
const callbackRetryLimit = (s: State): number => (s.level < 2 ? 5 : defaultRetryLimit);

function addCallback(s: State, row: number, state: FinishedState, { segment, offset }: ArchivePlace): void {
  const { jobs, events } = s;
  const queue = s.queueOfJob(row);
  const id = queue.namespace === 0 ? callbacksId : `${callbacksId}-${s.namespaceNames[queue.namespace]}`;
  let webhook = webhookTable.find(s, queue.namespace, id);
  if (webhook === undefined) {
    webhook = webhookTable.add(s, queue.namespace, id, {
      retryLimit: callbackRetryLimit(s),
      createdMs: BigInt(s.logTimeMs),
    });
    webhook.enabled = true;
    refreshSubscriptions(s);
  }
  if (!hasRoomForCallback(s, webhook)) return void webhook.dropped++;
  const r = s.job(row).request;
  const worker = s.workers.byNumber[jobs.worker(row)];
  const resultError = resultErrorOf(s, row);
  const delivery = addDelivery(s, webhook, {
    seq: events.lastSeq + 1, // The event that reports the job's end comes next.
    type: jobStateNames[state],
    jobSeq: jobs.seq(row),
    jobCreatedMs: jobs.createdMs(row),
    queue: queue.name,
    atMs: s.logTimeMs,
    actor: events.actor,
    attempt: jobs.attempt(row),
    workerId: worker?.name.subarray(0, worker.idBytes),
    dataJson: resultError && JSON.stringify({ result_error: resultError }),
    url: r.callbackUrlBytes,
  });
  Object.assign(delivery, { segment, offset });
}

/** An empty `namespace` means all namespaces, and an empty `url` means that the webhook sends callbacks. */
function readWebhook(s: State, tenant: Tenant, webhook: WebhookRow) {
  const { url, events, queues, secret, retryLimit, createdMs, lastError, revision, health } = webhook.load();
  const { serial, key: id, enabled, lastStatus, lastMs, delivered, pending, dead, dropped } = webhook;
  return {
    ...{
      serial,
      id,
      url,
      events,
      secret: url === "" ? callbackSecret(s, webhook.namespace) : secret,
      enabled: enabled && !health?.gone,
      retryLimit: url === "" ? callbackRetryLimit(s) : retryLimit,
      revision,
      lastStatus,
      lastError,
      lastMs,
      delivered,
      pending,
      dead,
      dropped,
    },
    queues: queues.map((name) => ownNameFor(s, tenant, name)),
    namespace: ownerName(s, webhook.namespace),
    createdMs: Number(createdMs),
    resumptions: resumptions(s).get(serial) ?? 0,
    gone: health?.gone ?? false,
    backoffSinceMs: Number(health?.backoffSinceMs ?? 0),
    backoffUntilMs: Number(health?.backoffUntilMs ?? 0),
    droppedMs: webhook.gapFrom === 0 ? Number(health?.droppedMs ?? 0) : s.logTimeMs,
  };
}

function typeOf(delivery: DeliveryRow): string {
  return readDeliveryText(delivery).type;
}

/** Only a callback has a `url`. Its `place` is the archive record of its job, which is kept while the delivery is pending. */
function readDelivery(s: State, delivery: DeliveryRow) {
  const { serial, webhook, key: eventId, dead, attempts, lastStatus, deadMs, segment, offset } = delivery;
  const r = readDeliveryText(delivery);
  const place: { place?: ArchivePlace } = {
    place: s.archive.segments.has(segment) ? { segment, offset } : undefined,
  };
  return {
    ...{ serial, webhook, eventId, dead, attempts, lastStatus, deadMs, ...place },
    url: r.url,
    seq: r.seq,
    index: r.index,
    jobSeq: r.jobSeq,
    type: r.type,
    jobId: r.jobSeq === 0 ? "" : formatJobId(r.jobCreatedMs, r.jobSeq),
    queue: r.queue,
    atMs: r.atMs,
    actor: r.actor,
    reason: r.reason,
    data: r.dataJsonBytes.slice(),
    attempt: r.attempt,
    workerId: r.workerId,
    lastError: r.lastError,
  };
}
