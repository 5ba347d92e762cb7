import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type LifecycleStreamRequest,
  LifecycleStreamRequestSchema,
  type LifecycleStreamResponse,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { afterEach, expect, it, vi } from "vitest";
import { resolveServerOptions } from "../src/index.js";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const trace = "4bf92f3577b34da6a3ce929d0e0e4736";
const given = `00-${trace}-00f067aa0ba902b7-01`;

it("the trace context of whoever adds a job is handed to whoever gets it", async () => {
  const server = await serve(withoutSearch);
  const { rest, rpc } = server;
  await rest.post("enqueue", { queue: "a" }, { traceparent: given });
  expect((await rest.take("a")).traceparent).toBe(given);
  await rpc.worker.enqueue({ queue: "b", payloadJson: "{}", traceparent: given, requestId: "r1" });
  // The same request in another trace is the same request.
  await rpc.worker.enqueue(
    { queue: "b", payloadJson: "{}", traceparent: given, requestId: "r1" },
    { headers: { traceparent: given.replace("4bf9", "5bf9") } },
  );
  expect((await rpc.worker.fetch({ queues: ["b"], workerId: "w" })).traceparent).toBe(given);
  await rpc.worker.enqueueBatch(
    { jobs: [{ queue: "c" }, { queue: "c", traceparent: given.replace("-01", "-00") }] },
    { headers: { traceparent: given } },
  );
  expect(
    (await rpc.worker.fetchBatch({ queues: ["c"], workerId: "w", count: 2 })).jobs.map((job) => job.traceparent),
  ).toEqual([given, given.replace("-01", "-00")]);
  const stream = talk(rpc, { traceparent: given });
  await stream.say({
    enqueues: [
      { queue: "e", payloadJson: "{}" },
      { queue: "e", payloadJson: "{}", traceparent: given.replace("-01", "-00") },
    ],
  });
  const { jobs } = await stream.say({ queues: ["e"], workerId: "w", fetchCount: 2 });
  expect(jobs.map((job) => job.traceparent)).toEqual([given, given.replace("-01", "-00")]);
  await stream.end();
  // An invalid trace context is not propagated, and does not fail the request.
  for (const bad of ["", "x", `00-${"0".repeat(32)}-00f067aa0ba902b7-01`, `${given}-more`]) {
    await rest.post("enqueue", { queue: "d" }, { traceparent: bad });
    expect((await rest.take("d")).traceparent).toBeUndefined();
  }
  await server.stop();
});

interface Collected {
  name: string;
  traceId: string;
  spanId: string;
  parentSpanId?: string;
  links?: object[];
  attributes: { key: string; value: { stringValue?: string } }[];
}

/** A collector, and a server that exports to it. `end` stops both and returns the spans. */
async function traced(flags: Record<string, string> = {}) {
  const bodies: string[] = [];
  const collector = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on("data", (part: Buffer) => parts.push(part));
    request.on("end", () => {
      bodies.push(`${request.url} ${Buffer.concat(parts).toString()}`);
      response.end("{}");
    });
  });
  await new Promise<void>((resolve) => collector.listen(0, "127.0.0.1", resolve));
  const server = await serve(
    {
      ...withoutSearch,
      ...flags,
      "otel-endpoint": `127.0.0.1:${(collector.address() as AddressInfo).port}`,
    },
    undefined,
    { env: { OTEL_EXPORTER_OTLP_PROTOCOL: "http/json" } },
  );
  const end = async (): Promise<{ text: string; spans: Collected[] }> => {
    await server.stop();
    collector.close();
    const spans = bodies
      .flatMap((body) => JSON.parse(body.slice(body.indexOf(" "))).resourceSpans)
      .flatMap((one) => one.scopeSpans.flatMap((scope: { spans: Collected[] }) => scope.spans));
    return { text: bodies.join("\n"), spans };
  };
  return { server, end };
}

/** Spans of single jobs by name, with their attributes. */
function ofJobs(spans: readonly Collected[], method: string) {
  const found: Record<string, Record<string, unknown>[]> = {};
  for (const span of spans) {
    const [first, what] = span.name.split(" ");
    if (first !== method) continue;
    const said = Object.fromEntries(
      span.attributes.map(({ key, value }) => [key.replace("corvo.", ""), value.stringValue]),
    );
    found[what] ??= [];
    found[what].push({
      ...said,
      trace: span.traceId,
      parent: span.parentSpanId,
      id: span.spanId,
      links: span.links?.length ?? 0,
    });
  }
  return found;
}

