// The thread that encodes and sends spans. It answers its start and each batch with `null`, and reports problems as texts.
// `null` instead of a batch ends it.
import { getPriority, setPriority } from "node:os";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { DiagLogLevel, diag } from "@opentelemetry/api";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { detectResources, envDetector, resourceFromAttributes } from "@opentelemetry/resources";
import { BatchSpanProcessor, ConsoleSpanExporter } from "@opentelemetry/sdk-trace-node";
import { readableSpan } from "./readable-span.js";
import type { SpanRecord } from "./span.js";
import type { ExportOptions } from "./span-export.js";

const problemCharsMax = 300;
/** Printed spans that nothing reads. */
const unreadBytesMax = 16 * 1024 * 1024;
/** Requests come first if there is more work than cores. Beside a busy thread, this one gets a tenth of a core. */
const niceness = 10;

const port = parentPort as MessagePort;
const { url, resource: attributes } = workerData as ExportOptions;
const resource = detectResources({ detectors: [envDetector] }).merge(resourceFromAttributes(attributes));
const report = (problem: string): void => port.postMessage(problem.slice(0, problemCharsMax));
diag.setLogger({ error: report, warn: report, info() {}, debug() {}, verbose() {} }, DiagLogLevel.WARN);
const processor = new BatchSpanProcessor(
  url === undefined ? new ConsoleSpanExporter() : new OTLPTraceExporter({ url }),
);

port.on("message", (batch: SpanRecord[] | null) => {
  if (batch === null)
    return void processor
      .shutdown()
      .catch((cause) => report(String(cause)))
      .finally(() => port.close());
  if (process.stdout.writableLength > unreadBytesMax) report("the standard output is not being read");
  else for (const record of batch) processor.onEnd(readableSpan(record, resource));
  port.postMessage(null);
});
// Applies to this thread; on other systems it would change the whole process. Only root may raise a priority.
if (process.platform === "linux") setPriority(Math.max(niceness, getPriority()));
port.postMessage(null);
