import type { IncomingHttpHeaders } from "node:http";
import { requestIdHeader } from "../core/request-id.js";

/** The head of a request that is simple enough to be served without Node's parser. */
export interface Head {
  readonly verb: string;
  /** Path and query. */
  readonly url: string;
  /** Shared between requests with the same head, so never change it. */
  readonly headers: IncomingHttpHeaders;
  /** Size of the head, including the empty line. */
  readonly bytes: number;
  /** Number of headers. */
  readonly lines: number;
  /** Bytes of the body. */
  readonly bodyBytes: number;
}

/** Node parses longer heads. */
export const headBytesMax = 4096;
/** Node reads longer bodies, part by part. */
export const bodyBytesMax = 32 * 1024;

/**
 * Reads the head at the start of `bytes`. `unfinished`: more bytes are needed. `unusual`: Node's parser must decide
 * whether it is valid. Accepts only what every parser reads in the same way (RFC 9112 §2 to §6): one form of line ends,
 * one length, and no name twice.
 */
export function readHead(bytes: Buffer): Head | "unfinished" | "unusual" {
  const end = bytes.indexOf("\r\n\r\n", 0, "latin1");
  if (end < 0) return bytes.length > headBytesMax ? "unusual" : "unfinished";
  if (end > headBytesMax) return "unusual";
  const text = bytes.toString("latin1", 0, end);
  const known = heads.get(text);
  if (known !== undefined) return known;
  const head = parse(text);
  if (head === undefined) return "unusual";
  if (ids.test(head.url) || head.headers[requestIdHeader] !== undefined) return head;
  if (heads.size >= headsMax) heads.clear();
  const kept = { ...head, url: ownText(head.url) };
  heads.set(text, kept);
  return kept;
}

/** V8 compares a slice of another string slowly, and every request looks up its URL several times. */
const ownText = (slice: string): string => Buffer.from(slice, "latin1").toString("latin1");

/** Reads the heads of one connection, most of which equal the one before. */
export class HeadReader {
  #last: Head | undefined;
  /** The bytes of the last head, once it has come twice in a row. */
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
 * Cache of heads, because clients repeat them byte for byte. Heads with IDs of jobs or requests differ each time and
 * are not stored.
 */
const heads = new Map<string, Head>();
const headsMax = 512;
const ids = /job_/;

const startLine = /^(POST|GET|PUT|DELETE) (\/[!"$-~]*) HTTP\/1\.1$/;
const name = /^[a-z0-9!#$%&'*+.^_`|~-]+$/;
/** Excludes line breaks within a line, and white space that parsers treat differently. */
const printable = /^[\t\x20-\x7e]*$/;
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
  const lines = text.split("\r\n");
  const start = startLine.exec(lines[0]!);
  if (start === null) return undefined;
  const headers: IncomingHttpHeaders = {};
  for (let i = 1; i < lines.length; i++) {
    const line = lines[i]!;
    if (!printable.test(line)) return undefined;
    const colon = line.indexOf(":");
    const key = line.slice(0, Math.max(0, colon)).toLowerCase();
    const held = line.slice(colon + 1);
    if (!name.test(key) || unusual.has(key) || Object.hasOwn(headers, key)) return undefined;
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
    lines: lines.length - 1,
    bodyBytes,
  };
}
