import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type ConnectRouter, createRouterTransport, type ServiceImpl } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  type LifecycleStreamRequest,
  type LifecycleStreamResponseSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { onTestFinished } from "vitest";
import { CorvoClient } from "../client/client.js";
import type { RetryOptions } from "../client/client-options.js";
import { Enqueuer } from "../client/enqueuer.js";
import type { RetryPolicy } from "../core/retry.js";
import { type FrameRoutes, frameMethod } from "../transport/frames.js";

export type Answer = MessageInitShape<typeof LifecycleStreamResponseSchema>;

/** A server whose every response the test decides. It has no streams, so frames reach it as unary calls. */
export interface FakeServer {
  frame: (frame: LifecycleStreamRequest, signal: AbortSignal) => Promise<Answer> | Answer;
  worker?: Partial<ServiceImpl<typeof WorkerService>>;
  steps?: Partial<ServiceImpl<typeof StepService>>;
}

function routesOf(server: FakeServer): (router: ConnectRouter) => void {
  return ({ rpc, service }) => {
    service(StepService, server.steps ?? {});
    rpc(frameMethod, (frame, { signal }) => server.frame(frame, signal));
    const worker = { getServerInfo: () => ({ features: ["flow"] }), ...server.worker };
    for (const [name, method] of Object.entries(worker))
      rpc(WorkerService.method[name as "ack"], method as () => object);
  };
}

/** Returns a client whose server is in memory. */
export function fakeClient(
  server: FakeServer,
  options: RetryOptions = {},
  sendOnStream?: FrameRoutes["sendOnStream"],
): CorvoClient {
  const transport = createRouterTransport(routesOf(server));
  const routes = { transport, sendOnStream };
  const node = { routes, openEnqueuer: (policy: RetryPolicy) => new Enqueuer(routes, policy), warn() {} };
  const internal = { node }; // The declarations of the SDK leave this option out.
  return new CorvoClient({ transport, ...internal, backoff: { baseMs: 1, capMs: 5 }, ...options });
}

/** Serves it over HTTP/2 until the test has finished. Returns the port. */
export async function listen(fake: FakeServer): Promise<number> {
  const server = createServer(connectNodeAdapter({ routes: routesOf(fake) }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Waits until the call is over, like a fetch for which no job comes. */
export function never(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener("abort", () => reject(signal.reason));
  });
}
