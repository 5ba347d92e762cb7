// Merges the updates of many jobs into few requests, like a database's group commit. An update is sent in the next turn
// of the event loop if fewer than two requests are in flight, and otherwise with the next request.

import { type CorvoError, isAboutContent } from "../core/errors.js";
import { outsideOfJobs } from "../core/job-scope.js";
import { setImmediate } from "../core/real-timers.js";

const requestsInFlightMax = 2;
/** This is half of the server's limit, so that a busy worker prepares one request while the server executes another. */
const updatesPerRequest = 500;
/** A request stays below the 1 MiB that nginx accepts by default, unless a single update is larger. */
const bytesPerRequest = 900_000;
/** Each step or output entry counts as at least this size, which keeps a request below the server's 10,000 items. */
export const itemBytesMin = 100;

/** Removes as many items from the start of a list as fit into one request, and at least one. */
export function takeBatch<Item extends { bytes: number }>(items: Item[], countMax = items.length): Item[] {
  let count = 0;
  for (let bytes = 0; count < Math.min(items.length, countMax); count++) {
    bytes += items[count].bytes;
    if (count > 0 && bytes > bytesPerRequest) break;
  }
  return items.splice(0, count);
}

export function totalBytes(items: readonly { bytes: number }[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}

interface Queued<Update, Result> {
  readonly update: Update;
  readonly bytes: number;
  resolve(result: Result): void;
  reject(error: CorvoError): void;
}

export class Batcher<Update, Result> {
  private readonly queue: Queued<Update, Result>[] = [];
  private inFlight = 0;
  private isScheduled = false;

  /** `request` returns one result for each update, or rejects with a `CorvoError`. */
  constructor(private readonly request: (updates: Update[]) => Promise<Result[]>) {}

  /** Sends an update of at most `bytes`. Rejects with a `CorvoError` if the server rejects the whole request. */
  submit(update: Update, bytes: number): Promise<Result> {
    this.schedule();
    return new Promise((resolve, reject) => this.queue.push({ update, bytes, resolve, reject }));
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    outsideOfJobs(() => setImmediate(() => this.sendQueue()));
  }

  private sendQueue(): void {
    this.isScheduled = false;
    while (this.queue.length > 0 && this.inFlight < requestsInFlightMax) {
      this.inFlight++;
      void this.send(takeBatch(this.queue, updatesPerRequest)).then(() => {
        this.inFlight--;
        this.schedule();
      });
    }
  }

  /** Splits a rejected request until the update that is to blame is alone, so that it cannot fail other jobs. */
  private async send(batch: Queued<Update, Result>[]): Promise<void> {
    try {
      const results = await this.request(batch.map(({ update }) => update));
      for (const [i, { resolve }] of batch.entries()) resolve(results[i]);
    } catch (thrown) {
      const error = thrown as CorvoError;
      if (batch.length > 1 && (isAboutContent(error) || ["permission_denied", "not_found"].includes(error.code))) {
        await this.send(batch.slice(0, batch.length >> 1));
        await this.send(batch.slice(batch.length >> 1));
      } else for (const { reject } of batch) reject(error);
    }
  }
}
