import { expect, test } from "vitest";
import { recorder } from "../fakes/without-server.js";
import { connect, defineJob, followUp, outbox, outcome, Worker } from "../index.js";
import { connectWeb } from "../web.js";

/** Options as plain JavaScript may pass them. */
const untyped = (options: unknown) => options as never;
const client = recorder();
const enqueue = (options: object) => client.enqueue("q", 1, untyped(options));

test.each<[string, () => unknown]>([
  ['"apikey" of connect. Did you mean "apiKey"?', () => connect(untyped({ apikey: "k" }))],
  ['"redis" of connect. The options are: url, tls,', () => connect(untyped({ redis: {} }))],
  ["The options of connect must be an object, not a string.", () => connect(untyped("http://corvo"))],
  ['"certs" of tls. Did you mean "cert"?', () => connect(untyped({ tls: { certs: "" } }))],
  ['"cap" of backoff. Did you mean "capMs"?', () => connect(untyped({ backoff: { cap: 1 } }))],
  ['"token" of connectWeb. Did you mean "bearerToken"?', () => connectWeb(untyped({ url: "/", token: "t" }))],
  ['"attempts" of job "q". Did you mean "maxAttempts"?', () => defineJob("q", untyped({ attempts: 1 }))],
  ['"timeZone" of the schedule of job "q"', () => defineJob("q", untyped({ schedule: [{ timeZone: "UTC" }] }))],
  ['"delay" of a job. Did you mean "delayMs"?', () => enqueue({ delay: 5 })],
  ['"timeoutMs" of a job. Did you mean "timeLimitMs"?', () => enqueue({ timeoutMs: 500 })],
  ['"timeoutMs" of connect. Did you mean "requestTimeoutMs"?', () => connect(untyped({ timeoutMs: 500 }))],
  ['"maxCost" of agent. Did you mean "maxCostUsd"?', () => enqueue({ agent: { maxCost: 5 } })],
  ['"opts" of an item', () => client.enqueueMany([untyped({ job: "q", payload: 1, opts: {} })])],
  ['"requestID" of enqueueMany', () => client.enqueueMany([], untyped({ requestID: "r" }))],
  ['"prio" of a job', () => client.enqueueBatch([], followUp(defineJob<number>("q"), 1, untyped({ prio: "high" })))],
  ['"signal" of a job', () => outbox.row("q", 1, untyped({ signal: new AbortController().signal }))],
  ['"tz" of a schedule', () => client.schedules.put("s", "@daily", "q", 1, untyped({ tz: "UTC" }))],
  ['Invalid overlap "alow"', () => client.schedules.put("s", "@daily", "q", 1, untyped({ overlap: "alow" }))],
  ['"concurency" of a worker. Did you mean "concurrency"?', () => new Worker(client, untyped({ concurency: 1 }))],
  ['Invalid order "fifo": use fair or strict.', () => new Worker(client, untyped({ order: "fifo" }))],
  ['Did you mean "handlerTimeoutMs"?', () => new Worker(client).handle("q", () => {}, untyped({ timeoutMs: 1 }))],
  ['handler of queue "q" must be a function', () => new Worker(client).handle("q", undefined as never)],
  ['"wait" of fetch. Did you mean "waitMs"?', () => client.fetch(["q"], untyped({ wait: 0 }))],
  ['"fense" of ack. Did you mean "fence"?', () => client.ack("j", untyped({ fense: 1 }))],
  ['"retryAfter" of fail', () => client.fail("j", "e", untyped({ retryAfter: 1 }))],
  ['"delay" of release', () => client.release("j", untyped({ delay: 1 }))],
  ['"add" of commit', () => client.commit("j", untyped({ add: [] }))],
  ['"workers" of heartbeat', () => client.heartbeat(new Map(), untyped({ workers: {} }))],
  ['"lease" of a job\'s heartbeat', () => client.heartbeat(new Map([["j", untyped({ lease: 1 })]]))],
  ['"lease" of reportUsage', () => client.reportUsage("j", {}, untyped({ lease: 1 }))],
  ['"timeoutMs" of finished', () => client.finished("j", untyped({ timeoutMs: 1 }))],
  ['"queue" of events', () => client.events(untyped({ queue: "q" }))],
  ['"queue" of subscribe', () => client.subscribe(untyped({ queue: "q" })).next()],
  ...(["job", "explain", "retry", "requeue", "cancel", "hold", "approve", "reject", "delete"] as const).map(
    (call): [string, () => unknown] => [`"timeout" of ${call}.`, () => client[call]("j", untyped({ timeout: 1 }))],
  ),
  ['"queuescope" of access.createKey', () => client.access.createKey("k", untyped({ queuescope: "q" }))],
  ['"action" of a permission', () => client.access.setRole("r", [untyped({ resource: "jobs", action: ["read"] })])],
  ['"status" of batches.list', () => client.batches.list(untyped({ status: "open" })).next()],
  ['"daily" of budgets.set', () => client.budgets.set("global", untyped({ daily: 1 }))],
  ['"window" of setThrottle', () => client.setThrottle("q", untyped({ rate: 1, window: 1 }))],
  ["Invalid limit 1001: use a whole number from 1 to 1000.", () => client.events({ limit: 1001 })],
  ['"notes" of a revision', () => client.revise("j", untyped({ notes: "n" }))],
  ['"states" of a job filter', () => client.search.bulk("delete", untyped({ queue: "q", states: ["dead"] }))],
  ['"expected" of bulk', () => client.search.bulk("delete", ["j"], untyped({ expected: 1 }))],
  ['"delayMs" of the outcome "retry"', () => outcome.retry(untyped({ delayMs: 1 }))],
])("a misspelled option is rejected: %s", async (message, use) => {
  await expect(async () => use()).rejects.toThrow(message);
  expect(client.added).toEqual([]);
});

