import type { Attributes, SpanContext, SpanKind } from "@opentelemetry/api";
import type { Ids } from "./ids.js";

/** Values of `SpanKind`. This thread does not load OpenTelemetry. */
export const internal = 0 satisfies SpanKind.INTERNAL;
export const server = 1 satisfies SpanKind.SERVER;
export const producer = 3 satisfies SpanKind.PRODUCER;

/** Longer texts of callers are cut, because no limit counts the memory of spans. */
export const textMax = 256;
/** The default of OpenTelemetry. The last ones stay. */
const linksMax = 128;

/** A span that has ended. Times are Unix milliseconds. It is a list because that is copied to another thread fastest. */
export type SpanRecord = [
  scope: string,
  name: string,
  kind: SpanKind,
  traceId: string,
  spanId: string,
  parentId: string | undefined,
  startMs: number,
  endMs: number,
  attributes: Attributes,
  rare: RareParts | undefined,
];

/** What most spans do not have. */
interface RareParts {
  error?: string;
  links?: SpanContext[];
  droppedLinks?: number;
}

/**
 * Starts the spans of one instrumentation scope. OpenTelemetry's tracer would ask a sampler again, copy contexts, and
 * check and copy each attribute three times, which takes most of the time of a span.
 */
export class Tracer {
  constructor(
    readonly scope: string,
    readonly ended: (record: SpanRecord) => void,
    private readonly ids: Ids,
  ) {}

  /** The trace must be sampled. Without `parent`, it is a new one. The span keeps `attributes`. */
  start(name: string, kind: SpanKind, parent: SpanContext | undefined, attributes: Attributes, startMs: number): Span {
    const traceId = parent === undefined ? this.ids.traceId() : parent.traceId;
    const context = { traceId, spanId: this.ids.spanId(), traceFlags: 1 };
    return new Span(this, name, kind, context, parent?.spanId, attributes, startMs);
  }
}

/** A span that has begun. Times are Unix milliseconds. */
export class Span {
  private rare: RareParts | undefined;
  private hasEnded = false;

  constructor(
    private readonly tracer: Tracer,
    private readonly name: string,
    private readonly kind: SpanKind,
    readonly context: SpanContext,
    private readonly parentId: string | undefined,
    readonly attributes: Attributes,
    readonly startMs: number,
  ) {}

  setLinks(all: SpanContext[]): void {
    const links = all.slice(-linksMax);
    this.rare = { ...this.rare, links, droppedLinks: all.length - links.length };
  }

  /** `code`: that of a refusal. Only some are errors of the server. */
  setRefusal(code: string): void {
    this.attributes["rpc.code"] = code;
    if (code === "internal" || code === "unavailable" || code === "unknown") this.rare = { ...this.rare, error: code };
  }

  /** Hands the span over for export, once. */
  end(nowMs: number): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    const { tracer, name, kind, context, parentId, startMs, attributes, rare } = this;
    const endMs = Math.max(startMs, nowMs);
    tracer.ended([
      tracer.scope,
      name,
      kind,
      context.traceId,
      context.spanId,
      parentId,
      startMs,
      endMs,
      attributes,
      rare,
    ]);
  }
}
