import { jobIdBytes } from "@corvo/protocol";
import type { SpanKind } from "@opentelemetry/api";
import { contextOf } from "./context.js";
import {
  type ContextBytes,
  contextBytes,
  copyFew,
  isSameSpan,
  type Place,
  spanIdAt,
  spanIdBytes,
  textOfContext,
  traceIdAt,
  traceIdBytes,
  viewOf,
} from "./context-bytes.js";
import type { Items } from "./items.js";
import { attribute } from "./otlp.js";
import { errorOf, type Tracer } from "./span.js";
import { SpanForm } from "./span-form.js";

/** Each takes up to 1 KB, and five bytes of a request can begin one. */
const openMax = 32_768;

/** The spans of all frames and batches that wait for their results. Above the limit, those of the oldest are dropped. */
export class OpenSpans {
  private readonly groups = new Set<SomeSpans>();
  private count = 0;

  added(group: SomeSpans, isFirst: boolean): void {
    if (isFirst) this.groups.add(group);
    if (++this.count <= openMax) return;
    const [oldest] = this.groups;
    oldest.take();
  }

  removed(group: SomeSpans, count: number): void {
    this.groups.delete(group);
    this.count -= count;
  }
}

/** What is done with the jobs of a frame or batch. */
export interface Operation {
  readonly method: string;
  readonly verb: "Enqueue" | "Fetch" | "Ack";
  readonly kind: SpanKind;
  readonly startMs: number;
  /** The context of the call. A span with another parent links to it. */
  readonly call: ContextBytes | undefined;
}

/** A span that has begun. Its bytes are its trace context, the ID of its parent and that of its job. */
interface Begun extends ContextBytes {
  readonly item: number;
  readonly attributes: string;
  readonly hasParent: boolean;
  readonly hasLink: boolean;
  readonly hasJobId: boolean;
}

const parentIdAt = contextBytes;
const jobIdAt = parentIdAt + spanIdBytes;
const begunBytes = jobIdAt + jobIdBytes;
/** The bytes of so many spans are allocated together, from Node's pool. */
const spansInPage = 8;
const blankPage = Buffer.from(`00-${"0".repeat(32)}-${"0".repeat(16)}-01`.padEnd(begunBytes).repeat(spansInPage));
const none: readonly Begun[] = [];

/** Open spans with the positions of their items. Items without a sampled trace have none. */
export class SomeSpans {
  private spans: Begun[] = [];

  constructor(
    private readonly open: OpenSpans,
    private readonly tracer: Tracer,
    private readonly operation: Operation,
  ) {}

  get isEmpty(): boolean {
    return this.spans.length === 0;
  }

  /**
   * Begins a span and returns its context. Without `parent`, it begins a trace. `attributes`: results of `attribute`, each behind a
   * comma. `jobId`: a valid one, if it is known already.
   */
  begin(item: number, parent: ContextBytes | undefined, attributes: string, jobId?: Place): ContextBytes {
    const { spans, tracer } = this;
    const at = (spans.length % spansInPage) * begunBytes;
    const view = at === 0 ? viewOf(Buffer.from(blankPage)) : spans[spans.length - 1].view;
    tracer.ids.spans.put(view, at + spanIdAt);
    if (parent === undefined) tracer.ids.traces.put(view, at + traceIdAt);
    else {
      copyFew(parent.view, parent.at + traceIdAt, traceIdBytes, view, at + traceIdAt);
      copyFew(parent.view, parent.at + spanIdAt, spanIdBytes, view, at + parentIdAt);
    }
    if (jobId !== undefined) copyFew(jobId.view, jobId.at, jobIdBytes, view, at + jobIdAt);
    const { call } = this.operation;
    const hasLink = parent !== undefined && call !== undefined && !isSameSpan(parent, call);
    const span = {
      view,
      at,
      item,
      attributes,
      hasParent: parent !== undefined,
      hasLink,
      hasJobId: jobId !== undefined,
    };
    this.open.added(this, spans.push(span) === 1);
    return span;
  }

  /** Removes all spans. A call that waits for its reader can keep this object for long. */
  take(): readonly Begun[] {
    const { spans } = this;
    if (spans.length === 0) return none;
    this.spans = [];
    this.open.removed(this, spans.length);
    return spans;
  }

  /** Ends all spans. `outcome`: the result of an item, as in `begin`. `jobIds`: those that the engine has given the items. */
  end(outcome: (item: number) => string, jobIds?: Items, error?: string): void {
    if (this.isEmpty) return;
    const endMs = Date.now();
    const given = jobIds && viewOf(jobIds.buf);
    let last: { span: Begun; result: string; hasJobId: boolean; form: SpanForm } | undefined;
    for (const span of this.take()) {
      const { item, view, at } = span;
      const result = outcome(item);
      const isGiven =
        given !== undefined &&
        jobIds !== undefined &&
        item < jobIds.count &&
        jobIds.ends[item] - jobIds.starts[item] === jobIdBytes;
      const hasJobId = isGiven || span.hasJobId;
      if (last === undefined || last.result !== result || last.hasJobId !== hasJobId || !areAlike(last.span, span))
        last = { span, result, hasJobId, form: this.formOf(span, result, hasJobId, endMs, error) };
      const { form } = last;
      form.putContext(span);
      if (span.hasParent) form.putParentId(view, at + parentIdAt);
      if (isGiven) form.putJobId(given, jobIds.starts[item]);
      else if (hasJobId) form.putJobId(view, at + jobIdAt);
      this.tracer.sink.addEncoded(form.bytes);
    }
  }

  /** Ends all spans with an error. `code`: that of the refusal. */
  fail(code: string): void {
    if (this.isEmpty) return;
    const result = `,${attribute("rpc.code", code)}`;
    this.end(() => result, undefined, errorOf(code));
  }

  private formOf(span: Begun, result: string, hasJobId: boolean, endMs: number, error: string | undefined): SpanForm {
    const { method, verb, kind, startMs, call } = this.operation;
    const attributes = attribute("rpc.method", method) + span.attributes + result;
    const link = span.hasLink && call ? contextOf(textOfContext(call)) : undefined;
    const [name, links] = [`${method} ${verb}`, link && [link]];
    return new SpanForm({ name, kind, startMs, endMs, attributes, error, links, hasParent: span.hasParent, hasJobId });
  }
}

function areAlike(a: Begun, b: Begun): boolean {
  return a.attributes === b.attributes && a.hasParent === b.hasParent && a.hasLink === b.hasLink;
}