const any = (value: unknown) => value as never;
test.each<[string, () => unknown]>([
  ["Invalid max -1: use a whole number from 0 to 1000000.", () => client.setConcurrency("q", -1)],
  ["Missing max: pass a whole number", () => client.setConcurrency("q", any(undefined))],
  ["Missing max: pass a whole number", () => client.setDepthLimit("q", any(undefined))],
  ["Invalid max of type null", () => client.setDepthLimit("q", any(null))],
  ["Invalid max 1.5", () => client.setConcurrency("q", 1.5)],
  ["Invalid max NaN", () => client.setDepthLimit("q", Number.NaN)],
  ["Invalid attemptMin 2147483648", () => client.search.page({ attemptMin: 2 ** 31 })],
  ["Invalid readRps NaN", () => client.access.setRateLimits("n", { readRps: Number.NaN })],
  ["Invalid dailyUsd NaN", () => client.budgets.set("global", { dailyUsd: Number.NaN })],
  ["Missing queue: pass a string.", () => client.move("j", any(undefined))],
  ["Missing options of setThrottle", () => client.setThrottle("q", any(undefined))],
  ["Missing filter", () => client.search.bulk("delete", any(undefined))],
  ["Invalid createdAfter of type string: use a Date.", () => client.search.page({ createdAfter: any("2026-01-01") })],
  ["Invalid paused of type string", () => client.schedules.put("s", "@daily", "q", 1, { paused: any("false") })],
  ["Invalid enabled of type string", () => client.webhooks.set("https://h.example", { enabled: any("false") })],
  ['Did you mean "dead"?', () => client.webhooks.set("https://h.example", { events: ["daed"] })],
  ["Invalid eventIds: an empty value", () => client.webhooks.redeliver("w", { eventIds: [] })],
  ['Invalid state "failed"', () => client.search.page({ state: [any("failed")] })],
  ["Invalid state of type string: use an array.", () => client.search.page({ state: any("dead") })],
  ['Invalid priority "hgh"', () => client.setPriority("j", any("hgh"))],
  ['Invalid priority "hgh"', () => client.search.bulk("change_priority", ["j"], { priority: any("hgh") })],
])("an invalid argument is rejected before anything is sent: %s", async (message, use) => {
  await expect(async () => use()).rejects.toThrow(message);
});

test("an option that is undefined keeps the definition's default, and a time replaces its delay", async () => {
  const own = recorder();
  const scheduledAt = new Date(5_000);
  await own.enqueue(defineJob<number>("q", { maxAttempts: 1, delayMs: 9 }), 1, { maxAttempts: undefined, scheduledAt });
  expect(own.added[0].options).toEqual({ maxAttempts: 1, scheduledAt });
});
