// Keeps what has gone wrong with a webhook: whether its receiver is gone or failing, and when events were dropped. The
// leader decides the pace and logs it, so that every node can show it and the next leader keeps to it.

import { create } from "@bufbuild/protobuf";
import {
  type WebhookHealth,
  WebhookHealthSchema,
  type WebhookPace,
  type WebhookText,
} from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import { perEngine } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { type WebhookRow, webhookTable } from "./tables.js";

export function recordPace(s: State, { webhook: serial, revision, gone, backoffUntilMs }: WebhookPace): void {
  const webhook = webhookTable.bySerial(s, Number(serial));
  if (webhook === undefined) return;
  const stored = webhook.load();
  if (stored.revision !== revision) return; // The pace is that of an earlier URL, or was ended by a request.
  const backoffSinceMs = backoffUntilMs === 0n ? 0n : stored.health?.backoffSinceMs || BigInt(s.logTimeMs);
  changeHealth(webhook, { gone, backoffSinceMs, backoffUntilMs });
}

/** Counts how often a request has ended each webhook's backoff on this node. The leader notices a change, and resumes. */
export const resumptions = perEngine(() => new Map<number, number>());

export function endBackoff(s: State, webhook: WebhookRow): void {
  if (s.level < 2) return;
  changeHealth(webhook, { backoffSinceMs: 0n, backoffUntilMs: 0n });
  resumptions(s).set(webhook.serial, (resumptions(s).get(webhook.serial) ?? 0) + 1);
}

export function noteDrop(s: State, webhook: WebhookRow): void {
  if (s.level >= 2) changeHealth(webhook, { droppedMs: BigInt(s.logTimeMs) });
}

/** Returns the health that a webhook has with this revision. A new revision gives its receiver a fresh start. */
export function healthAt(revision: number, old: WebhookText | undefined): WebhookHealth | undefined {
  if (old?.health === undefined || revision === old.revision) return old?.health;
  return create(WebhookHealthSchema, { droppedMs: old.health.droppedMs });
}

function changeHealth(webhook: WebhookRow, change: Partial<WebhookHealth>): void {
  const stored = webhook.load();
  webhook.save({ ...stored, health: { ...(stored.health ?? create(WebhookHealthSchema)), ...change } });
}
