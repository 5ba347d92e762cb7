import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import { type Clients, clients, serve, type TestServer } from "./harness.js";

let server: TestServer;
let rpc: Clients;
beforeAll(async () => {
  server = await serve({ "read-view": "false" });
  ({ rpc } = server);
});

/** Reads `count` events, then disconnects. */
async function read(
  count: number,
  wish: Parameters<Clients["worker"]["subscribe"]>[0],
  client = rpc,
): Promise<SubscribeEvent[]> {
  const abort = new AbortController();
  const events: SubscribeEvent[] = [];
  try {
    for await (const event of client.worker.subscribe(wish, { signal: abort.signal }))
      if (events.push(event) === count) break;
  } finally {
    abort.abort();
  }
  return events;
}

async function lifeOf(queue: string): Promise<string> {
  const { jobId } = await rpc.worker.enqueue({ queue, maxRetries: 5 });
  await rpc.worker.fetch({ queues: [queue], workerId: "w" });
  await rpc.worker.heartbeat({ jobs: { [jobId]: { progressJson: '{"half":true}' } } });
  await rpc.worker.fail({ jobId, error: "e" });
  await rpc.job.holdJob({ jobId });
  await rpc.job.approveJob({ jobId }); // waits for its retry again
  await rpc.job.retryJob({ jobId });
  await rpc.worker.fetch({ queues: [queue], workerId: "w" });
  await rpc.worker.ack({ jobId });
  return jobId;
}
const life = [
  "enqueued",
  "started",
  "progress",
  "failed",
  "retrying",
  "held",
  "approved",
  "retried",
  "started",
  "completed",
];
const ofJobs = [...new Set(life)];

describe("Subscribe", () => {
  it("refuses a filter that would take much memory", async () => {
    await expect(read(1, { jobIds: Array<string>(5000).fill("job_1") })).rejects.toThrow(
      "larger than the limit of 32768 bytes",
    );
  });
  it.each(["connect", "connect json http/1.1", "grpc", "grpc-web"] as const)(
    "tells a job's whole life in order over %s",
    async (protocol) => {
      const queue = `life-${protocol}`;
      const jobId = await lifeOf(queue);
      const events = await read(life.length, { queues: [queue], types: ofJobs }, clients(server.url, protocol));
      expect(events.map((event) => event.type)).toEqual(life);
      for (const event of events) expect(event).toMatchObject({ jobId, queue });
      expect(events[2].dataJson).toBe('{"half":true}');
      for (let i = 1; i < events.length; i++)
        expect(events[i].seq > events[i - 1].seq && events[i].atNs >= events[i - 1].atNs).toBe(true);
      expect(Number(events[0].atNs / 1_000_000n)).toBe(server.clock.nowMs());
    },
  );

  it("goes on behind a position, and filters by job and type", async () => {
    const jobId = await lifeOf("filter");
    const all = await read(life.length, { jobIds: [jobId] });
    expect((await read(2, { jobIds: [jobId], types: ["started"] })).map((e) => e.seq)).toEqual([
      all[1].seq,
      all[8].seq,
    ]);
    expect((await read(4, { queues: ["filter"], lastEventId: all[5].seq })).map((e) => e.type)).toEqual(life.slice(6));
  });

  it("a waiting subscriber hears of each event without any time passing", async () => {
    const abort = new AbortController();
    const wish = { queues: ["live"], types: ["enqueued"] };
    const events = rpc.worker.subscribe(wish, { signal: abort.signal })[Symbol.asyncIterator]();
    for (let i = 0; i < 3; i++) {
      const next = events.next();
      const { jobId } = await rpc.worker.enqueue({ queue: "live" });
      expect((await next).value.jobId).toBe(jobId);
    }
    abort.abort();
    await expect(events.next()).rejects.toThrow("aborted");
  });
});
