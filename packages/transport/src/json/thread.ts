// Runs the ordinary converters on long messages in a thread, so that they cannot delay elections and other requests.
// The process has one such thread, which starts with the first long message. `../thread-main.ts` is its other end.

import { isSea } from "node:sea";
import { Worker } from "node:worker_threads";
import type { DescMethod } from "@bufbuild/protobuf";
import { FairQueue } from "@corvo/protocol";
import { type Call, canceled, methodPath, RpcError } from "../calls/handler.js";
import { clientNameOf } from "../limits/shared-turns.js";

/** The thread's code is one bundled file (see server/build.mjs), even if a test runs this module from its source. */
const threadUrl = new URL("../../dist/thread.mjs", import.meta.url);

/** The thread is given this much work ahead, so that it need not wait for a busy main thread. The rest takes turns. */
const sentBytesMax = 2 * 1024 * 1024;

export type Caller = Pick<Call, "aborted" | "principal">;

/** A function that the thread offers. Its settings and its result must be plain data. */
export interface Task<Settings, Result extends TaskResult> {
  readonly name: string;
  run(method: DescMethod, bytes: Uint8Array, settings: Settings): Result;
}

export interface TaskResult {
  /** These bytes are handed over without a copy. */
  bytes?: Uint8Array;
}

export interface ThreadRequest {
  task: string;
  path: string;
  bytes: Uint8Array<ArrayBuffer>;
  settings: unknown;
}

export type ThreadResponse =
  { result: TaskResult } | { rejection: ConstructorParameters<typeof RpcError> } | { bug: unknown };

interface Job {
  request: Omit<ThreadRequest, "bytes">;
  bytes: Uint8Array;
  caller: Caller;
  resolve(result: TaskResult): void;
  reject(cause: unknown): void;
}

let worker: Worker | undefined;
const waiting = new FairQueue<Job>();
/** The jobs that the thread has been given. It responds in the same order. */
const sent: Job[] = [];
let sentBytes = 0;

/**
 * Runs a task in the thread. `bytes` must not change until the promise settles. It rejects with what the task has
 * thrown, if the thread crashes, or if the caller disconnects.
 */
export function inThread<Settings, Result extends TaskResult>(
  task: Task<Settings, Result>,
  caller: Caller,
  ...[method, bytes, settings]: Parameters<Task<Settings, Result>["run"]>
): Promise<Result> {
  return new Promise<TaskResult>((resolve, reject) => {
    const request = { task: task.name, path: methodPath(method), settings };
    waiting.add(clientNameOf(caller.principal), { request, bytes, caller, resolve, reject });
    sendWaiting();
  }) as Promise<Result>;
}

function sendWaiting(): void {
  while (sentBytes < sentBytesMax && !waiting.isEmpty) {
    const job = waiting.take()!;
    try {
      send(job);
    } catch (cause) {
      job.reject(cause);
    }
  }
  // An idle thread must not keep the process alive.
  if (sent.length === 0) worker?.unref();
  else worker?.ref();
}

function send(job: Job): void {
  if (job.caller.aborted) throw canceled();
  const bytes = new Uint8Array(job.bytes);
  (worker ??= start()).postMessage({ ...job.request, bytes } satisfies ThreadRequest, [bytes.buffer]);
  sent.push(job);
  sentBytes += job.bytes.length;
}

function receive(response: ThreadResponse): void {
  const job = sent.shift()!;
  sentBytes -= job.bytes.length;
  if ("bug" in response) job.reject(response.bug);
  else if ("rejection" in response) job.reject(new RpcError(...response.rejection));
  else if (job.caller.aborted) job.reject(canceled());
  else job.resolve(withBuffer(response.result));
  sendWaiting();
}

/** A Buffer arrives as a plain array, and the readers of requests are faster if they see only one of the two. */
function withBuffer(result: TaskResult): TaskResult {
  const { bytes } = result;
  return bytes ? { ...result, bytes: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length) } : result;
}

function start(): Worker {
  const thread = new Worker(threadUrl, {
    // The bundle needs none of the process's options. Node reads NODE_OPTIONS again for such a thread, even in the
    // single executable, which otherwise ignores it.
    execArgv: [],
    env: isSea() ? { ...process.env, NODE_OPTIONS: "" } : process.env,
    // The thread's objects are short-lived, and V8 would otherwise keep up to 48 MiB for them.
    resourceLimits: { maxYoungGenerationSizeMb: 6 },
  });
  let cause: unknown;
  thread.on("message", receive);
  thread.on("error", (error) => (cause = error));
  // A crash fails the jobs that the thread had. Those that still wait get a new thread.
  return thread.on("exit", () => {
    for (const job of sent.splice(0)) job.reject(new Error("the thread for long messages has ended", { cause }));
    sentBytes = 0;
    worker = undefined;
    sendWaiting();
  });
}
