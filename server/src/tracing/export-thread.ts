// The thread that sends spans. It answers its start and the end of each export with `null`, and reports problems as texts.
// `null` instead of a batch ends it.
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { DiagLogLevel, diag } from "@opentelemetry/api";
import { convertLegacyHttpOptions, createOtlpHttpExportDelegate } from "@opentelemetry/otlp-exporter-base/node-http";
import { detectResources, envDetector } from "@opentelemetry/resources";
import { requestJson } from "./otlp.js";
import type { Batch, ExportOptions } from "./span-export.js";

const problemCharsMax = 300;

const port = parentPort as MessagePort;
const options = workerData as ExportOptions;
const report = (problem: string): void => port.postMessage(problem.slice(0, problemCharsMax));
diag.setLogger({ error: report, warn: report, info() {}, debug() {}, verbose() {} }, DiagLogLevel.WARN);
const resource = { ...detectResources({ detectors: [envDetector] }).attributes, ...options.resource };
const collector = options.url === undefined ? undefined : collectorAt(options.url);

port.on("message", (batch: Batch | null) => {
  if (batch === null) return void Promise.resolve(collector?.shutdown()).finally(() => port.close());
  const request = requestJson(resource, batch.scope, batch.spans);
  if (collector === undefined) return void process.stdout.write(request, () => port.postMessage(null));
  collector.export(request, ({ error }) => {
    if (error !== undefined) report(error.message || String((error as NodeJS.ErrnoException).code));
    port.postMessage(null);
  });
});
port.postMessage(null);

/** OpenTelemetry's client, with its retries and its variables for headers, certificates, compression and timeouts. */
function collectorAt(url: string) {
  const settings = convertLegacyHttpOptions({ url }, "TRACES", "v1/traces", { "Content-Type": "application/json" });
  return createOtlpHttpExportDelegate(settings, {
    serializeRequest: (request: Uint8Array) => request,
    deserializeResponse: (response) => JSON.parse(Buffer.from(response).toString() || "{}"),
  });
}
