import { type EventLog, type EventQueue, Events, type EventWorker } from "@corvo/engine";
import type { Inbox, Outbox } from "./messages.js";

/** Of each event: type, job, its creation, time, attempt, and the places of queue, worker and actor in their lists. */
const columns = 8;
/** Queues of which the copy keeps one object for all their events. */
const queuesKeptMax = 1000;

/** Different values, each with its place. */
class Values<T> {
  readonly places = new Map<T, number>();

  /** -1: undefined. */
  placeOf(value: T | undefined): number {
    if (value === undefined) return -1;
    const place = this.places.get(value);
    if (place === undefined) this.places.set(value, this.places.size);
    return place ?? this.places.size - 1;
  }
}

/** Writes the stored events after this number. */
export function writeEvents(outbox: Outbox, log: EventLog, after: number): void {
  const first = Math.max(after + 1, log.firstSeq);
  const count = log.lastSeq + 1 - first;
  outbox.add(first, count);
  if (count === 0) return;
  const numbers = new Float64Array(count * columns);
  const [queues, workers, actors] = [new Values<EventQueue>(), new Values<EventWorker>(), new Values<string>()];
  const withExtras: number[] = [];
  for (let i = 0, at = 0; i < count; i++) {
    const slot = log.slot(first + i);
    numbers[at++] = log.typeAt(slot);
    numbers[at++] = log.jobSeqAt(slot);
    numbers[at++] = log.jobCreatedMsAt(slot);
    numbers[at++] = log.atMsAt(slot);
    numbers[at++] = log.attemptAt(slot);
    numbers[at++] = queues.placeOf(log.queueAt(slot));
    numbers[at++] = workers.placeOf(log.workerAt(slot));
    numbers[at++] = actors.placeOf(log.actorAt(slot));
    if (log.extraAt(slot) !== undefined) withExtras.push(i);
  }
  const names = Array.from(queues.places.keys(), ({ name }) => name);
  outbox.addBytes(new Uint8Array(numbers.buffer)).add(names, [...actors.places.keys()], workers.places.size);
  for (const { name, idBytes } of workers.places.keys()) outbox.addBytes(name).add(idBytes);
  outbox.add(withExtras);
  for (const i of withExtras) {
    const { data, reason } = log.extraAt(log.slot(first + i))!;
    outbox.addBytes(data).addBytes(reason);
  }
}

/** The events of a shard in the main thread, whose readers look at each one. Their log indexes are not copied. */
export class EventsCopy {
  readonly log: Events;
  private readonly queues = new Map<string, EventQueue>();

  constructor(kept: number) {
    this.log = new Events(kept);
  }

  /** Adds what `writeEvents` has written. */
  read(inbox: Inbox): void {
    const { log } = this;
    const [first, count] = [inbox.next<number>(), inbox.next<number>()];
    if (first !== log.lastSeq + 1) {
      log.beginAnew();
      log.restored(first - 1);
    }
    if (count === 0) return;
    const numbers = new Float64Array(inbox.bytes().slice().buffer);
    const queues = inbox.next<string[]>().map((name) => this.queueNamed(name));
    const actors = inbox.next<string[]>();
    const worker = (): EventWorker => ({ name: inbox.bytes().slice(), idBytes: inbox.next() });
    const workers = Array.from({ length: inbox.next<number>() }, worker);
    const withExtras = inbox.next<number[]>();
    const of = <T>(list: readonly T[], place: number): T | undefined => (place === -1 ? undefined : list[place]);
    for (let i = 0, at = 0, extras = 0; i < count; i++, at += columns) {
      log.actor = actors[numbers[at + 7]];
      log.add(numbers[at], numbers[at + 1], numbers[at + 2], of(queues, numbers[at + 5]), numbers[at + 3]);
      log.attempt(numbers[at + 4], of(workers, numbers[at + 6]));
      if (extras === withExtras.length || withExtras[extras] !== i) continue;
      extras++;
      log.attach(inbox.bytes().slice());
      log.because(inbox.bytes());
    }
  }

  private queueNamed(name: string): EventQueue {
    let queue = this.queues.get(name);
    if (queue !== undefined) return queue;
    if (this.queues.size === queuesKeptMax) this.queues.clear();
    this.queues.set(name, (queue = { name }));
    return queue;
  }
}
