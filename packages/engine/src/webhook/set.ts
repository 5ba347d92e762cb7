import { putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeWebhookText, WebhookTextReader } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { SetWebhookRequestReader, SetWebhookResponseTag } from "@corvo/gen/corvo/v1/webhook_fast.js";
import { entityId, limits, lowerAscii, type Refusal, refuse, trimAscii } from "@corvo/protocol";
import { type Command, textOf } from "../state/command.js";
import { defaultNamespace, quotaExceeded } from "../state/namespace-quotas.js";
import { findEntityAnywhere, fullNameOf, fullNameRefusal } from "../state/resolve.js";
import { settingChanged, settingsSizeRefusal } from "../state/server-settings.js";
import type { State } from "../state/state.js";
import { ownerNumber, tenantName } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { webhookRow } from "../webhook-namespace.js";
import { WebhookNotFound } from "./redeliver.js";

const reader = new SetWebhookRequestReader();
const known = new WebhookTextReader();
const retryLimitDefault = 3;
const encoder = new TextEncoder();
const w = new Writer(1024);

/** Creates or changes a webhook. Keeps its pending deliveries. */
export function setWebhook(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.urlEnd === r.urlStart) return refuse("REQUIRED", "url is required", { field: "url" });
  const { entities } = s;
  let row = r.idEnd === r.idStart ? -1 : webhookRow(s, r);
  const owner = ownerNumber(s.tenant);
  const caller = tenantName(s, s.tenant);
  // IDs are shared by all namespaces, but callers must not learn whether another one uses an ID.
  const strange =
    row === -1 &&
    r.idEnd !== r.idStart &&
    (findEntityAnywhere(s, EntityKind.webhook, r.buf, r.idStart, r.idEnd) !== -1 || !mayChooseIds(caller));
  if (strange) return WebhookNotFound(textOf(r.buf, r.idStart, r.idEnd));
  const full = row === -1 ? noRoom(s, owner, caller) : undefined;
  if (full !== undefined) return full;
  let createdMs = s.logTimeMs;
  let secret = r.hasSecret ? textOf(r.buf, r.secretStart, r.secretEnd) : "";
  let lastError = "";
  if (row !== -1) {
    known.read(entities.textMemory(row), entities.textStart(row), entities.textEnd(row));
    createdMs = known.createdMs;
    lastError = textOf(known.buf, known.lastErrorStart, known.lastErrorEnd);
    if (!r.hasSecret) secret = textOf(known.buf, known.secretStart, known.secretEnd);
  }
  const events: string[] = [];
  for (let i = 0; i < r.eventsCount; i++) {
    const type = lowerAscii(trimAscii(textOf(r.buf, r.eventsStart[i], r.eventsEnd[i])));
    if (type !== "" && !events.includes(type)) events.push(type);
  }
  const queues: string[] = [];
  for (let i = 0; i < r.queuesCount; i++) {
    const queue = fullNameOf(s, s.tenant.namespace, r.buf, r.queuesStart[i], r.queuesEnd[i]);
    const twice = fullNameRefusal(queue, "queues");
    if (twice !== undefined) return twice;
    queues.push(queue);
  }
  w.reset();
  encodeWebhookText(w, {
    url: textOf(r.buf, r.urlStart, r.urlEnd),
    events: events.length === 0 ? ["*"] : events,
    queues,
    secret,
    retryLimit: r.retryLimit <= 0 ? retryLimitDefault : Math.min(r.retryLimit, limits.webhookAttemptsMax),
    createdMs,
    lastError,
  });
  const tooLarge = settingsSizeRefusal(s, row === -1 ? owner : entities.namespace(row), row, w.pos);
  if (tooLarge !== undefined) return tooLarge;
  const enabled = r.hasEnabled ? r.enabled : row === -1 || entities.flag(row) === 1;
  if (row === -1) {
    const id =
      r.idEnd === r.idStart
        ? encoder.encode(entityId("wh_", s.logTimeMs, entities.nextSerial))
        : r.buf.slice(r.idStart, r.idEnd);
    row = entities.add(EntityKind.webhook, owner, id, 0, id.length, w.buf, 0, w.pos);
  } else entities.setText(row, w.buf, 0, w.pos);
  entities.setFlag(row, enabled ? 1 : 0);
  settingChanged(s, entities.namespace(row));
  s.outbox.refresh();
  if (!s.answering) return undefined;
  putText(s.out, SetWebhookResponseTag.status, "ok");
  putText(s.out, SetWebhookResponseTag.id, new TextDecoder().decode(entities.keyOf(row)));
  return undefined;
}

function noRoom(s: State, owner: number, caller: string): Refusal | undefined {
  const { own, ofOthers } = s.entities.counts.share(EntityKind.webhook, owner);
  return quotaExceeded("webhooks", caller, own, limits.webhooksMax, ofOthers, limits.webhooksTotalMax);
}

function mayChooseIds(caller: string): boolean {
  return caller === "" || caller === defaultNamespace;
}
