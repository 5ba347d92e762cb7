import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeWebhookText } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { webhookPendingOfNamespaceMax } from "../limits.js";
import { textOf } from "../state/command.js";
import { findOwnEntity } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { tenantOf } from "../state/tenant.js";
import type { ArchivePlace } from "../tables/archive.js";
import { EntityKind } from "../tables/entities.js";
import { type FinishedState, jobStateNames } from "../tables/job-table.js";
import type { Queue } from "../tables/queues.js";

const request = new EnqueueRequestReader();
const w = new Writer(256);
const encoder = new TextEncoder();
const nothing = new Uint8Array(0);
const attemptsDefault = 5;

/**
 * A job with a `callback_url` ends: adds a delivery for that URL. It belongs to a webhook that has no events of its own,
 * so that callbacks are delivered, counted and listed like events. If too many are pending, it is dropped and counted.
 * Call it before the row is freed.
 */
export function callBack(s: State, row: number, state: FinishedState, queue: Queue, place: ArchivePlace): void {
  const { jobs, arena, events } = s;
  const webhook = callbackWebhook(s, queue.namespace);
  if (!s.outbox.hasRoom(webhook, webhookPendingOfNamespaceMax)) return;
  const address = jobs.request(row);
  const start = arena.start(address);
  const r = request.read(arena.memory(address), start, start + arena.length(address));
  const worker = s.workers.byNumber[jobs.worker(row)];
  s.outbox.put(webhook, {
    seq: events.lastSeq + 1, // of the event that reports the end
    type: jobStateNames[state],
    jobSeq: jobs.seq(row),
    createdMs: jobs.createdMs(row),
    queue: queue.name,
    atMs: s.logTimeMs,
    actor: events.actor,
    attempt: jobs.attempt(row),
    workerId: worker === undefined ? "" : textOf(worker.name, 0, worker.idBytes),
    data: nothing,
    reason: nothing,
    url: textOf(r.buf, r.callbackUrlStart, r.callbackUrlEnd),
    place,
  });
}

/** The webhook to which the callbacks of a namespace belong. */
function callbackWebhook(s: State, namespace: number): number {
  const { entities } = s;
  const id = encoder.encode(namespace === 0 ? "callbacks" : `callbacks-${s.namespaceNames[namespace]}`);
  const known = findOwnEntity(s, tenantOf(namespace), EntityKind.webhook, id, 0, id.length);
  if (known !== -1) return known;
  w.reset();
  encodeWebhookText(w, { retryLimit: attemptsDefault, createdMs: s.logTimeMs });
  const made = entities.add(EntityKind.webhook, namespace, id, 0, id.length, w.buf, 0, w.pos);
  entities.setFlag(made, 1);
  s.outbox.refresh();
  return made;
}