/** A stream in which each frame follows the response to the previous one. */
function talk(rpc: TestServer["rpc"], headers: Record<string, string>) {
  const queue: LifecycleStreamRequest[] = [];
  let wake: () => void = () => {};
  let over = false;
  async function* frames() {
    for (;;) {
      const next = queue.shift();
      if (next) yield next;
      else if (over) return;
      else await new Promise<void>((resolve) => (wake = resolve));
    }
  }
  const answers = rpc.worker.streamLifecycle(frames(), { headers })[Symbol.asyncIterator]();
  return {
    async say(frame: MessageInitShape<typeof LifecycleStreamRequestSchema>): Promise<LifecycleStreamResponse> {
      queue.push(create(LifecycleStreamRequestSchema, frame));
      wake();
      return (await answers.next()).value;
    },
    end(): Promise<unknown> {
      over = true;
      wake();
      return answers.next();
    },
  };
}

afterEach(() => vi.unstubAllEnvs());

it.each(["off", "on"])("a request's tracestate reaches the worker while tracing is %s", async (mode) => {
  const { rest, rpc } = mode === "on" ? (await traced()).server : await serve(withoutSearch);
  const statesIn = async (queue: string): Promise<string[]> =>
    (await rpc.worker.fetchBatch({ queues: [queue], workerId: "w", count: 9 })).jobs.map((job) => job.tracestate);
  const tracestate = `vendor=${"a".repeat(200)}`;
  const headers = { traceparent: given, tracestate };

  await rest.post("enqueue", { queue: "a", request_id: "r" }, headers);
  expect((await rest.take("a")).tracestate).toBe(tracestate);
  await rest.post("enqueue", { queue: "a", tracestate: "own=1" }, headers);
  await rest.post("enqueue", { queue: "a" }, { tracestate });
  await rest.post("enqueue", { queue: "a" }, { ...headers, tracestate: "a".repeat(1025) });
  expect(await statesIn("a")).toEqual(["own=1", "", ""]);

  const jobs = [{ queue: "b" }, { queue: "b", traceparent: given }, { queue: "b" }];
  await rpc.worker.enqueueBatch({ jobs }, { headers });
  const stream = talk(rpc, headers);
  await stream.say({ enqueues: [{ queue: "b", payloadJson: "{}" }] });
  await stream.end();
  expect(await statesIn("b")).toEqual([tracestate, "", tracestate, tracestate]);

  // A retry has another state, and must still be recognized.
  for (const state of ["try=1", "try=2"]) {
    const job = { queue: "c", traceparent: given, codeqTraceState: state };
    await rpc.worker.enqueue({ ...job, requestId: "single" });
    await rpc.worker.enqueueBatch({ jobs: [job], requestId: "list" });
    const item = { queue: "c", requestId: "item" };
    await rpc.worker.enqueueBatch({ jobs: [item] }, { headers: { ...headers, tracestate: state } });
  }
  expect(await statesIn("c")).toEqual(["try=1", "try=1", ""]);
});

it("with an endpoint, calls and log entries become spans of the caller's trace", async () => {
  const { server, end } = await traced();
  await server.rest.post("enqueue", { queue: "a", payload: { secret: "s3cr3t" } }, { traceparent: given });
  const job = await server.rest.take("a");
  // The job has the span of its enqueue, in the caller's trace.
  expect(job.traceparent).toMatch(new RegExp(`^00-${trace}-[0-9a-f]{16}-01$`));
  expect(job.traceparent).not.toBe(given);
  await server.rest.post(`ack/${job.job_id}`, {}, { traceparent: String(job.traceparent) });
  const { text, spans } = await end();
  expect(text).toContain("/v1/traces");
  const named = (name: string) => spans.find((span) => span.name === name);
  expect(named("POST Enqueue")).toMatchObject({ traceId: trace, parentSpanId: "00f067aa0ba902b7" });
  expect(named("POST Ack")).toMatchObject({ traceId: trace, parentSpanId: String(job.traceparent).split("-")[2] });
  expect(named("POST Fetch")!.links).toMatchObject([{ traceId: trace }]);
  expect(named("raft.apply")).toBeDefined();
  expect(text).not.toContain("s3cr3t");
});

