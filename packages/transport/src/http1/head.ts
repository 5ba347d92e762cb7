// Parses the request line and headers for the HTTP/1.1 fast path. It is deliberately strict, and leaves every doubtful
// request to Node's parser.

import type { IncomingHttpHeaders } from "node:http";
import { requestIdHeader } from "../calls/http.js";

/** The head of a request that is simple enough to be served without Node's parser. */
export interface Head {
  readonly verb: string;
  /** The path and query. */
  readonly url: string;
  /** Requests with the same head share this object, so never change it. */
  readonly headers: IncomingHttpHeaders;
  /** The size of the head, including the empty line. */
  readonly bytes: number;
  /** The number of headers. */
  readonly lines: number;
  /** The size of the body. */
  readonly bodyBytes: number;
}

/** Node parses longer heads. */
const headBytesMax = 4096;
/** Node reads longer bodies, chunk by chunk. */
export const bodyBytesMax = 32 * 1024;
/** The first byte of a TLS connection. */
const tlsHandshake = 0x16;

/**
 * Parses the head at the start of `bytes`. Returns `unfinished` if more bytes are needed, and `unusual` if Node's
 * parser must decide whether it is valid. It accepts only what every parser reads in the same way (RFC 9112 §2 to §6):
 * one form of line ending, one length, and no repeated header.
 */
export function readHead(bytes: Buffer): Head | "unfinished" | "unusual" {
  const end = bytes.indexOf("\r\n\r\n", 0, "latin1");
  // A client that tries TLS on a plain port waits for a response, and must learn of its mistake at once.
  if (end < 0) return bytes.length > headBytesMax || bytes[0] === tlsHandshake ? "unusual" : "unfinished";
  if (end > headBytesMax) return "unusual";
  const text = bytes.toString("latin1", 0, end);
  const known = heads.get(text);
  if (known !== undefined) return known;
  const head = parse(text);
  if (head === undefined) return "unusual";
  const { url, headers } = head;
  if (ids.test(url) || headers[requestIdHeader] !== undefined || headers["x-amz-date"] !== undefined) return head;
  if (heads.size >= headsMax) heads.clear();
  const kept = { ...head, url: ownText(url) };
  heads.set(text, kept);
  return kept;
}

/** Copies a string. V8 compares a slice of another string slowly, and every request looks up its URL several times. */
const ownText = (slice: string): string => Buffer.from(slice, "latin1").toString("latin1");

/** Reads the heads of one connection, most of which equal the one before. */
export class HeadReader {
  #last: Head | undefined;
  /** The bytes of the last head, once it has arrived twice in a row. */
  #repeated: Buffer | undefined;

  read(bytes: Buffer): ReturnType<typeof readHead> {
    const known = this.#repeated;
    if (known !== undefined && bytes.length >= known.length && known.compare(bytes, 0, known.length) === 0)
      return this.#last!;
    const head = readHead(bytes);
    if (typeof head === "string") return head;
    this.#repeated = head === this.#last ? Buffer.copyBytesFrom(bytes, 0, head.bytes) : undefined;
    this.#last = head;
    return head;
  }
}

/**
 * Parsed heads by their text, because clients repeat them byte for byte. Heads with a job ID, a request ID or a
 * signature differ each time, and are not cached.
 */
const heads = new Map<string, Head>();
const headsMax = 512;
const ids = /job_/;

/** Excludes line breaks within a line, and white space that parsers treat differently. */
const wellFormed = /^(POST|GET|PUT|DELETE) (\/[!"$-~]*) HTTP\/1\.1(?:\r\n[\w!#$%&'*+.^`|~-]+:[\t\x20-\x7e]*)*$/;
const plainLength = /^ ?\d{1,6}$/;
/** Headers that change the framing of a request or the purpose of its connection. */
const unusual = new Set([
  "transfer-encoding",
  "expect",
  "upgrade",
  "trailer",
  "te",
  "proxy-connection",
  "http2-settings",
  "__proto__",
]);

function parse(text: string): Head | undefined {
  const start = wellFormed.exec(text);
  if (start === null) return undefined;
  const headers: IncomingHttpHeaders = {};
  let lines = 0;
  for (let lineEnd = text.indexOf("\r"); lineEnd >= 0; lines++) {
    const colon = text.indexOf(":", lineEnd);
    const key = text.slice(lineEnd + 2, colon).toLowerCase();
    lineEnd = text.indexOf("\r", colon);
    const held = text.slice(colon + 1, lineEnd < 0 ? text.length : lineEnd);
    if (unusual.has(key) || Object.hasOwn(headers, key)) return undefined;
    if (key === "content-length" && !plainLength.test(held)) return undefined;
    headers[key] = held.trim();
  }
  const length = headers["content-length"];
  const connection = headers.connection?.toLowerCase();
  if (!headers.host || (connection !== undefined && connection !== "keep-alive")) return undefined;
  const bodyBytes = Number(length ?? 0);
  if (bodyBytes > bodyBytesMax || (bodyBytes > 0 && start[1] === "GET")) return undefined;
  return {
    verb: start[1]!,
    url: start[2]!,
    headers: Object.freeze(headers),
    bytes: text.length + 4,
    lines,
    bodyBytes,
  };
}
