import {
  type CallOptions,
  type Client,
  Code,
  ConnectError,
  createClient,
  createRouterTransport,
} from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { FrameStream } from "./frames.js";
import { never } from "./testing/fake-server.js";

test.each([
  { answers: 0, byCalls: true },
  { answers: 1, byCalls: false },
])("streams that are cut after $answers answers are replaced by calls: $byCalls", async ({ answers, byCalls }) => {
  let left = answers;
  let calls = 0;
  const transport = createRouterTransport(({ service }) =>
    service(WorkerService, {
      async *streamLifecycle() {
        if (left-- > 0) yield {};
        throw new ConnectError("cut", Code.Unavailable);
      },
      fetchBatch() {
        calls++;
        return {};
      },
    }),
  );
  const stream = new FrameStream(createClient(WorkerService, transport));
  for (let i = 0; i < 6; i++) await stream.exchange({ queues: ["q"], fetchCount: 1, retryId: "r" }).catch(() => {});
  stream.end();
  expect(calls > 0).toBe(byCalls);
});

test.each([
  { what: "without headers, beside a server that answers", headers: false, answers: true, byCalls: true },
  { what: "without headers, beside a server that is away", headers: false, answers: false, byCalls: false },
  { what: "with headers, whose fetch waits for a job", headers: true, answers: true, byCalls: false },
])("a silent stream $what is replaced by calls: $byCalls", async ({ headers, answers, byCalls }) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const fetchBatch = vi.fn(async () => ({ jobs: [] }));
  const rpc = {
    async *streamLifecycle(_: unknown, { signal, onHeader }: CallOptions) {
      if (headers) onHeader?.(new Headers());
      yield await never(signal!);
    },
    getServerInfo: () => (answers ? Promise.resolve({}) : Promise.reject(new Error("away"))),
    fetchBatch,
  };
  const stream = new FrameStream(rpc as unknown as Client<typeof WorkerService>);
  stream.exchange({ queues: ["q"], fetchCount: 1, waitMs: 20_000, retryId: "r" }).catch(() => {});
  await vi.advanceTimersByTimeAsync(5_000);
  expect(fetchBatch).toHaveBeenCalledTimes(byCalls ? 1 : 0);
  stream.end();
});
