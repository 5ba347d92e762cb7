// Delivers webhooks and job callbacks at least once. The engine stores the pending deliveries. The leader sends them,
// retries them with backoff, slows down for a receiver that fails, and logs the outcome of each attempt.

import { type Engine, isOther, type WebhookDeliveryRecord, type WebhookRecord } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeWebhookDeliveredCommand,
  type WebhookOutcomeInit,
  type WebhookPaceInit,
} from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { type Clock, ConditionWaits, retryAfterMsOf } from "@corvo/protocol";
import { SharedLimit } from "@corvo/transport";
import type { Log } from "../../util/log.js";
import type { PostResult } from "./client.js";
import { type Line, Lines } from "./lines.js";
import { backoffMs, Pace } from "./pace.js";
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
  /** True if only `retryMs` may delay the delivery, so its failures do not make the receiver back off. */
  hasOwnPace?: boolean;
  /** Called when the delivery has succeeded, or when its last attempt has failed. */
  settled?(delivered: boolean): void;
}

export interface DelivererOptions {
  engine: Pick<
    Engine,
    | "isNamespaceStopped"
    | "lastDeliverySerial"
    | "level"
    | "webhookDelivery"
    | "webhookPending"
    | "webhooks"
    | "webhooksVersion"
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
  /** Test events have a receiver of their own, so they are sent while the webhook is disabled or backing off. */
  kind: "events" | "tests" | "callbacks";
  lines: Lines;
  pace: Pace;
  /** Whether the endpoint has responded with status 410. */
  isGone: boolean;
  inFlight: number;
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
  private hooks = new Map<number, WebhookRecord>();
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
  /** The changes of pace that those outcomes have caused. */
  private paces: WebhookPaceInit[] = [];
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
      for (const { serial, webhook, jobSeq, isTest } of pending) {
        const hook = this.hooks.get(webhook);
        if (hook === undefined) continue;
        const receiver = this.receiverOf(hook, serial, isTest);
        receiver.lines.add(serial, jobSeq);
        this.noteDue(receiver);
      }
      this.seenSerial = Math.max(this.seenSerial, engine.lastDeliverySerial);
    }
    this.startSome();
  }

  private readHooks(): void {
    const { engine } = this.o;
    if (this.version === engine.webhooksVersion) return;
    this.version = engine.webhooksVersion;
    const before = this.hooks;
    this.hooks = new Map(engine.webhooks().map((hook) => [hook.serial, hook]));
    for (const receiver of this.receivers.values()) {
      const hook = this.hooks.get(receiver.webhook);
      const old = before.get(receiver.webhook);
      if (hook === undefined) this.forget(receiver);
      else if (hook.revision !== old?.revision) {
        receiver.pace.reset();
        receiver.isGone = false;
      } else if (hook.resumptions !== old.resumptions) receiver.pace.reset();
      this.noteDue(receiver);
    }
  }

  private forget(receiver: Receiver): void {
    receiver.lines.clear();
    receiver.pace.reset();
    // Delete the map entry only if it still refers to this receiver. If this node lost and regained leadership during a
    // delivery, a new receiver may have the same key.
    if (this.isCurrent(receiver)) this.receivers.delete(receiver.key);
  }

  /** A receiver can be forgotten while one of its deliveries is running. */
  private isCurrent(receiver: Receiver): boolean {
    return this.receivers.get(receiver.key) === receiver;
  }

  private receiverOf(hook: WebhookRecord, delivery: number, isTest: boolean): Receiver {
    if (isTest) return this.findOrAddReceiver(hook, "tests");
    if (hook.url !== "") return this.findOrAddReceiver(hook, "events");
    return this.findOrAddReceiver(hook, "callbacks", hostOf(this.o.engine.webhookDelivery(delivery)?.url ?? ""));
  }

  private findOrAddReceiver(hook: WebhookRecord, kind: Receiver["kind"], host = ""): Receiver {
    const key = `${hook.serial} ${kind} ${host}`;
    return this.receivers.getOrInsertComputed(key, () => {
      const receiver: Receiver = {
        ...{ key, kind, webhook: hook.serial, isGone: hook.gone, inFlight: 0 },
        namespace: isOther(hook.namespace) ? hook.namespace : "",
        lines: new Lines((serial) => this.o.engine.webhookDelivery(serial)?.jobSeq ?? 0),
        pace: new Pace(this.o, () => this.proceed(receiver)),
      };
      // An earlier leader has begun this pause.
      if (kind === "events" && hook.backoffUntilMs > 0)
        receiver.pace.pause(Math.max(0, hook.backoffUntilMs - this.o.nowMs()));
      return receiver;
    });
  }

  /** Reports whether a receiver can start another delivery. A disabled webhook keeps its pending deliveries. */
  private mayStart(receiver: Receiver): boolean {
    const { kind, inFlight, pace, lines, isGone } = receiver;
    if (inFlight >= pace.inFlightMax || !lines.hasReady || !this.isCurrent(receiver)) return false;
    return kind === "tests" || (!isGone && this.hooks.get(receiver.webhook)!.enabled);
  }

  /** Call it when a delivery or a wait has ended. Callbacks can go to any number of hosts, so idle ones are forgotten. */
  private proceed(receiver: Receiver): void {
    const { kind, inFlight, pace, lines } = receiver;
    if (kind === "callbacks" && inFlight === 0 && lines.isEmpty && !pace.isPaused) this.forget(receiver);
    this.noteDue(receiver);
    this.plan();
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
    const { lines, pace } = receiver;
    // A deleted namespace keeps its pending deliveries, and nothing announces that it was restored.
    if (receiver.kind !== "tests" && this.o.engine.isNamespaceStopped(receiver.namespace)) {
      this.inFlight.add([receiver.namespace], -1);
      return pace.pause(5000);
    }
    const line = pace.keepsFailing ? lines.takeSample(this.o.random()) : lines.take();
    receiver.inFlight++;
    this.running++;
    void this.attempt(receiver, line).finally(() => {
      receiver.inFlight--;
      this.running--;
      this.inFlight.add([receiver.namespace], -1);
      this.proceed(receiver);
    });
    this.noteDue(receiver);
  }

  private async attempt(receiver: Receiver, line: Line): Promise<void> {
    const { engine, nowMs } = this.o;
    const event = engine.webhookDelivery(line.serials[0]);
    const hook = this.hooks.get(receiver.webhook)!;
    if (event === undefined || event.dead) return receiver.lines.advance(line);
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
    if (this.stopped || !this.isCurrent(receiver)) return;
    // The result says nothing about the endpoint if the webhook has changed meanwhile.
    if (hook.revision === this.hooks.get(hook.serial)!.revision) this.adjustPace(receiver, event, message, result);
    const error = result.error.slice(0, 500);
    // The event is not to blame for an endpoint that is gone.
    const isKept = receiver.kind === "events" && receiver.isGone && error !== "";
    line.attempts = Math.max(line.attempts, event.attempts) + (isKept ? 0 : 1);
    const { attempts } = line;
    const dead = error !== "" && !isKept && attempts >= message.attemptsMax;
    this.settle({ delivery: event.serial, attempts, statusCode: result.status, error, dead, atMs: nowMs() });
    if (error === "" || dead) message.settled?.(error === "");
    if (error === "") this.counters.delivered++;
    else {
      this.counters.failed++;
      if (isKept) return receiver.lines.retry(line);
      if (!dead) return this.retryAfter(receiver, line, message.retryMs(attempts));
      this.counters.dead++;
      this.o.log.warn("giving up on a webhook delivery; check the endpoint", {
        webhook_id: hook.id,
        event_id: event.eventId,
        error,
      });
    }
    receiver.lines.advance(line);
  }

  /** Tells the receiver's pace what has become of an attempt. */
  private adjustPace(receiver: Receiver, event: WebhookDeliveryRecord, message: Message, result: PostResult): void {
    const hook = this.hooks.get(receiver.webhook)!;
    const paced = receiver.kind === "tests" ? this.findOrAddReceiver(hook, "events") : receiver;
    const { pace, isGone: wasGone } = paced;
    const before = pace.backoffUntilMs;
    // The log has a place only for the pace of a whole webhook, and only from engine level 2 on.
    const isLogged = paced.kind === "events" && this.o.engine.level >= 2;
    if (receiver.kind === "tests") {
      if (result.error === "") pace.reset();
      this.noteDue(paced);
    } else if (result.error === "") pace.succeeded();
    else if (result.status === 410 && isLogged) {
      paced.isGone = true;
      pace.reset();
    } else if (!message.hasOwnPace)
      pace.failed(event.serial, retryAfterMsOf(result.headers ?? {}, this.o.nowMs()) ?? 0);
    if (!isLogged || (pace.backoffUntilMs === before && paced.isGone === wasGone)) return;
    const { serial: webhook, revision } = hook;
    this.paces.push({ webhook, revision, gone: paced.isGone, backoffUntilMs: pace.backoffUntilMs });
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

  private retryAfter(receiver: Receiver, line: Line, waitMs: number): void {
    line.cancelRetry = this.o.clock.after(waitMs, () => {
      line.cancelRetry = undefined;
      receiver.lines.retry(line);
      this.proceed(receiver);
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
    const { outcomes, paces } = this;
    this.outcomes = [];
    this.paces = [];
    if (outcomes.length === 0 || !this.o.serving()) return;
    const w = new Writer(1024);
    encodeWebhookDeliveredCommand(w, { outcomes, paces });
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
