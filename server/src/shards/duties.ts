import type { Engine } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeNotesCommand, encodeNotesDeliveredCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { type Clock, isRefusal, type Refusal, Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { internalCommand } from "@corvo/replica";
import type { IdempotencyKeys } from "./idempotency-keys.js";

/** Notes that are sent at a time, to all shards together. */
const notesMax = 1000;
const againMs = 100;
/** A call waits so long for its notes. If a shard has no leader, they arrive later. */
const deliveredMsMax = 10_000;

/**
 * Delivers the notes of one shard to the others, on the node that answers calls. After a restart it sends again what may have
 * arrived.
 */
export class Courier {
  private running: Promise<void> | undefined;
  private holds = 0;
  private cancelRetry: (() => void) | undefined;
  private isStopped = false;
  /** Those who wait until this note is delivered. */
  private waiting: { serial: number; resolve: (isDelivered: boolean) => void }[] = [];

  constructor(
    private readonly shards: readonly Replica[],
    private readonly source: number,
    private readonly isHere: () => boolean,
    private readonly keys: Pick<IdempotencyKeys, "bring">,
    private readonly clock: Clock,
  ) {}

  /** The shard has applied an entry. */
  wake(): void {
    this.tellWaiting();
    if (this.running !== undefined || this.isHeld || this.cancelRetry !== undefined) return;
    if (this.shards[this.source].engine.noteSerials.newest !== 0) this.running = this.run();
  }

  private get isHeld(): boolean {
    return this.isStopped || this.holds > 0 || !this.isHere();
  }

  /** Delivers nothing until the result is called. Resolves when no delivery is under way. */
  async hold(): Promise<() => void> {
    this.holds++;
    await this.running;
    return () => {
      this.holds--;
      this.wake();
    };
  }

  /**
   * Resolves when the other shards have applied every note that waits now, also if another node has delivered them. False: that has
   * not happened within 10 s, or this node stops.
   */
  delivered(): Promise<boolean> {
    const { newest } = this.shards[this.source].engine.noteSerials;
    if (newest === 0 || this.isStopped) return Promise.resolve(newest === 0);
    return new Promise((resolve) => {
      const one = {
        serial: newest,
        resolve: (isDelivered: boolean) => {
          cancelTimer();
          resolve(isDelivered);
        },
      };
      const cancelTimer = this.clock.after(deliveredMsMax, () => {
        this.waiting = this.waiting.filter((other) => other !== one);
        resolve(false);
      });
      this.waiting.push(one);
      this.wake();
    });
  }

  private tellWaiting(): void {
    if (this.waiting.length === 0) return;
    const { oldest } = this.shards[this.source].engine.noteSerials;
    const isDelivered = (serial: number): boolean => oldest === 0 || oldest > serial;
    const isOver = ({ serial }: { serial: number }): boolean => this.isStopped || isDelivered(serial);
    const over = this.waiting.filter(isOver);
    this.waiting = this.waiting.filter((one) => !isOver(one));
    for (const { serial, resolve } of over) resolve(isDelivered(serial));
  }

  stop(): void {
    this.isStopped = true;
    this.cancelRetry?.();
    this.tellWaiting();
  }

  private async run(): Promise<void> {
    const { engine } = this.shards[this.source];
    let refusal: Refusal | undefined;
    while (engine.noteSerials.newest !== 0) {
      const answers = await Promise.all(engine.waitingNotes(notesMax).map((one) => this.deliver(one)));
      this.tellWaiting();
      refusal = answers.find((answer) => answer !== undefined);
      if (refusal !== undefined || this.isHeld) break;
    }
    this.running = undefined;
    if (refusal === undefined || this.isStopped) return;
    this.cancelRetry = this.clock.after(againMs, () => {
      this.cancelRetry = undefined;
      this.wake();
    });
  }

  private async deliver(waiting: { target: number; first: number; notes: Uint8Array[] }): Promise<Refusal | undefined> {
    const { target, first, notes } = waiting;
    const w = new Writer(4096);
    encodeNotesCommand(w, { source: this.source, first, notes });
    const applied = await this.keys.bring(target, internalCommand(Verb.NOTES, w.copy()), notes);
    if (isRefusal(applied)) return applied;
    w.reset();
    encodeNotesDeliveredCommand(w, { target, through: first + notes.length - 1 });
    const forgotten = await this.shards[this.source].call(internalCommand(Verb.NOTES_DELIVERED, w.copy()));
    return isRefusal(forgotten) ? forgotten : undefined;
  }
}

/** Copies the settings that all shards need from the first one. Returns why a shard could not take them. */
export async function shareSettings(
  first: Pick<Engine, "sharedSettings">,
  [, ...others]: readonly Replica[],
): Promise<Refusal | undefined> {
  const command = internalCommand(Verb.SHARED_SETTINGS, first.sharedSettings());
  const answers = await Promise.all(others.map((replica) => replica.call(command)));
  return answers.find(isRefusal);
}