it("of traces that are not wanted there is no span; what the caller said is carried all the same", async () => {
  vi.stubEnv("OTEL_TRACES_SAMPLER", "parentbased_traceidratio");
  vi.stubEnv("OTEL_TRACES_SAMPLER_ARG", "0");
  const { server, end } = await traced();
  const unwanted = given.replace("-01", "-00");
  for (const traceparent of [undefined, unwanted, given])
    await server.rest.post("enqueue", { queue: "a" }, traceparent ? { traceparent } : {});
  const carried = [await server.rest.take("a"), await server.rest.take("a"), await server.rest.take("a")].map(
    (job) => job.traceparent,
  );
  expect(carried.slice(0, 2)).toEqual([undefined, unwanted]);
  expect(carried[2]).toMatch(new RegExp(`^00-${trace}-[0-9a-f]{16}-01$`));
  const { spans } = await end();
  expect(spans.map((span) => [span.name, span.traceId])).toEqual([["POST Enqueue", trace]]);
});

it("one trace in two: who is asked first and the tracer agree, and the job carries the trace that was told of", async () => {
  vi.stubEnv("OTEL_TRACES_SAMPLER", "traceidratio");
  vi.stubEnv("OTEL_TRACES_SAMPLER_ARG", "0.5");
  const { server, end } = await traced();
  const jobs = 64;
  for (let i = 0; i < jobs; i++) await server.rest.post("enqueue", { queue: "a" });
  const carried: string[] = [];
  for (let i = 0; i < jobs; i++) {
    const { traceparent } = await server.rest.take("a");
    if (traceparent !== undefined) carried.push(String(traceparent).split("-")[1]);
  }
  const { spans } = await end();
  const told = spans.filter((span) => span.name === "POST Enqueue").map((span) => span.traceId);
  expect(told.sort()).toEqual(carried.sort());
  expect(told.length).toBeGreaterThan(0); // all of 64, or none, has a probability of one in 2^63
  expect(told.length).toBeLessThan(jobs);
});

it("a collector that refuses spans is reported, without its password", async () => {
  vi.stubEnv("OTEL_RESOURCE_ATTRIBUTES", "region=north");
  let body = "";
  const collector = createServer((request, response) => {
    request.on("data", (part) => (body += part)).on("end", () => response.writeHead(401).end());
  });
  await new Promise<void>((resolve) => collector.listen(0, "127.0.0.1", resolve));
  const { port } = collector.address() as AddressInfo;
  const server = await serve({ ...withoutSearch, "otel-endpoint": `http://corvo:hunter2@127.0.0.1:${port}` });
  await server.rest.post("enqueue", { queue: "a" });
  await server.stop();
  collector.close();
  expect(server.lines.join("\n")).toContain("could not export trace spans; check --otel-endpoint and the collector");
  expect(server.lines.join("\n")).not.toContain("hunter2");
  expect(body).toMatch(/region.+north/s);
});

