// Delivers webhooks and job callbacks at least once. The engine stores the pending deliveries. The leader sends them,
// retries them with backoff, and logs the outcome of each attempt.

import { type Engine, isOther, type WebhookDeliveryRecord, type WebhookRecord } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeWebhookDeliveredCommand, type WebhookOutcomeInit } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { type Clock, ConditionWaits } from "@corvo/protocol";
import { SharedLimit } from "@corvo/transport";
import type { Log } from "../../util/log.js";
import type { PostResult } from "./client.js";
import { bodyOf, headersOf, signatureHeaders } from "./sign.js";

/** A delivery that is ready to be sent. */
export interface Message {
  url: string;
  headers: Record<string, string>;
  body: Buffer;
  /** After this many failed attempts, the delivery is marked as dead and is not retried. */
  attemptsMax: number;
  /** Returns the delay before the next attempt, after `attempts` failures. */
  retryMs(attempts: number): number;
  /** Called when the delivery has succeeded, or when its last attempt has failed. */
  settled?(delivered: boolean): void;
}

export interface DelivererOptions {
  engine: Pick<
    Engine,
    "isNamespaceStopped" | "lastDeliverySerial" | "webhookDelivery" | "webhookPending" | "webhooks" | "webhooksVersion"
  >;
  /** Reports whether this node is the leader, which is the only node that delivers. */
  serving: () => boolean;
  /** Writes a command to the Raft log that records the outcomes of webhook deliveries. */
  propose: (body: Uint8Array) => void;
  post: (url: string, headers: Record<string, string>, body: Buffer) => Promise<PostResult>;
  /**
   * Builds the message for a job callback that needs a special format. Returns undefined if the callback uses the
   * normal webhook format, or a number of milliseconds if the delivery must be postponed.
   */
  callback?: (event: WebhookDeliveryRecord) => Promise<Message | number | undefined>;
  /**
   * Returns the secret that signs a namespace's job callbacks, and creates it if necessary. Returns an empty string if
   * a new secret cannot be stored right now.
   */
  ensureCallbackSecret: (namespace: string) => Promise<string>;
  /** The maximum number of concurrent deliveries. */
  inFlightMax: number;
  clock: Clock;
  /** Returns the current Unix time in milliseconds, for the timestamps in deliveries and their outcomes. */
  nowMs: () => number;
  /** Returns a random number that is at least 0 and less than 1. */
  random: () => number;
  log: Log;
}

/**
 * The maximum number of concurrent deliveries to one receiver, so that a receiver that hangs does not delay the others.
 */
const perReceiverMax = 8;
/**
 * At most this many deliveries start in one turn of the event loop, and starting them takes about 5 ms. Without a
 * limit, deliveries that fail immediately could keep the server from serving requests.
 */
const startsMax = 16;
/**
 * Delivery outcomes are written to the Raft log in batches. A batch is written after this many milliseconds, or as soon
 * as it has `settleMax` outcomes.
 */
const settleMs = 20;
const settleMax = 256;
const backoffMsMax = 300_000;

/**
 * The pending deliveries to one endpoint. Each webhook normally has one `Receiver`. Callbacks to the URLs of individual
 * jobs are the exception: they share one internal webhook per namespace, which has a `Receiver` for each destination
 * host.
 */
interface Receiver {
  key: string;
  /** The serial number of the webhook in the engine. */
  webhook: number;
  /**
   * The namespace that owns these deliveries. The limit on concurrent deliveries is shared fairly between namespaces.
   */
  namespace: string;
  /** The pending events of each job, by the job's sequence number. Events without a job have the key 0. */
  lines: Map<number, Line>;
  /**
   * The entries of `lines` whose first event can be sent now, because it is neither in flight nor waiting for a retry.
   */
  ready: Line[];
  inFlight: number;
}

/** One job's pending events for one receiver, which are delivered in order. */
interface Line {
  jobSeq: number;
  events: { serial: number; attempts: number }[];
  /** Whether the first item in `events` is being delivered or is waiting for a retry. */
  busy: boolean;
  cancelRetry: (() => void) | undefined;
}

