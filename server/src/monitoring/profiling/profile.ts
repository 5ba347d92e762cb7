// Records CPU and heap profiles of the running server through V8's inspector. Only one profile is recorded at a time,
// for at most a minute.

import { type HeapProfiler, type Profiler, Session } from "node:inspector";
import { getHeapSnapshot } from "node:v8";
import { rejected } from "@corvo/transport";
import { OneAtATime } from "../../util/one-at-a-time.js";
import { type Frame, PprofBuilder } from "./pprof.js";

const gate = new OneAtATime("PROFILE_RUNNING", "a profile");
const secondsMax = 60;

/** Registers a callback that runs when the caller disconnects or loses access. */
type OnDisconnect = (run: () => void) => void;

/** Records a CPU profile, a heap profile or a heap snapshot, as JSON for Chrome's developer tools. */
export async function* captureProfile(kind: string, seconds: number, gone: OnDisconnect): AsyncGenerator<Uint8Array> {
  const wanted = kind === "" ? "cpu" : kind;
  if (wanted !== "cpu" && wanted !== "heap" && wanted !== "snapshot") {
    throw rejected("INVALID_VALUE", `Invalid profile kind "${kind.slice(0, 32)}": use cpu, heap or snapshot.`, {
      field: "kind",
    });
  }
  const durationMs = durationOf(seconds, 5);
  const leave = gate.enter();
  try {
    if (wanted === "snapshot") yield* getHeapSnapshot() as AsyncIterable<Uint8Array>;
    else
      yield Buffer.from(
        JSON.stringify(wanted === "cpu" ? await recordCpu(durationMs, gone) : await recordHeap(durationMs, gone)),
      );
  } finally {
    leave();
  }
}

/** Serves `/debug/pprof/profile`, which shows the main thread's CPU time by function, without idle time. */
export async function* pprofCpu(seconds: number, gone: OnDisconnect): AsyncGenerator<Uint8Array> {
  const durationMs = durationOf(seconds, 30);
  const leave = gate.enter();
  try {
    const profile = await recordCpu(durationMs, gone);
    yield await cpuAsPprof(profile).encode((profile.endTime - profile.startTime) / 1000);
  } finally {
    leave();
  }
}

/**
 * Serves `/debug/pprof/heap`, which shows the memory in use. Only what is allocated during the recording is attributed
 * to functions, because V8 does not know where older objects came from.
 */
export async function* pprofHeap(seconds: number, gone: OnDisconnect): AsyncGenerator<Uint8Array> {
  const durationMs = durationOf(seconds, 2);
  const leave = gate.enter();
  try {
    yield await heapAsPprof(await recordHeap(durationMs, gone), process.memoryUsage()).encode(durationMs);
  } finally {
    leave();
  }
}

function durationOf(seconds: number, secondsDefault: number): number {
  if (!Number.isInteger(seconds) || seconds < 0 || seconds > secondsMax) {
    throw rejected("INVALID_VALUE", `seconds must be a whole number from 1 to ${secondsMax}`, {
      field: "seconds",
    });
  }
  return (seconds || secondsDefault) * 1000;
}

function cpuAsPprof({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile): PprofBuilder {
  const built = new PprofBuilder([
    ["samples", "count"],
    ["cpu", "nanoseconds"],
  ]);
  const parents = new Map<number, Profiler.ProfileNode>();
  for (const node of nodes) for (const child of node.children ?? []) parents.set(child, node);
  const spent = new Map<number, { count: number; us: number }>();
  for (const [i, id] of samples.entries()) {
    const one = spent.get(id) ?? { count: 0, us: 0 };
    one.count++;
    one.us += Math.max(0, timeDeltas[i + 1] ?? 0); // A sample lasts until the next one.
    spent.set(id, one);
  }
  for (const node of nodes) {
    const { count, us } = spent.get(node.id) ?? { count: 0, us: 0 };
    if (count === 0 || node.callFrame.functionName === "(idle)") continue;
    const stack: Frame[] = [];
    for (let at: Profiler.ProfileNode | undefined = node; at !== undefined; at = parents.get(at.id))
      stack.push(at.callFrame);
    built.add(stack.length > 1 ? stack.slice(0, -1) : stack, [count, us * 1000]);
  }
  return built;
}

function heapAsPprof({ head }: HeapProfiler.SamplingHeapProfile, memory: NodeJS.MemoryUsage): PprofBuilder {
  const built = new PprofBuilder([["inuse_space", "bytes"]]);
  let sampled = 0;
  const visit = (node: HeapProfiler.SamplingHeapProfileNode, callers: readonly Frame[]): void => {
    const stack = node === head ? callers : [node.callFrame, ...callers];
    if (node.selfSize > 0 && stack.length > 0) built.add(stack, [node.selfSize]);
    if (stack.length > 0) sampled += node.selfSize;
    for (const child of node.children) visit(child, stack);
  };
  visit(head, []);
  built.add([{ functionName: "(heap: allocated before this profile)" }], [Math.max(0, memory.heapUsed - sampled)]);
  built.add([{ functionName: "(array buffers)" }], [memory.arrayBuffers]);
  built.add([{ functionName: "(native objects)" }], [Math.max(0, memory.external - memory.arrayBuffers)]);
  return built;
}

async function recordCpu(durationMs: number, gone: OnDisconnect): Promise<Profiler.Profile> {
  return await record<Profiler.Profile>(["Profiler.enable", "Profiler.start"], "Profiler.stop", durationMs, gone);
}

async function recordHeap(durationMs: number, gone: OnDisconnect): Promise<HeapProfiler.SamplingHeapProfile> {
  return await record<HeapProfiler.SamplingHeapProfile>(
    ["HeapProfiler.startSampling"],
    "HeapProfiler.stopSampling",
    durationMs,
    gone,
  );
}

async function record<T>(start: readonly string[], stop: string, durationMs: number, gone: OnDisconnect): Promise<T> {
  const session = new Session();
  session.connect();
  const post = (method: string): Promise<{ profile: T }> =>
    new Promise((resolve, reject) =>
      session.post(method, (error, result) => (error ? reject(error) : resolve(result as { profile: T }))),
    );
  try {
    for (const method of start) await post(method);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, durationMs);
      gone(() => {
        clearTimeout(timer);
        resolve();
      });
    });
    return (await post(stop)).profile;
  } finally {
    session.disconnect();
  }
}