it("OpenTelemetry's variables name the service, limit spans and size the batches", async () => {
  vi.stubEnv("OTEL_SERVICE_NAME", "billing");
  vi.stubEnv("OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT", "4");
  vi.stubEnv("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "1");
  const { server, end } = await traced();
  await server.rest.add("a");
  const { text, spans } = await end();
  expect(text).toContain('{"key":"service.name","value":{"stringValue":"billing"}}');
  expect(text).toContain('{"key":"http.path","value":{"stringValue":"/api"}}');
  expect(spans.length).toBeGreaterThan(1);
  expect(text.split("\n")).toHaveLength(spans.length);
});

it("OpenTelemetry's variables choose the endpoint, or turn tracing off", () => {
  const url = (env: Record<string, string>, flags = {}) => resolveServerOptions(flags, env).tracesUrl;
  const base = { OTEL_EXPORTER_OTLP_ENDPOINT: "https://a/" };
  const both = { ...base, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://b/spans" };
  expect([url({}), url({}, { "otel-enabled": "true" })]).toEqual([undefined, ""]);
  expect([url(base), url(both)]).toEqual(["https://a/v1/traces", "http://b/spans"]);
  expect(url(both, { "otel-endpoint": "c:4318" })).toBe("http://c:4318/v1/traces");
  expect(url({ ...base, OTEL_SDK_DISABLED: "true" })).toBeUndefined();
  expect(url({ ...base, OTEL_TRACES_EXPORTER: "none" })).toBeUndefined();
});

it("a protocol that the server cannot send is refused, if there is a collector", () => {
  const grpc = { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" };
  const flags = { "otel-endpoint": "collector:4317" };
  expect(() => resolveServerOptions(flags, grpc)).toThrow("OTEL_EXPORTER_OTLP_PROTOCOL=grpc is not supported");
  expect(resolveServerOptions({}, grpc).tracesUrl).toBeUndefined();
  const ofTraces = { ...grpc, OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "http/json" };
  expect(resolveServerOptions(flags, ofTraces).tracesProtocol).toBe("http/json");
});

it("spans are sent as protobuf, and a collector that never responds delays the shutdown by two seconds at most", async () => {
  const collector = createServer().listen(0, "127.0.0.1");
  await once(collector, "listening");
  const server = await serve({
    ...withoutSearch,
    "otel-endpoint": `127.0.0.1:${(collector.address() as AddressInfo).port}`,
  });
  await server.rest.add("a");
  const stopped = server.stop();
  const [request, response] = await once(collector, "request");
  expect(request.headers["content-type"]).toBe("application/x-protobuf");
  server.clock.advance(2000);
  await stopped;
  expect(server.lines.join("\n")).toContain("did not accept the last spans in time");
  response.end();
  collector.close();
});

it("no module of the server loads OpenTelemetry or AWS's client when it is imported", () => {
  const folder = new URL("../src/", import.meta.url);
  const imports = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !name.endsWith(".test.ts"))
    .flatMap(
      (name) =>
        readFileSync(new URL(name, folder), "utf8").match(/^import [^;]*"@(opentelemetry|aws-sdk|smithy).*/gm) ?? [],
    );
  expect(imports).not.toEqual([]);
  expect(imports.filter((line) => !line.startsWith("import type "))).toEqual([]);
});

it("a key that stands in a path in place of its hash is in no span and no log line", async () => {
  const { server, end } = await traced({ "log-level": "debug" });
  await server.rest.get("auth/keys/hunter2/roles");
  const { text } = await end();
  for (const said of [text, server.lines.join("\n")]) {
    expect(said).toContain("/auth/keys/{key_hash}/roles");
    expect(said).not.toContain("hunter2");
  }
});

const other = "5bf92f3577b34da6a3ce929d0e0e4736";

it("each job of a frame has a span for its enqueue, its fetch and its ack, in the trace that it carries", async () => {
  const { server, end } = await traced();
  const stream = talk(server.rpc, { traceparent: given });
  const own = `00-${other}-00f067aa0ba902b8-01`;
  const enqueues = [
    { queue: "a", payloadJson: "{}" },
    { queue: "a", payloadJson: "{}", traceparent: own },
    { queue: "" },
  ];
  const added = await stream.say({ enqueues });
  expect(added.enqueueOutcomes).toEqual([1, 1, 4]);
  // After an invalid item, the next frame is delayed by 5 ms.
  void server.clock.whenTimerIsSet(5).then(() => server.clock.advance(5));
  const { jobs } = await stream.say({ queues: ["a"], workerId: "w", fetchCount: 5, waitMs: 10_000 });
  const [first, second] = jobs.map((job) => job.traceparent);
  expect(first).toMatch(new RegExp(`^00-${trace}-[0-9a-f]{16}-01$`));
  expect(second).toBe(own);
  const acks = [...jobs.map(({ jobId, fence }) => ({ jobId, fence })), { jobId: "job_18ea0fd52f904a40ffffffffff" }];
  expect((await stream.say({ acks })).acked).toBe(2);
  await stream.end();
  const { Enqueue, Fetch, Ack } = ofJobs((await end()).spans, "StreamLifecycle");
  const [a, b] = jobs.map((job) => job.jobId);
  expect(Enqueue).toMatchObject([
    { job_id: a, outcome: "pending", trace, parent: "00f067aa0ba902b7", id: first.split("-")[2], links: 0 },
    { job_id: b, outcome: "pending", trace: other, parent: "00f067aa0ba902b8", links: 1 },
  ]);
  expect(Fetch).toMatchObject([
    { job_id: a, queue: "a", trace, parent: first.split("-")[2], links: 1 },
    { job_id: b, queue: "a", trace: other, parent: "00f067aa0ba902b8", links: 1 },
  ]);
  expect(Ack).toMatchObject([
    { job_id: a, outcome: "acked", trace, parent: first.split("-")[2] },
    { job_id: b, outcome: "acked", trace: other, parent: "00f067aa0ba902b8" },
    { outcome: "not_found", trace, parent: "00f067aa0ba902b7" },
  ]);
});

it("each job of a batch has its spans inside the call's, or in its own trace", async () => {
  const { server, end } = await traced();
  const { worker } = server.rpc;
  const headers = { traceparent: given };
  const own = `00-${other}-00f067aa0ba902b8-01`;
  const { jobIds } = await worker.enqueueBatch(
    { jobs: [{ queue: "b" }, { queue: "b", traceparent: own }], requestId: "r" },
    { headers },
  );
  // The same request is the same in another trace.
  const again = await worker.enqueueBatch(
    { jobs: [{ queue: "b" }, { queue: "b", traceparent: own }], requestId: "r" },
    { headers: { traceparent: own } },
  );
  expect(again.jobIds).toEqual(jobIds);
  const { jobs } = await worker.fetchBatch({ queues: ["b"], workerId: "w", count: 2 }, { headers });
  const [first, second] = jobs.map((job) => job.traceparent.split("-")[2]);
  await worker.ackBatch({ items: jobs.map(({ jobId, fence }) => ({ jobId, fence })) }, { headers });
  const { spans } = await end();
  const call = spans.find((span) => span.name.endsWith("/EnqueueBatch"))!;
  expect(call).toMatchObject({ traceId: trace, parentSpanId: "00f067aa0ba902b7" });
  expect(second).toBe("00f067aa0ba902b8");
  const added = ofJobs(spans, "EnqueueBatch").Enqueue.filter(({ id, trace: of }) => id === first || of === other);
  expect(added[0]).toMatchObject({ job_id: jobIds[0], trace, parent: call.spanId, outcome: "pending", links: 0 });
  expect(added[1]).toMatchObject({ job_id: jobIds[1], trace: other, parent: second, outcome: "pending", links: 1 });
  for (const found of [ofJobs(spans, "FetchBatch").Fetch, ofJobs(spans, "AckBatch").Ack])
    expect(found).toMatchObject([
      { job_id: jobIds[0], trace, parent: first, links: 1 },
      { job_id: jobIds[1], trace: other, parent: second, links: 1 },
    ]);
});

it("of jobs whose traces are not wanted there are no spans, and their contexts are carried as they are", async () => {
  vi.stubEnv("OTEL_TRACES_SAMPLER", "parentbased_traceidratio");
  vi.stubEnv("OTEL_TRACES_SAMPLER_ARG", "0");
  const { server, end } = await traced();
  const unwanted = given.replace("-01", "-00");
  const stream = talk(server.rpc, { traceparent: unwanted });
  await stream.say({ enqueues: [{ queue: "a", payloadJson: "{}" }] });
  const bare = talk(server.rpc, {});
  await bare.say({ enqueues: [{ queue: "a", payloadJson: "{}" }] });
  const { jobs } = await stream.say({ queues: ["a"], workerId: "w", fetchCount: 2, waitMs: 10_000 });
  expect(jobs.map((job) => job.traceparent)).toEqual([unwanted, ""]);
  await stream.say({ acks: jobs.map(({ jobId, fence }) => ({ jobId, fence })) });
  await Promise.all([stream.end(), bare.end()]);
  expect((await end()).spans).toEqual([]);
});

it("one trace in five: a sampled job of a frame has all its spans, and the others have none", async () => {
  vi.stubEnv("OTEL_TRACES_SAMPLER", "parentbased_traceidratio");
  vi.stubEnv("OTEL_TRACES_SAMPLER_ARG", "0.2");
  const { server, end } = await traced();
  const stream = talk(server.rpc, {});
  const unwanted = given.replace("-01", "-00");
  // lengths of one byte and of two
  const payloadJson = JSON.stringify({ text: "\u3042".repeat(20), long: "x".repeat(150) });
  const sampled = new Map<string, string>();
  for (let frame = 0; frame < 100; frame++) {
    const enqueues = Array.from({ length: 8 }, (_, i) => ({
      queue: "a",
      payloadJson: i % 2 ? payloadJson : "{}",
      traceparent: i === 7 ? unwanted : "",
    }));
    const { enqueuedJobIds } = await stream.say({ enqueues });
    const { jobs } = await stream.say({ queues: ["a"], workerId: "w", fetchCount: 20, waitMs: 10_000 });
    expect(jobs.map((job) => job.jobId).sort()).toEqual([...enqueuedJobIds].sort());
    for (const { jobId, traceparent, payloadJson: payload } of jobs) {
      expect(payload).toBe(enqueuedJobIds.indexOf(jobId) % 2 ? payloadJson : "{}");
      if (enqueuedJobIds.indexOf(jobId) === 7) expect(traceparent).toBe(unwanted);
      else if (traceparent !== "") sampled.set(jobId, traceparent.split("-")[1]);
    }
    expect((await stream.say({ acks: jobs.map(({ jobId, fence }) => ({ jobId, fence })) })).acked).toBe(8);
  }
  await stream.end();
  const spans = ofJobs((await end()).spans, "StreamLifecycle");
  expect(sampled.size).toBeGreaterThan(0); // of 700; no frame, or half of them, has a probability of one in 10^9
  expect(sampled.size).toBeLessThan(350);
  const expected = [...sampled].map(([id, trace]) => `${id} ${trace}`).sort();
  for (const what of ["Enqueue", "Fetch", "Ack"])
    expect([what, spans[what].map((one) => `${one.job_id} ${one.trace}`).sort()]).toEqual([what, expected]);
});

it("a job that is repeated in another trace is the same job", async () => {
  const { server, end } = await traced();
  const { worker } = server.rpc;
  const ids = new Set<string>();
  for (const traceparent of ["", "", given, given.replace("4bf9", "5bf9")]) {
    const job = { queue: "a", payloadJson: "{}", traceparent };
    const stream = talk(server.rpc, {});
    ids.add((await worker.enqueue({ ...job, requestId: "single" })).jobId);
    ids.add((await worker.enqueueBatch({ jobs: [job], requestId: "list" })).jobIds[0]);
    ids.add((await worker.enqueueBatch({ jobs: [{ ...job, requestId: "item" }] })).jobIds[0]);
    ids.add((await stream.say({ enqueues: [{ ...job, requestId: "item" }] })).enqueuedJobIds[0]);
    await stream.end();
  }
  expect(ids.size).toBe(3);
  await expect(worker.enqueueBatch({ jobs: [{ queue: "b" }], requestId: "list" })).rejects.toThrow("already used");
  await end();
});

it("an ack for the job of another namespace adds no span to its trace", async () => {
  const { server, end } = await traced({ "admin-password": "root" });
  const root = { "x-api-key": "root" };
  const made = await server.rest.post("auth/keys", { name: "k", role: "worker", namespace: "other" }, root);
  const { job_id } = (await server.rest.post("enqueue", { queue: "a" }, { ...root, traceparent: given })).json;
  const headers = { "x-api-key": made.json.api_key, traceparent: given.replace("4bf9", "5bf9") };
  await server.rpc.worker.ackBatch({ items: [{ jobId: job_id }] }, { headers });
  const stream = talk(server.rpc, headers);
  await stream.say({ acks: [{ jobId: job_id }] });
  await stream.end();
  const acks = (await end()).spans.filter(({ name }) => name.endsWith(" Ack"));
  expect(acks.map(({ traceId }) => traceId.slice(0, 4))).toEqual(["5bf9", "5bf9"]);
});

it("a call of codeQ's REST API has a span, which its task continues", async () => {
  const { server, end } = await traced();
  const headers = { authorization: "Bearer any", traceparent: given };
  const { json } = await server.rest.post("/v1/codeq/tasks", { command: "a", payload: {} }, headers);
  const span = (await end()).spans.find(({ name }) => name === "POST CreateTask");
  expect(json.traceParent).toBe(`00-${trace}-${span?.spanId}-01`);
});

it("a worker's wait for a job is no part of that job's trace", async () => {
  const { server, end } = await traced();
  const { worker } = server.rpc;
  const fetching = worker.fetchBatch({ queues: ["c"], workerId: "w", count: 1, leaseDuration: 20 });
  await server.clock.whenTimerIsSet(20_000);
  await server.clock.advance(5000);
  await worker.enqueueBatch({ jobs: [{ queue: "c", traceparent: given }] });
  await fetching;
  const { spans } = await end();
  const startOf = (name) => spans.find((span) => span.name === name).startTimeUnixNano;
  expect(startOf("FetchBatch Fetch")).toBe(startOf("EnqueueBatch Enqueue"));
});