export interface DelivererCounters {
  attempts: number;
  delivered: number;
  failed: number;
  dead: number;
}

/**
 * Schedules pending webhook deliveries and writes their outcomes to the Raft log. After a restart or a change of
 * leader, every delivery without a logged outcome is sent again with the same event ID. Each job's events are delivered
 * in order, so a failing event delays that job's later events. A failing endpoint does not delay other endpoints.
 */
export class WebhookDeliverer {
  readonly counters: DelivererCounters = { attempts: 0, delivered: 0, failed: 0, dead: 0 };
  private readonly hooks = new Map<number, WebhookRecord>();
  private readonly receivers = new Map<string, Receiver>();
  /**
   * The endpoints that may have a delivery ready to send, by namespace. Tracking them avoids scanning all the endpoints
   * that are only waiting for a retry.
   */
  private readonly due = new Map<string, Set<Receiver>>();
  private version = -1;
  private seenSerial = 0;
  /**
   * Limits the running deliveries of each namespace, so that endpoints that hang in one namespace cannot block
   * deliveries in other namespaces.
   */
  private readonly inFlight: SharedLimit;
  private outcomes: WebhookOutcomeInit[] = [];
  private cancelSettling: (() => void) | undefined;
  /** The number of deliveries that have started and have no result yet. */
  private running = 0;
  private readonly waits = new ConditionWaits();
  private planned = false;
  private stopped = false;

  constructor(private readonly o: DelivererOptions) {
    this.inFlight = new SharedLimit(o.inFlightMax);
  }

  /**
   * Schedules a check for webhook deliveries to send, if there may be any. Call this after each applied Raft log entry.
   */
  wake(): void {
    if (!this.planned && this.mayHaveWork()) this.plan();
  }

  /** Checks for deliveries in the next turn of the event loop. */
  private plan(): void {
    if (this.planned || this.stopped) return;
    this.planned = true;
    setImmediate(() => {
      this.planned = false;
      this.work();
      this.waits.check();
    });
  }

  stop(): void {
    this.stopped = true;
    this.cancelSettling?.();
    this.forgetAll();
    this.waits.check();
  }

  /** Whether every delivery that is due has been attempted, and its outcome has been submitted to the Raft log. */
  get isIdle(): boolean {
    return this.stopped || (!this.planned && this.running === 0 && this.outcomes.length === 0);
  }

  async whenIdle(): Promise<void> {
    await this.waits.until(() => this.stopped || (!this.planned && this.running === 0));
    if (!this.stopped) this.propose();
  }

  /**
   * Discards all scheduled deliveries, because this node has stopped or is not the leader. If the node becomes the
   * leader again, it reloads the pending deliveries from the engine.
   */
  private forgetAll(): void {
    for (const receiver of this.receivers.values()) this.forget(receiver);
    this.hooks.clear();
    this.due.clear();
    this.version = -1;
    this.seenSerial = 0;
  }

  private mayHaveWork(): boolean {
    return (
      this.version !== this.o.engine.webhooksVersion ||
      this.o.engine.lastDeliverySerial > this.seenSerial ||
      this.hooks.size > 0
    );
  }

  private work(): void {
    if (this.stopped) return;
    if (!this.o.serving()) return this.forgetAll();
    this.readHooks();
    if (this.hooks.size === 0) return;
    const { engine } = this.o;
    if (engine.lastDeliverySerial > this.seenSerial) {
      const pending = engine.webhookPending(this.seenSerial);
      for (const { serial, webhook, jobSeq, attempts } of pending) {
        this.seenSerial = serial;
        const hook = this.hooks.get(webhook);
        if (hook !== undefined) this.putInLine(this.receiverOf(hook, serial), jobSeq, serial, attempts);
      }
      this.seenSerial = Math.max(this.seenSerial, engine.lastDeliverySerial);
    }
    this.startSome();
  }

