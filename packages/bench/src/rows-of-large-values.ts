// The rows of the benchmark table that measure how much large payloads delay the small jobs of other clients.
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { randomPayload } from "./payloads.js";
import { Probe } from "./probe.js";
import type { ServerProcess } from "./server-process.js";
import { type Result, type RowPlan, round, type TestBed, wait } from "./test-bed.js";
import { requestHead, UnaryConnection } from "./unary-client.js";

const largeBytes = 3_000_000;
const largeEveryMs = 200;
const smallEveryMs = 10;
/** The producers of small jobs take turns. With this many of them and of workers, one is always free. */
const clients = 8;

/** How a large job is sent. The request is encoded once, so that the client's work delays nothing. */
interface LargeRequest {
  path: string;
  contentType: string;
  body: Uint8Array;
}

const protocols: Record<string, (payloadJson: string) => LargeRequest> = {
  RPC(payloadJson) {
    const w = new Writer();
    encodeEnqueueRequest(w, { queue: "bench.large", payloadJson });
    return { path: "/corvo.v1.WorkerService/Enqueue", contentType: "application/proto", body: w.view() };
  },
  REST: (payloadJson) => ({
    path: "/api/v1/enqueue",
    contentType: "application/json",
    body: Buffer.from(`{"queue":"bench.large","payload":${payloadJson}}`),
  }),
};

export function largeValueRows(bed: TestBed): RowPlan<string>[] {
  return Object.entries(protocols).map(([protocol, requestOf]) => ({
    name: `added p99 of small jobs beside five of 3 MB a second, ${protocol}`,
    unit: "ms",
    more: false,
    must: 50,
    run: (home) => bed.served(home, [], (server) => addedDelay(server, requestOf(randomPayload(largeBytes)), bed.ms)),
  }));
}

async function addedDelay(server: ServerProcess, request: LargeRequest, ms: number): Promise<Result> {
  await Promise.all([smallJobs(server.url, "warm", 2000), largeJobs(server.url, request, 2000)]);
  const startCpuMs = server.cpuMs("main");
  const { sent } = await largeJobs(server.url, request, ms);
  const cpuMs = (server.cpuMs("main") - startCpuMs) / sent;
  const aloneMs = await smallJobs(server.url, "alone", ms);
  const [besideMs, large] = await Promise.all([
    smallJobs(server.url, "beside", ms),
    largeJobs(server.url, request, ms),
  ]);
  return {
    value: round(besideMs - aloneMs),
    errors: large.errors,
    note: `${round(aloneMs)} ms without them; each takes ${round(cpuMs)} ms of the main thread`,
  };
}

/** Calls `send` at fixed times, and passes the time at which each call was due. A slow call makes the next ones late. */
async function paced(everyMs: number, ms: number, send: (dueMs: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  const count = Math.ceil(ms / everyMs);
  for (let i = 0; i < count; i++) {
    const dueMs = startMs + i * everyMs;
    if (dueMs > performance.now()) await wait(dueMs - performance.now());
    await send(dueMs);
  }
  return count;
}

async function largeJobs(url: string, { path, contentType, body }: LargeRequest, ms: number) {
  const { hostname, port, host } = new URL(url);
  const connection = new UnaryConnection(hostname, Number(port));
  const head = requestHead(host, path, contentType, {});
  let errors = 0;
  const sent = await paced(largeEveryMs, ms, async () => {
    if ((await connection.request(head, body)).status >= 300) errors++;
  }).finally(() => connection.close());
  return { sent, errors };
}

/** Returns the 99th percentile of the time from when a small job was due to be enqueued until a worker has it. */
async function smallJobs(url: string, queue: string, ms: number): Promise<number> {
  const everyMs = clients * smallEveryMs;
  const count = clients * Math.ceil(ms / everyMs);
  const delays: number[] = [];
  const finished = Promise.withResolvers<void>();
  const probes = Array.from({ length: 2 * clients }, () => new Probe(url));
  const produce = async (probe: Probe, turn: number): Promise<void> => {
    await wait(turn * smallEveryMs);
    await paced(everyMs, ms, (dueMs) => post(probe, "enqueue", { queue, payload: { dueMs } }));
  };
  const work = async (probe: Probe): Promise<void> => {
    for (;;) {
      const fetched = await post(probe, "fetch", { queues: [queue], worker_id: "bench" });
      if (fetched === "") continue;
      const { job_id, fence, payload } = JSON.parse(fetched);
      if (delays.push(performance.now() - payload.dueMs) === count) finished.resolve();
      await post(probe, `ack/${job_id}`, { fence });
    }
  };
  try {
    const producing = probes.slice(0, clients).map(produce);
    await Promise.race([Promise.all([...producing, finished.promise]), ...probes.slice(clients).map(work)]);
  } finally {
    for (const probe of probes) probe.close();
  }
  return delays.sort((a, b) => a - b)[Math.ceil(0.99 * count) - 1];
}

async function post(probe: Probe, path: string, body: object): Promise<string> {
  const { status, text } = await probe.ask({ verb: "POST", path: `/api/v1/${path}`, body });
  if (status >= 300) throw new Error(`POST ${path} has failed with status ${status}: ${text}`);
  return text;
}
