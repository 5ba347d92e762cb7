import { AckOutcome, type LifecycleStreamRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Worker, type WorkerOptions } from "../index.js";
import { Events } from "./events.js";
import { type FakeServer, fakeClient, never } from "./fake-server.js";

/** A job as a server grants it. Its fence is its number. */
export const leased = (n: number, more: object = {}) => ({
  jobId: `job_${n}`,
  queue: "q",
  payloadJson: `${n}`,
  attempt: 1,
  maxRetries: 3,
  fence: BigInt(n),
  ...more,
});

/** Answers the first fetch with jobs, later ones never. `ack` answers acknowledgements. */
export function serving(
  jobs: object[],
  ack: (frame: LifecycleStreamRequest) => object = ({ acks }) => ({ outcomes: acks.map(() => AckOutcome.ACKED) }),
): FakeServer {
  let given = false;
  return {
    frame(frame, signal) {
      if (frame.acks.length > 0) return ack(frame);
      if (frame.cancelFetch) return {};
      if (given) return never(signal);
      given = true;
      return { jobs };
    },
  };
}

export function make(server: FakeServer, options: WorkerOptions = {}): { worker: Worker; events: Events } {
  const events = new Events();
  return {
    worker: new Worker(fakeClient(server), { shutdownSignals: false, onEvent: events.onEvent, ...options }),
    events,
  };
}
