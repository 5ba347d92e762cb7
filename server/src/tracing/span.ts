import type { Attributes, HrTime, Link, SpanContext, SpanKind, SpanStatus, SpanStatusCode } from "@opentelemetry/api";
import type { ReadableSpan, SpanProcessor, TimedEvent } from "@opentelemetry/sdk-trace-node";
import type { Ids } from "./ids.js";

/** The default of OpenTelemetry. The last ones stay. */
const linksMax = 128;
const unset: SpanStatus = { code: 0 satisfies SpanStatusCode.UNSET };
const error = 2 satisfies SpanStatusCode.ERROR;
const none: never[] = [];

/**
 * Starts the spans of one instrumentation scope. OpenTelemetry's tracer would ask a sampler again, copy contexts, and
 * check and copy each attribute three times, which takes most of the time of a span.
 */
export class Tracer {
  constructor(
    readonly scope: ReadableSpan["instrumentationScope"],
    readonly resource: ReadableSpan["resource"],
    readonly processor: Pick<SpanProcessor, "onEnd">,
    private readonly ids: Ids,
  ) {}

  /** The trace must be sampled. Without `parent`, it is a new one. The span keeps `attributes`. */
  start(name: string, kind: SpanKind, parent: SpanContext | undefined, attributes: Attributes, startMs: number): Span {
    const traceId = parent === undefined ? this.ids.traceId() : parent.traceId;
    const context = { traceId, spanId: this.ids.spanId(), traceFlags: 1 };
    return new Span(this, name, kind, context, parent, attributes, startMs);
  }
}

/** A span, as OpenTelemetry's exporters read it. Times are Unix milliseconds. */
export class Span implements ReadableSpan {
  status = unset;
  links: Link[] = none;
  droppedLinksCount = 0;
  ended = false;
  private endMs: number;

  constructor(
    private readonly tracer: Tracer,
    readonly name: string,
    readonly kind: SpanKind,
    private readonly context: SpanContext,
    readonly parentSpanContext: SpanContext | undefined,
    readonly attributes: Attributes,
    readonly startMs: number,
  ) {
    this.endMs = startMs;
  }

  setLinks(links: Link[]): void {
    this.links = links.slice(-linksMax);
    this.droppedLinksCount = links.length - this.links.length;
  }

  /** `code`: that of a refusal. Only some are errors of the server. */
  setRefusal(code: string): void {
    this.attributes["rpc.code"] = code;
    if (code === "internal" || code === "unavailable" || code === "unknown")
      this.status = { code: error, message: code };
  }

  /** Hands the span over for export, once. */
  end(endMs: number): void {
    if (this.ended) return;
    this.ended = true;
    this.endMs = Math.max(this.startMs, endMs);
    this.tracer.processor.onEnd(this);
  }

  spanContext(): SpanContext {
    return this.context;
  }
  get startTime(): HrTime {
    return hrTime(this.startMs);
  }
  get endTime(): HrTime {
    return hrTime(this.endMs);
  }
  get duration(): HrTime {
    return hrTime(this.endMs - this.startMs);
  }
  get resource(): ReadableSpan["resource"] {
    return this.tracer.resource;
  }
  get instrumentationScope(): ReadableSpan["instrumentationScope"] {
    return this.tracer.scope;
  }
  get events(): TimedEvent[] {
    return none;
  }
  get droppedAttributesCount(): number {
    return 0;
  }
  get droppedEventsCount(): number {
    return 0;
  }
}

function hrTime(ms: number): HrTime {
  const seconds = Math.floor(ms / 1000);
  return [seconds, Math.floor((ms - seconds * 1000) * 1e6)];
}