  private readHooks(): void {
    const { engine } = this.o;
    if (this.version === engine.webhooksVersion) return;
    this.version = engine.webhooksVersion;
    this.hooks.clear();
    for (const hook of engine.webhooks()) this.hooks.set(hook.serial, hook);
    for (const receiver of this.receivers.values()) if (!this.hooks.has(receiver.webhook)) this.forget(receiver);
  }

  private forget(receiver: Receiver): void {
    for (const line of receiver.lines.values()) line.cancelRetry?.();
    receiver.lines.clear();
    receiver.ready = [];
    // Delete the map entry only if it still refers to this receiver. If this node lost and regained leadership during a
    // delivery, a new receiver may have the same key.
    if (this.receivers.get(receiver.key) === receiver) this.receivers.delete(receiver.key);
  }

  private receiverOf({ serial, url, namespace: given }: WebhookRecord, delivery: number): Receiver {
    const own = url === "" ? this.o.engine.webhookDelivery(delivery)?.url : undefined;
    const key = own === undefined ? String(serial) : `${serial} ${hostOf(own)}`;
    let receiver = this.receivers.get(key);
    if (receiver === undefined) {
      const namespace = isOther(given) ? given : "";
      receiver = { key, webhook: serial, namespace, lines: new Map(), ready: [], inFlight: 0 };
      this.receivers.set(key, receiver);
    }
    return receiver;
  }

  private putInLine(receiver: Receiver, jobSeq: number, serial: number, attempts: number): void {
    let line = receiver.lines.get(jobSeq);
    if (line === undefined)
      receiver.lines.set(jobSeq, (line = { jobSeq, events: [], busy: false, cancelRetry: undefined }));
    line.events.push({ serial, attempts });
    if (line.events.length === 1 && !line.busy) receiver.ready.push(line);
    this.noteDue(receiver);
  }

  /**
   * Reports whether a receiver can start another delivery. It cannot if it was removed from `receivers`, which can
   * happen while one of its deliveries is running.
   */
  private mayStart(receiver: Receiver): boolean {
    const { key, inFlight, ready } = receiver;
    return inFlight < perReceiverMax && ready.length > 0 && this.receivers.get(key) === receiver;
  }

  private noteDue(receiver: Receiver): void {
    if (!this.mayStart(receiver)) return;
    const receivers = this.due.get(receiver.namespace) ?? new Set();
    this.due.set(receiver.namespace, receivers.add(receiver));
  }

  /** Starts up to `startsMax` deliveries. Namespaces take turns, and so do the receivers within each namespace. */
  private startSome(): void {
    let left = startsMax;
    for (const [namespace, receivers] of this.due) {
      const [receiver] = receivers;
      const starts = this.mayStart(receiver);
      if (starts && !this.inFlight.add([namespace], 1)) continue;
      receivers.delete(receiver);
      this.due.delete(namespace);
      if (receivers.size > 0) this.due.set(namespace, receivers);
      if (starts) this.start(receiver);
      if (starts && --left === 0) return this.plan();
    }
  }

  private start(receiver: Receiver): void {
    const line = receiver.ready.shift()!;
    line.busy = true;
    receiver.inFlight++;
    this.running++;
    void this.attempt(receiver, line).finally(() => {
      receiver.inFlight--;
      this.running--;
      if (receiver.inFlight === 0 && receiver.lines.size === 0) this.forget(receiver);
      this.inFlight.add([receiver.namespace], -1);
      this.noteDue(receiver);
      this.plan();
    });
    this.noteDue(receiver);
  }

