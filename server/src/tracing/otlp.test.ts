import { type HrTime, type SpanContext, SpanStatusCode } from "@opentelemetry/api";
import { JsonTraceSerializer } from "@opentelemetry/otlp-transformer";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { expect, it } from "vitest";
import { attribute, requestJson, type SpanRecord, spanJson } from "./otlp.js";

const resource = { "service.name": "corvo", 'a"b': "\n" };
const context = { traceId: "4bf92f3577b34da6a3ce929d0e0e4736", spanId: "00f067aa0ba902b7", traceFlags: 1 };
const attributes = { "corvo.queue": 'é"\\\u0000😀', "corvo.log_index": 2 ** 40 };
const seconds = 1_798_321_083;
const linked = (i: number): SpanContext => ({ ...context, spanId: String(i), traceFlags: i % 2, isRemote: i % 3 > 0 });

/** Protobuf's JSON may leave out what has its default value. */
function withoutDefaults(bytes: Uint8Array | undefined): unknown {
  const isDefault = (value: unknown) => value === 0 || (typeof value === "object" && Object.keys(value!).length === 0);
  return JSON.parse(Buffer.from(bytes!).toString(), (_, value) => (isDefault(value) ? undefined : value));
}

it.each<Partial<SpanRecord> & { endMs: number }>([
  { endMs: 7 },
  { endMs: 7.03125, kind: 3, parentId: "11f067aa0ba902b7" },
  { endMs: 999.5, error: "unavailable", links: [] },
  { endMs: 8, links: Array.from({ length: 130 }, (_, i) => linked(i)) },
])("a span that ends at $endMs is encoded as OpenTelemetry encodes it", ({ endMs, ...given }) => {
  const span: SpanRecord = {
    ...{ name: "POST Enqueue", kind: 0, context, startMs: seconds * 1000 + 5 },
    ...{ parentId: undefined, error: undefined, links: undefined, ...given },
    attributes: Object.entries(attributes)
      .map(([key, value]) => attribute(key, value))
      .join(),
  };
  const { parentId, error, links = [] } = span;
  const at = (ms: number): HrTime => [seconds, ms * 1e6];
  const theirs = JsonTraceSerializer.serializeRequest([
    {
      ...{ name: span.name, kind: span.kind, spanContext: () => context, attributes, events: [], ended: true },
      ...{ startTime: at(5), endTime: at(endMs), duration: [0, 0], droppedAttributesCount: 0, droppedEventsCount: 0 },
      parentSpanContext: parentId === undefined ? undefined : { ...context, spanId: parentId, isRemote: true },
      status: error === undefined ? { code: SpanStatusCode.UNSET } : { code: SpanStatusCode.ERROR, message: error },
      links: links.slice(-128).map((one) => ({ context: one })),
      droppedLinksCount: Math.max(0, links.length - 128),
      resource: resourceFromAttributes(resource),
      instrumentationScope: { name: "corvo/http" },
    },
  ]);
  const ours = requestJson(resource, "corvo/http", Buffer.from(spanJson(span, seconds * 1000 + endMs)));
  expect(withoutDefaults(ours)).toEqual(withoutDefaults(theirs));
});
