import { type HrTime, SpanStatusCode, TraceFlags } from "@opentelemetry/api";
import type { ReadableSpan } from "@opentelemetry/sdk-trace-node";
import type { SpanRecord } from "./span.js";

/** A span, as OpenTelemetry's exporters read it. */
export function readableSpan(record: SpanRecord, resource: ReadableSpan["resource"]): ReadableSpan {
  const [scope, name, kind, traceId, spanId, parentId, startMs, endMs, attributes, rare = {}] = record;
  const traceFlags = TraceFlags.SAMPLED;
  const context = { traceId, spanId, traceFlags };
  return {
    name,
    kind,
    spanContext: () => context,
    parentSpanContext: parentId === undefined ? undefined : { traceId, spanId: parentId, traceFlags, isRemote: true },
    startTime: hrTime(startMs),
    endTime: hrTime(endMs),
    duration: hrTime(endMs - startMs),
    ended: true,
    status:
      rare.error === undefined ? { code: SpanStatusCode.UNSET } : { code: SpanStatusCode.ERROR, message: rare.error },
    attributes,
    links: rare.links?.map((linked) => ({ context: linked })) ?? [],
    events: [],
    resource,
    instrumentationScope: { name: scope },
    droppedAttributesCount: 0,
    droppedEventsCount: 0,
    droppedLinksCount: rare.droppedLinks ?? 0,
  };
}

function hrTime(ms: number): HrTime {
  const seconds = Math.floor(ms / 1000);
  return [seconds, Math.floor((ms - seconds * 1000) * 1e6)];
}
