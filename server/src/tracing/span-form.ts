import { jobIdBytes } from "@corvo/protocol";
import { type ContextBytes, copyFew, spanIdAt, spanIdBytes, traceIdAt, traceIdBytes } from "./context-bytes.js";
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
  private readonly jobIdPlace: number;

  constructor(shape: SpanShape) {
    const { name, kind, startMs, error, links, hasParent, hasJobId } = shape;
    const attributes = hasJobId ? shape.attributes + jobIdAttribute : shape.attributes;
    const parentId = hasParent ? context.spanId : undefined;
    const span = { name, kind, context, parentId, startMs, attributes, error, links };
    const json = spanJson(span, Math.max(startMs, shape.endMs));
    this.bytes = Buffer.from(json);
    // Counted from the end: what follows the attributes is ASCII.
    this.jobIdPlace = this.bytes.length - json.length + json.lastIndexOf(jobIdAttribute) + jobIdInAttribute;
  }

  putContext({ buf, at }: ContextBytes): void {
    copyFew(buf, at + traceIdAt, traceIdBytes, this.bytes, traceIdPlace);
    copyFew(buf, at + spanIdAt, spanIdBytes, this.bytes, spanIdPlace);
  }

  putParentId(buf: Uint8Array, at: number): void {
    copyFew(buf, at, spanIdBytes, this.bytes, parentIdPlace);
  }

  /** The bytes must be a valid job ID. */
  putJobId(buf: Uint8Array, at: number): void {
    copyFew(buf, at, jobIdBytes, this.bytes, this.jobIdPlace);
  }
}
