import { setImmediate as nextTurn } from "node:timers/promises";
import { create, type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import {
  EnqueueRequestSchema,
  EnqueueResponseSchema,
  LifecycleStreamRequestSchema,
  LifecycleStreamResponseSchema,
  SubscribeEventSchema,
  SubscribeRequestSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { ManualClock } from "@corvo/protocol";
import { Listener, type ListenerOptions, type Route, RpcError } from "../src/index.js";

/**
 * Small handlers for the messages of WorkerService. Enqueue returns the name of the queue as the job ID; the payload
 * can request other behaviour: `refuse`, `crash`, `wait` (until the call is aborted), `hold` (until `released` resolves).
 * StreamLifecycle answers each frame with its request ID.
 * Subscribe sends `last_event_id` events.
 */
export function routes(hot: boolean, started: (name: string) => void = () => {}, released?: Promise<void>): Route[] {
  return [
    {
      method: WorkerService.method.enqueue,
      hot,
      handler: {
        kind: "unary",
        async handle(call, bytes) {
          started("enqueue");
          const request = read(EnqueueRequestSchema, bytes);
          if (request.payloadJson === "refuse")
            throw new RpcError("failed_precondition", "STALE_FENCE", "that fence is stale: 50 %", {
              field: "fence",
              retryAfterMs: 7,
            });
          if (["crash", '"crash"'].includes(request.payloadJson)) throw new Error("secret of the house");
          if (request.payloadJson === "wait") await new Promise<void>((resolve) => call.onAbort(resolve));
          if (request.payloadJson === "hold") await released;
          if (request.payloadJson.startsWith("sleep "))
            await new Promise((resolve) => setTimeout(resolve, Number(request.payloadJson.slice(6))));
          if (request.queue === "principal")
            return toBinary(EnqueueResponseSchema, create(EnqueueResponseSchema, { jobId: String(call.principal) }));
          call.addHeader("x-seen", String(request.payloadJson.length));
          call.addTrailer("x-after", "done");
          return toBinary(
            EnqueueResponseSchema,
            create(EnqueueResponseSchema, { jobId: request.queue, status: "pending" }),
          );
        },
      },
    },
    {
      method: WorkerService.method.streamLifecycle,
      hot,
      singleExchange: true,
      handler: {
        kind: "bidi",
        open(_call, out) {
          started("stream");
          return {
            async message(bytes) {
              const request = read(LifecycleStreamRequestSchema, bytes);
              if (request.workerId === "refuse")
                throw new RpcError("resource_exhausted", "STREAMS", "too many open lifecycle streams");
              if (request.workerId === "end") {
                out.end();
                return;
              }
              await out.send(
                toBinary(
                  LifecycleStreamResponseSchema,
                  create(LifecycleStreamResponseSchema, {
                    requestId: request.requestId,
                    error: "x".repeat(request.fetchCount),
                  }),
                ),
              );
            },
            end() {},
          };
        },
      },
    },
    {
      method: WorkerService.method.subscribe,
      hot,
      handler: {
        kind: "server_stream",
        async handle(call, bytes, out) {
          started("subscribe");
          const request = read(SubscribeRequestSchema, bytes);
          for (let seq = 1n; seq <= request.lastEventId && !call.aborted; seq++) {
            await out.send(
              toBinary(SubscribeEventSchema, create(SubscribeEventSchema, { seq, dataJson: request.types[0] ?? "" })),
            );
          }
          if (request.queues[0] === "stay") await new Promise<void>((resolve) => call.onAbort(resolve));
        },
      },
    },
    {
      method: WorkerService.method.getServerInfo,
      hot,
      handler: { kind: "unary", handle: () => new Uint8Array(0) },
    },
  ];
}

/** Handlers must reject invalid messages as an error of the caller. */
function read<Desc extends DescMessage>(schema: Desc, bytes: Uint8Array): MessageShape<Desc> {
  try {
    return fromBinary(schema, bytes);
  } catch {
    throw new RpcError("invalid_argument", "INVALID_MESSAGE", "malformed protobuf");
  }
}

export interface Served {
  listener: Listener;
  port: number;
  url: string;
  errors: unknown[];
  abuse: string[];
  started: string[];
  /** The listener's clock, which stands still until the test moves it. */
  clock: ManualClock;
  /** Lets the calls with the payload `hold` finish. */
  release(): void;
  /** Moves the clock in small steps, and lets both sides handle their I/O after each step. */
  pass(ms: number): Promise<void>;
  /** Moves the clock like `pass` until the promise settles or the condition holds. Returns how far it has moved. */
  passUntil(event: Promise<unknown> | (() => boolean)): Promise<number>;
}

const stepMs = 250;
const weekMs = 7 * 24 * 3600 * 1000;

/** With these limits, moving the clock runs the listener's checks of memory, but nothing times out. */
export const noTimeouts = {
  headersTimeoutMs: weekMs,
  requestTimeoutMs: weekMs,
  readerTimeoutMs: weekMs,
  idleTimeoutMs: weekMs,
  keepaliveMs: weekMs,
  keepaliveTimeoutMs: weekMs,
};

export async function serve(
  options: Partial<ListenerOptions> & { hot?: boolean; clock?: ManualClock } = {},
): Promise<Served> {
  const errors: unknown[] = [];
  const abuse: string[] = [];
  const started: string[] = [];
  const { clock = new ManualClock() } = options;
  let release = (): void => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  const listener = new Listener({
    routes: routes(options.hot ?? true, (name) => started.push(name), released),
    http: (_request, response) => {
      response.statusCode = 404;
      response.end("404 page not found");
    },
    onError: (cause) => errors.push(cause),
    observe: { abuse: (why) => abuse.push(why) },
    // With compression, connect-node also serves the unary calls in binary protobuf.
    compression: options.hot === false,
    ...options,
    clock,
  });
  const { port } = await listener.listen(0);
  const passUntil: Served["passUntil"] = async (event) => {
    let isSettled = false;
    const settled = typeof event === "function" ? undefined : event.finally(() => (isSettled = true));
    settled?.catch(() => {}); // It is awaited below.
    const isOver = typeof event === "function" ? event : () => isSettled;
    const startMs = clock.monotonicMs();
    for (;;) {
      for (let turn = 0; turn < 4; turn++) await nextTurn();
      if (isOver()) break;
      clock.advance(stepMs);
    }
    await settled;
    return clock.monotonicMs() - startMs;
  };
  const pass = async (ms: number): Promise<void> => {
    const endMs = clock.monotonicMs() + ms;
    await passUntil(() => clock.monotonicMs() >= endMs);
  };
  return { listener, port, url: `http://127.0.0.1:${port}`, errors, abuse, started, clock, release, pass, passUntil };
}

export const enqueueBytes = (queue: string, payloadJson = ""): Uint8Array =>
  toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, { queue, payloadJson }));
export const frameBytes = (requestId: bigint, fetchCount = 0, workerId = ""): Uint8Array =>
  toBinary(LifecycleStreamRequestSchema, create(LifecycleStreamRequestSchema, { requestId, fetchCount, workerId }));