  private async attempt(receiver: Receiver, line: Line): Promise<void> {
    const first = line.events[0];
    const { engine, nowMs } = this.o;
    const event = engine.webhookDelivery(first.serial);
    const hook = this.hooks.get(receiver.webhook)!;
    if (event === undefined || event.dead) return this.next(receiver, line);
    // A disabled webhook keeps its pending deliveries, and so does a deleted namespace. Test events are sent anyway.
    const isOff = !hook.enabled || engine.isNamespaceStopped(hook.namespace);
    if (isOff && event.type !== "webhook_test") return this.retryAfter(receiver, line, 5000);
    let message = this.eventMessage(hook, event);
    let result: PostResult;
    try {
      const isCallback = event.url !== "";
      const secret = isCallback && hook.secret === "" ? await this.o.ensureCallbackSecret(hook.namespace) : hook.secret;
      if (this.stopped) return;
      if (isCallback && secret === "") return this.retryAfter(receiver, line, 1000);
      const own = isCallback ? await this.o.callback?.(event) : undefined;
      if (this.stopped) return;
      if (typeof own === "number") return this.retryAfter(receiver, line, own);
      message = own ?? message;
      this.counters.attempts++;
      const signature = signatureHeaders(secret, event.eventId, message.body, nowMs());
      result = await this.o.post(message.url, { ...message.headers, ...signature }, message.body);
    } catch (cause) {
      result = { status: 0, error: (cause as Error).message };
    }
    if (this.stopped || !this.hooks.has(hook.serial)) return;
    first.attempts++;
    const error = result.error.slice(0, 500);
    const dead = error !== "" && first.attempts >= message.attemptsMax;
    this.settle({
      delivery: first.serial,
      attempts: first.attempts,
      statusCode: result.status,
      error,
      dead,
      atMs: nowMs(),
    });
    if (error === "" || dead) message.settled?.(error === "");
    if (error === "") this.counters.delivered++;
    else {
      this.counters.failed++;
      if (!dead) return this.retryAfter(receiver, line, message.retryMs(first.attempts));
      this.counters.dead++;
      this.o.log.warn("giving up on a webhook delivery; check the endpoint", {
        webhook_id: hook.id,
        event_id: event.eventId,
        error,
      });
    }
    this.next(receiver, line);
  }

  /** Builds the message for an event in Corvo's standard webhook format. */
  private eventMessage(hook: WebhookRecord, event: WebhookDeliveryRecord): Message {
    return {
      url: event.url === "" ? hook.url : event.url,
      headers: headersOf(hook, event),
      body: bodyOf(hook, event, this.o.nowMs()),
      attemptsMax: hook.retryLimit,
      retryMs: (attempts) => backoffMs(attempts, this.o.random()),
    };
  }

  /**
   * Removes a job's first pending event, which needs no further attempt, and marks the job's next event as ready to
   * send.
   */
  private next(receiver: Receiver, line: Line): void {
    line.events.shift();
    line.busy = false;
    if (line.events.length > 0) receiver.ready.push(line);
    else receiver.lines.delete(line.jobSeq);
  }

  private retryAfter(receiver: Receiver, line: Line, waitMs: number): void {
    line.cancelRetry = this.o.clock.after(waitMs, () => {
      line.cancelRetry = undefined;
      line.busy = false;
      receiver.ready.push(line);
      this.noteDue(receiver);
      this.plan();
    });
  }

  private settle(outcome: WebhookOutcomeInit): void {
    this.outcomes.push(outcome);
    if (this.outcomes.length >= settleMax) this.propose();
    else this.cancelSettling ??= this.o.clock.after(settleMs, () => this.propose());
  }

  private propose(): void {
    this.cancelSettling?.();
    this.cancelSettling = undefined;
    const outcomes = this.outcomes;
    this.outcomes = [];
    if (outcomes.length === 0 || !this.o.serving()) return;
    const w = new Writer(1024);
    encodeWebhookDeliveredCommand(w, { outcomes });
    this.o.propose(w.copy());
  }
}

/**
 * Returns a URL's host and port. Callbacks are grouped by this value, because callbacks to the same host and port
 * usually fail together.
 */
function hostOf(url: string): string {
  return URL.canParse(url) ? new URL(url).host : "";
}

/**
 * Returns the delay after the n-th failure: n² × 200 ms, up to five minutes. A jitter of up to 25% either way spreads
 * the retries.
 */
export function backoffMs(attempts: number, random: number): number {
  return Math.min(backoffMsMax, attempts * attempts * 200) * (0.75 + random / 2);
}
