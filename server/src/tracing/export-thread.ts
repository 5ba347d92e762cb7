// The thread that encodes and sends spans. It answers its start and each batch with a message; `null` ends it.
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { BatchSpanProcessor, ConsoleSpanExporter } from "@opentelemetry/sdk-trace-node";
import { readableSpan } from "./readable-span.js";
import type { SpanRecord } from "./span.js";
import type { ExportOptions } from "./span-export.js";

const port = parentPort as MessagePort;
const { url, resource: attributes } = workerData as ExportOptions;
const resource = resourceFromAttributes(attributes);
const processor = new BatchSpanProcessor(
  url === undefined ? new ConsoleSpanExporter() : new OTLPTraceExporter({ url }),
);

port.on("message", (batch: SpanRecord[] | null) => {
  if (batch === null) return void processor.shutdown().then(close, close);
  for (const record of batch) processor.onEnd(readableSpan(record, resource));
  port.postMessage(null);
});
port.postMessage(null);

function close(): void {
  port.close();
}
