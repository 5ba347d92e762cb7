// The API calls that change queues.
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import { periodText, sizeText } from "@corvo/sdk/where";
import { type Call, call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { finishedStates, type RetentionChange } from "../../words/retention.js";

const { method } = QueueService;

/** Returns the call that pauses a queue. */
export const pause = (name: string, note = "") =>
  call(method.pauseQueue, { name, note }, corvo("queue", "pause", name, ...flag("note", note)));
/** `pauseId` names the pause that the user saw. The server leaves a newer one alone. */
export const resume = (name: string, pauseId: string) =>
  call(method.resumeQueue, { name, pauseId }, corvo("queue", "resume", name));
export const pausePattern = (pattern: string) =>
  call(method.pauseQueues, { pattern }, corvo("queue", "pause", ...flag("pattern", pattern)));
export const resumePattern = (pattern: string, pauseId: string) =>
  call(method.resumeQueues, { pattern, pauseId }, corvo("queue", "resume", ...flag("pattern", pattern)));
export const drain = (name: string) =>
  call(method.drainQueue, { name }, corvo("queue", "drain", name, ...flag("no-wait", true)));
/** `token` comes from a dry run, and limits the call to the jobs that it has counted. */
export const clear = (name: string, includeWorkflows = false, keepDelayed = false, token = "") =>
  call(
    method.clearQueue,
    { name, includeWorkflows, keepDelayed, token },
    corvo(
      "queue",
      "clear",
      name,
      ...flag("include-workflows", includeWorkflows),
      ...flag("keep-delayed", keepDelayed),
      ...flag("y", true),
    ),
  );
export const destroy = (name: string, token = "") =>
  call(method.destroyQueue, { name, token }, corvo("queue", "delete", name, ...flag("confirm", true)));

/** Returns the call that sets a queue's concurrency limit. A limit of 0 removes it. */
export const setConcurrency = (name: string, max: number) =>
  call(method.setConcurrency, { name, max }, corvo("queue", "set-concurrency", name, max || "none"));
export const setDepth = (name: string, max: number) =>
  call(method.setDepthLimit, { name, max }, corvo("queue", "set-depth", name, max || "none"));
export const setThrottle = (name: string, rate: number, windowMs: number) =>
  rate === 0
    ? call(method.removeThrottle, { name }, corvo("queue", "set-throttle", name, "none"))
    : call(method.setThrottle, { name, rate, windowMs }, corvo("queue", "set-throttle", name, rate, `${windowMs}ms`));

const scheduling = SchedulingService.method;

export const setGroupDepth = (name: string, max: number): Call =>
  call(scheduling.setGroupDepthLimit, { name, max }, corvo("group", "set-depth", name, max || "none"));
export const setAgeing = (name: string, seconds: number): Call =>
  call(
    scheduling.setAgeing,
    { name, ageingMs: BigInt(Math.round(seconds * 1000) || 0) },
    corvo("queue", "set-ageing", name, seconds ? `${seconds}s` : "none"),
  );
export const setWeight = (name: string, group: string, weight: number): Call =>
  call(scheduling.setGroupWeight, { name, group, weight }, corvo("group", "set-weight", name, group, weight));

const storage = StorageService.method;

export function setRetention(name: string, change: RetentionChange): Call {
  const { maxBytes } = change;
  const flags = [
    ...finishedStates.flatMap(({ state, field }) =>
      change[field] === undefined ? [] : flag(state, periodText(Number(change[field]))),
    ),
    ...(maxBytes === undefined ? [] : flag("max-size", maxBytes === 0n ? "none" : sizeText(Number(maxBytes)))),
  ];
  return call(storage.setRetention, { name, ...change }, corvo("retention", "set", name, ...flags));
}
export const removeRetention = (name: string): Call =>
  call(storage.removeRetention, { name }, corvo("retention", "reset", name));
export const setTextIndex = (name: string, enabled: boolean): Call =>
  call(storage.setTextIndex, { name, enabled }, corvo("queue", "set-text-index", name, enabled ? "on" : "off"));
