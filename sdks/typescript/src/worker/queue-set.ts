// Tells the server from which queues a worker fetches. Several queues and patterns are sent once, as a queue set, and
// later fetches send only its ID. The server decides in which order they are served.

import type { QueueSetInit } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { FrameRequest, FrameResponse } from "../transport/frames.js";
import { type Handlers, isPattern } from "./handlers.js";

export class QueueSet {
  /** The latest queue set, and the ID that the server has given it. */
  private known: { set: QueueSetInit; id?: string } | undefined;

  constructor(
    private readonly handlings: Handlers,
    private readonly order: "fair" | "strict",
  ) {}

  /** Adds the worker's queues to a fetch. */
  fill(request: FrameRequest): void {
    const { all, listed } = this.handlings;
    if (all.size === 1 && listed.length === 1) {
      request.queues = [listed[0]];
      const jobDefaults = all.get(listed[0])?.jobDefaults;
      if (jobDefaults) request.jobDefaults = [jobDefaults];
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

  /** Remembers the ID in the response to a frame, unless a handler has been added since the frame was sent. */
  recordId({ queueSet, queueSetId }: FrameRequest, response: FrameResponse): void {
    const { known } = this;
    if (known && (queueSet === known.set || (queueSetId && queueSetId === known.id))) known.id = response.queueSetId;
  }
}
