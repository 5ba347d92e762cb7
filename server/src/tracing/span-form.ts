import { jobIdBytes } from "@corvo/protocol";
import { type ContextBytes, copyFew, spanIdAt, spanIdBytes, traceIdAt, traceIdBytes, viewOf } from "./context-bytes.js";
import { plainAttribute, type SpanRecord, spanJson } from "./otlp.js";

/** What the spans of several jobs have in common: all but their IDs. */
export interface SpanShape extends Omit<SpanRecord, "context" | "parentId"> {
  readonly endMs: number;
  readonly hasParent: boolean;
  readonly hasJobId: boolean;
}

const blank = (bytes: number): string => "0".repeat(bytes);
const context = { traceId: blank(traceIdBytes), spanId: blank(spanIdBytes), traceFlags: 1 };
const jobIdAttribute = `,${plainAttribute("corvo.job_id", blank(jobIdBytes))}`;
const jobIdInAttribute = jobIdAttribute.indexOf(blank(jobIdBytes));
/** The IDs of a span stand before all that can differ in length. */
const traceIdPlace = '{"traceId":"'.length;
const spanIdPlace = traceIdPlace + traceIdBytes + '","spanId":"'.length;
const parentIdPlace = spanIdPlace + spanIdBytes + '","parentSpanId":"'.length;

/** An encoded span with blanks for its IDs. The jobs of a frame mostly share one, so their spans need no encoding. */
export class SpanForm {
  readonly bytes: Buffer;
  private readonly view: DataView;
  private readonly jobIdPlace: number;

  constructor(shape: SpanShape) {
    const { name, kind, startMs, error, links, hasParent, hasJobId } = shape;
    const attributes = hasJobId ? shape.attributes + jobIdAttribute : shape.attributes;
    const parentId = hasParent ? context.spanId : undefined;
    const span = { name, kind, context, parentId, startMs, attributes, error, links };
    const json = spanJson(span, Math.max(startMs, shape.endMs));
    this.bytes = Buffer.from(json);
    this.view = viewOf(this.bytes);
    // Counted from the end: what follows the attributes is ASCII.
    this.jobIdPlace = this.bytes.length - json.length + json.lastIndexOf(jobIdAttribute) + jobIdInAttribute;
  }

  putContext({ view, at }: ContextBytes): void {
    copyFew(view, at + traceIdAt, traceIdBytes, this.view, traceIdPlace);
    copyFew(view, at + spanIdAt, spanIdBytes, this.view, spanIdPlace);
  }

  putParentId(view: DataView, at: number): void {
    copyFew(view, at, spanIdBytes, this.view, parentIdPlace);
  }

  /** The bytes must be a valid job ID. */
  putJobId(view: DataView, at: number): void {
    copyFew(view, at, jobIdBytes, this.view, this.jobIdPlace);
  }
}
