// The spans of a workflow, with the real OpenTelemetry SDK and a server that replays the handler after every function.
import { context, SpanStatusCode, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { hrTimeToMilliseconds } from "@opentelemetry/core";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { expect, onTestFinished, test } from "vitest";
import { serveInRealTime } from "../../../../server/test/harness.js";
import { connect, outcome, Worker } from "../index.js";

test("each step, wait and child has one span, in one trace, although the producer had none", async () => {
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  const server = await serveInRealTime({ "read-view": "false", "force-replay": "true" });
  const client = connect({ url: server.url });
  onTestFinished(() => {
    for (const api of [trace, context]) api.disable();
    Reflect.deleteProperty(globalThis, Symbol.for("opentelemetry.js.api.1")); // the SDK looks for this symbol
    client.close();
    return server.stop();
  });

  const worker = new Worker(client, { shutdownSignals: false, onEvent() {} });
  worker.handle("page", () => outcome.complete(1));
  worker.handle("document", async (_, job) => {
    await job.step("download", ({ attempt }) => {
      if (attempt === 1) throw new Error("away");
      trace.getTracer("test").startSpan("GET").end();
    });
    await job.sleep("nap", 20);
    await job.callAll("pages", "page", [1, 2]);
    await job.waitFor("review", { timeoutMs: 0, default: null });
    await job.step("store", () => 1);
  });
  const running = worker.run();
  await client.call("document", {}, { backoff: "none" });
  worker.stop();
  await running;

  const spans = exporter.getFinishedSpans();
  expect(new Set(spans.map((span) => span.spanContext().traceId)).size).toBe(1);
  expect(spans.filter(({ status }) => status.code === SpanStatusCode.ERROR && !status.message)).toEqual([]);
  const lines = spans.map(({ name, parentSpanContext, status, attributes }) => {
    const parent = spans.find((span) => span.spanContext().spanId === parentSpanContext?.spanId);
    const ending = status.code === SpanStatusCode.ERROR ? "error" : attributes["corvo.outcome"];
    return `${parent?.name} > ${name} ${ending ?? ""}`.trim();
  });
  expect(lines.filter((line) => !line.endsWith("> document process")).sort()).toEqual([
    "document process > download",
    "document process > download error",
    "document process > nap completed",
    "document process > pages/0",
    "document process > pages/1",
    "document process > review timed_out",
    "document process > store",
    "download > GET",
    "pages/0 > page process",
    "pages/1 > page process",
  ]);
  expect(hrTimeToMilliseconds(spans.find(({ name }) => name === "nap")!.duration)).toBeGreaterThanOrEqual(20);
});
