import type { SpanContext, SpanKind } from "@opentelemetry/api";
import type { Ids } from "./ids.js";
import { attribute, type SpanRecord, spanJson } from "./otlp.js";

/** Values of `SpanKind`. This thread does not load OpenTelemetry. */
export const internal = 0 satisfies SpanKind.INTERNAL;
export const server = 1 satisfies SpanKind.SERVER;
export const producer = 3 satisfies SpanKind.PRODUCER;

/** Longer texts of callers are cut, because no limit counts the memory of spans. */
export const textMax = 256;

/** Takes the spans of one instrumentation scope when they end. */
export interface SpanSink {
  add(json: string): void;
  /** The same in UTF-8. The bytes are copied. */
  addEncoded(json: Uint8Array): void;
}

/**
 * Starts the spans of one instrumentation scope. OpenTelemetry's tracer would ask a sampler again, copy contexts, and
 * check and copy each attribute three times, which takes most of the time of a span.
 */
export class Tracer {
  constructor(
    readonly sink: SpanSink,
    readonly ids: Ids,
  ) {}

  /** The trace must be sampled. Without `parent`, it is a new one. `attributes`: see `SpanRecord`. */
  start(name: string, kind: SpanKind, parent: SpanContext | undefined, attributes: string, startMs: number): Span {
    const traceId = parent === undefined ? this.ids.traces.text() : parent.traceId;
    const context = { traceId, spanId: this.ids.spans.text(), traceFlags: 1 };
    return new Span(this.sink, name, kind, context, parent?.spanId, attributes, startMs);
  }
}

/** The status of a span whose call was refused. Only some codes are errors of the server. */
export function errorOf(code: string): string | undefined {
  return code === "internal" || code === "unavailable" || code === "unknown" ? code : undefined;
}

/** A span that has begun. Times are Unix milliseconds. */
export class Span implements SpanRecord {
  error: string | undefined;
  links: readonly SpanContext[] | undefined;
  private hasEnded = false;

  constructor(
    private readonly sink: SpanSink,
    readonly name: string,
    readonly kind: SpanKind,
    readonly context: SpanContext,
    readonly parentId: string | undefined,
    public attributes: string,
    readonly startMs: number,
  ) {}

  /** Adds an attribute that the span does not have yet. */
  set(key: string, value: string | number): void {
    this.attributes += `,${attribute(key, value)}`;
  }

  /** `code`: that of a refusal. */
  setRefusal(code: string): void {
    this.set("rpc.code", code);
    this.error = errorOf(code);
  }

  /** Hands the span over for export, once. */
  end(nowMs: number): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.sink.add(spanJson(this, Math.max(this.startMs, nowMs)));
  }
}
