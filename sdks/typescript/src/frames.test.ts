import { Code, ConnectError, createClient, createRouterTransport } from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { FrameStream } from "./frames.js";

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
