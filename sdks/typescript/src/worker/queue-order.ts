// Decides in which order a worker lists its queues in a fetch. The server serves the first queue that has jobs. A worker
// with patterns or many queues sends a queue set instead, and leaves the order to the server.

import type { QueueSetInit } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { FrameRequest, FrameResponse } from "../transport/frames.js";
import { type Handlers, isPattern } from "./handlers.js";

export class QueueOrder {
  private turn = 0;
  /** For each queue, the jobs that it has delivered divided by its weight. It stays empty if no handler has a weight. */
  private readonly served = new Map<string, number>();
  /** The latest queue set, and the ID that the server has given it. */
  private known: { set: QueueSetInit; id?: string } | undefined;

  constructor(
    private readonly handlings: Handlers,
    private readonly order: "fair" | "strict",
  ) {}

  /** Adds the worker's queues to a fetch. */
  fill(request: FrameRequest): void {
    const { all, listed } = this.handlings;
    if (all.size === listed.length) {
      const queues = (request.queues = this.next());
      if (this.handlings.hasDefaults) request.jobDefaults = queues.map((queue) => all.get(queue)?.jobDefaults ?? {});
      return;
    }
    if (this.known?.set.selectors?.length !== all.size) {
      const selectors = [...all].map(([key, { weight, jobDefaults }]) =>
        isPattern(key) ? { pattern: key, weight } : { queue: key, weight, jobDefaults },
      );
      this.known = { set: { selectors, strict: this.order === "strict" } };
    }
    if (this.known.id) request.queueSetId = this.known.id;
    else request.queueSet = this.known.set;
  }

  private next(): string[] {
    const names = [...this.handlings.listed];
    if (this.order === "strict" || names.length === 1) return names;
    if (names.some((name) => this.handlings.get(name)?.weight !== undefined)) {
      for (const name of names) this.served.set(name, this.servedBy(name));
      return names.sort((a, b) => this.servedBy(a) - this.servedBy(b));
    }
    const first = this.turn++ % names.length;
    return [...names.slice(first), ...names.slice(0, first)];
  }

  /** Counts the jobs that a fetch has returned, or remembers whether the server knows the latest queue set. */
  record({ queueSet, queueSetId }: FrameRequest, response: FrameResponse): void {
    const { known } = this;
    const { jobs } = response;
    if (known && (queueSet === known.set || (queueSetId && queueSetId === known.id))) known.id = response.queueSetId;
    if (known || this.served.size === 0 || jobs.length === 0) return;
    // A queue that was listed before all of these had no jobs. It catches up, so that it cannot save up its share.
    const lowest = jobs.reduce((min, { queue }) => Math.min(min, this.servedBy(queue)), Number.POSITIVE_INFINITY);
    for (const [name, served] of this.served) if (served < lowest) this.served.set(name, lowest);
    for (const { queue } of jobs)
      this.served.set(queue, this.servedBy(queue) + 1 / (this.handlings.get(queue)?.weight ?? 1));
  }

  private servedBy(queue: string): number {
    return this.served.get(queue) ?? 0;
  }
}
