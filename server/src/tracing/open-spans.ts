// Holds the span of each job in a batch request or frame (one message of an SDK's stream) until the engine has
// responded.
import type { Attributes, Span, SpanContext, SpanKind } from "@opentelemetry/api";
import { endSpan, type Tracer } from "./tracer.js";

/**
 * The maximum number of open spans. A limit is needed because each span takes about 1 KB of memory, while a client can
 * start one with only five bytes of a request.
 */
const openMax = 32_768;

/** Counts the open spans of all requests. When the limit is exceeded, it drops the spans of the oldest request. */
export class OpenSpans {
  private readonly groups = new Set<SpanGroup>();
  private count = 0;

  constructor(private readonly limit = openMax) {}

  added(group: SpanGroup): void {
    this.groups.add(group);
    if (++this.count <= this.limit) return;
    const [oldest] = this.groups;
    oldest.take();
  }

  removed(group: SpanGroup, count: number): void {
    this.groups.delete(group);
    this.count -= count;
  }
}

/** Describes the operation (enqueue, fetch or acknowledge) that one request performs on its jobs. */
export interface Operation {
  readonly method: string;
  readonly verb: "Enqueue" | "Fetch" | "Ack";
  readonly kind: SpanKind;
  readonly startMs: number;
  /** The trace context of the request. A job's span links to this context, unless it is already the span's parent. */
  readonly call: SpanContext | undefined;
}

/**
 * The open spans for the jobs in one batch request or stream message, keyed by each job's position in the request. A
 * job whose trace is not sampled has no span.
 */
export class SpanGroup {
  private spans = new Map<number, Span>();

  constructor(
    private readonly open: OpenSpans,
    private readonly tracer: Tracer,
    private readonly operation: Operation,
  ) {}

  get isEmpty(): boolean {
    return this.spans.size === 0;
  }

  /**
   * Starts the span of one job in a batch, and returns the span's context. `item` is the job's index in the batch.
   * Without `parent`, the span begins a new trace.
   */
  begin(item: number, parent: SpanContext | undefined, own: Attributes): SpanContext {
    const { method, verb, kind, startMs, call } = this.operation;
    const isInCall = parent?.traceId === call?.traceId && parent?.spanId === call?.spanId;
    const links = call === undefined || isInCall ? [] : [{ context: call }];
    const attributes = { "rpc.method": method, ...own };
    const span = this.tracer.start(`${method} ${verb}`, { kind, parent, startMs, attributes, links });
    this.spans.set(item, span);
    this.open.added(this);
    return span.spanContext();
  }

  /**
   * Removes all spans from this group and returns them. Removing them frees their memory, even if a request that waits
   * for a slow client keeps the group alive.
   */
  take(): Map<number, Span> {
    const { spans } = this;
    this.spans = new Map();
    this.open.removed(this, spans.size);
    return spans;
  }

  /** Ends all spans. `result` returns the attributes that describe the outcome of an item. */
  end(result: (item: number) => Attributes = () => ({}), errorCode?: string): void {
    if (this.isEmpty) return;
    const endMs = Math.max(this.operation.startMs, this.tracer.clock.nowMs());
    for (const [item, span] of this.take()) endSpan(span.setAttributes(result(item)), endMs, errorCode);
  }

  /** Ends all spans with the error code of the failed request. */
  fail(errorCode: string): void {
    this.end(undefined, errorCode);
  }
}
