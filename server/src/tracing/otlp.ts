// Spans in the JSON encoding of OTLP (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding). OpenTelemetry's own encoder
// takes ten times as long. `otlp.test.ts` compares both.
import type { SpanContext, SpanKind } from "@opentelemetry/api";

/** A span that has ended. Times are Unix milliseconds. */
export interface SpanRecord {
  readonly name: string;
  readonly kind: SpanKind;
  readonly context: SpanContext;
  readonly parentId: string | undefined;
  readonly startMs: number;
  /** At least one result of `attribute`, separated by commas. */
  readonly attributes: string;
  readonly error: string | undefined;
  readonly links: readonly SpanContext[] | undefined;
}

/** The default of OpenTelemetry. The last ones stay. */
const linksMax = 128;
/** Bits of `flags`: it is known whether the other span is remote, and it is. */
const knowsRemote = 0x100;
const remote = 0x200;

/** `key` must need no escapes. A number must be an integer. */
export function attribute(key: string, value: string | number): string {
  return typeof value === "number"
    ? `{"key":"${key}","value":{"intValue":${value}}}`
    : `{"key":"${key}","value":{"stringValue":${JSON.stringify(value)}}}`;
}

/** The same for a text that needs no escapes either. */
export function plainAttribute(key: string, value: string): string {
  return `{"key":"${key}","value":{"stringValue":"${value}"}}`;
}

/** The name of the span must need no escapes. */
export function spanJson(span: SpanRecord, endMs: number): string {
  const { name, kind, context, parentId, startMs, attributes, error, links } = span;
  const parent = parentId === undefined ? '","flags":257' : `","parentSpanId":"${parentId}","flags":769`;
  const status = error === undefined ? "" : `,"status":{"code":2,"message":${JSON.stringify(error)}}`;
  return (
    `{"traceId":"${context.traceId}","spanId":"${context.spanId}${parent},"name":"${name}","kind":${kind + 1}` +
    `,"startTimeUnixNano":"${nanos(startMs)}","endTimeUnixNano":"${nanos(endMs)}","attributes":[${attributes}]` +
    `${status}${links === undefined ? "" : linksJson(links)}}`
  );
}

function linksJson(all: readonly SpanContext[]): string {
  const links = all.slice(-linksMax).map(({ traceId, spanId, traceFlags, isRemote }) => ({
    traceId,
    spanId,
    flags: traceFlags | knowsRemote | (isRemote ? remote : 0),
  }));
  return `,"links":${JSON.stringify(links)},"droppedLinksCount":${all.length - links.length}`;
}

function nanos(ms: number): string {
  const whole = Math.floor(ms);
  return whole === ms ? `${ms}000000` : `${whole}${String(Math.floor((ms - whole) * 1e6)).padStart(6, "0")}`;
}

/** An ExportTraceServiceRequest in one line. `spans`: results of `spanJson` in UTF-8, separated by commas. */
export function requestJson(resource: Readonly<Record<string, unknown>>, scope: string, spans: Uint8Array): Buffer {
  const attributes = Object.entries(resource).map(([key, value]) => ({ key, value: { stringValue: String(value) } }));
  const head = `{"resourceSpans":[{"resource":${JSON.stringify({ attributes })},"scopeSpans":[{"scope":{"name":"${scope}"},"spans":[`;
  return Buffer.concat([Buffer.from(head), spans, Buffer.from("]}]}]}\n")]);
}
