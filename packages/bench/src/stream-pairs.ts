import { beginMessage, endMessage, putRange, putText, putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  AckBatchItemTag,
  encodeLifecycleStreamRequest,
  FetchBatchJobReader,
  type LifecycleEnqueueItemInit,
  type LifecycleStreamRequestInit,
  LifecycleStreamRequestTag,
  LifecycleStreamResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Measured, Run } from "./loads.js";
import { envelope, type FrameStream, StreamPool } from "./stream-client.js";

/** Producers and workers with a gRPC stream each. */
export interface PairLoad {
  pairs: number;
  streamsPerConnection: number;
  queue: string;
  payload: string;
  /** Jobs in one message. */
  count: number;
}

/** The messages of one API. */
export interface Api {
  producerPath: string;
  workerPath: string;
  begin(producer: FrameStream, worker: FrameStream, load: PairLoad): Promise<Pair>;
}

/** Both return the number of jobs that the server has confirmed. */
interface Pair {
  add(): Promise<number>;
  /** Completes the jobs of its last fetch, and fetches again. */
  work(): Promise<number>;
}

/** The streams stay open between runs, so that a run can be short. */
export interface OpenPairs {
  /** The full cycle. In each round, a producer adds jobs while its worker completes some and fetches those of the round before. */
  run(ms: number): Promise<Measured>;
  close(): void;
}

export async function openPairs(url: string, api: Api, load: PairLoad): Promise<OpenPairs> {
  const [producers, workers] = [api.producerPath, api.workerPath].map(
    (path) => new StreamPool(url, load.streamsPerConnection, { ":path": path, "content-type": "application/grpc" }),
  );
  const begin = () => api.begin(producers.open(), workers.open(), load);
  const pairs = await Promise.all(Array.from({ length: load.pairs }, begin));
  await Promise.all(pairs.map((pair) => pair.add()));
  return {
    async run(ms) {
      const run = new Run({ ms, jobs: Number.POSITIVE_INFINITY });
      await Promise.all(pairs.map((pair) => rounds(pair, run).catch((cause) => run.failed(String(cause)))));
      return run.end();
    },
    close() {
      producers.close();
      workers.close();
    },
  };
}

async function rounds(pair: Pair, run: Run): Promise<void> {
  while (!run.over) {
    const startMs = performance.now();
    const [added, completed] = await Promise.all([pair.add(), pair.work()]);
    run.done(Math.min(added, completed), (performance.now() - startMs) * 1000);
  }
}

const lifecycle = "/corvo.v1.WorkerService/StreamLifecycle";

/** Corvo's frames. `settings`: of each job. */
export function corvoStreams(settings: LifecycleEnqueueItemInit): Api {
  return {
    producerPath: lifecycle,
    workerPath: lifecycle,
    async begin(producer, worker, { queue, payload, count }) {
      const create = frame({ enqueues: new Array(count).fill({ ...settings, queue, payloadJson: payload }) });
      let held: Uint8Array | undefined;
      return {
        add: async () => checked(await producer.exchange(create)).enqueuedJobIdsCount,
        async work() {
          const fetch = { queues: [queue], workerId: "bench-worker", fetchCount: count };
          held = await worker.exchange(frame(fetch, held));
          return checked(held).acked;
        },
      };
    },
  };
}

const w = new Writer(64 * 1024);
const response = new LifecycleStreamResponseReader();
const job = new FetchBatchJobReader();

/** `held`: a response whose jobs the frame completes. */
function frame(fields: LifecycleStreamRequestInit, held: Uint8Array = new Uint8Array(0)): Uint8Array {
  w.pos = 5;
  encodeLifecycleStreamRequest(w, fields);
  const { jobsCount, jobsStart, jobsEnd } = response.read(held);
  for (let i = 0; i < jobsCount; i++) {
    const { jobIdStart, jobIdEnd, fence } = job.read(held, jobsStart[i], jobsEnd[i]);
    const at = beginMessage(w, LifecycleStreamRequestTag.acks);
    putRange(w, AckBatchItemTag.jobId, held, jobIdStart, jobIdEnd);
    putText(w, AckBatchItemTag.resultJson, "{}");
    putUint64(w, AckBatchItemTag.fence, fence);
    endMessage(w, at);
  }
  return envelope(w.copy());
}

function checked(answer: Uint8Array): LifecycleStreamResponseReader {
  const r = response.read(answer);
  if (r.errorEnd > r.errorStart) throw new Error(Buffer.from(answer.subarray(r.errorStart, r.errorEnd)).toString());
  return r;
}
