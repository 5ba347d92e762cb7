// The calls that are made all the time, directly on `node:http2`. For each call, connect-node makes several `Headers`, abort signals, errors
// and iterators, which take longer than encoding a hundred jobs. And `Headers` loads all of Node's `fetch`, in each thread.
import type { ClientHttp2Stream, IncomingHttpHeaders, IncomingHttpStatusHeader } from "node:http2";
import { constants } from "node:http2";
import { create, type DescMessage, type DescMethodUnary, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { errorFromJsonBytes, trailerDemux, validateResponse } from "@connectrpc/connect/protocol-connect";
import type { Http2SessionManager } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { messageBytesMax } from "./message-size.js";
import { leaderHeader } from "./servers.js";
import { Turns } from "./turns.js";

type Sessions = Pick<Http2SessionManager, "request" | "notifyResponseByteRead">;
type Head = IncomingHttpHeaders & IncomingHttpStatusHeader;
const contentType = "application/proto";

/**
 * The server answers all calls of one sync together, and Node sends nothing before the end of a turn. If all their callers made their next
 * lists in one turn, client and server would wait for each other. So only a few long calls return in each turn.
 */
const longCalls = new Turns(4);
const shortBytesMax = 4096;

/** Unary calls of the Connect protocol, without compression. They reject as those of connect-node do. `own`: the headers of each call. */
export function directCalls(
  baseUrl: string,
  sessions: Sessions,
  own: () => Promise<Record<string, string>>,
): Transport["unary"] {
  const basePath = new URL(baseUrl).pathname.replace(/\/$/, "");
  return async (method, signal, timeoutMs, header, input) => {
    const limitMs = timeoutMs !== undefined && timeoutMs > 0 ? timeoutMs : undefined;
    const open = async (bytes: number): Promise<ClientHttp2Stream> => {
      const headers = {
        ...(header && Object.fromEntries(new Headers(header))),
        ...(await own()),
        ...(limitMs && { "connect-timeout-ms": limitMs }),
        "connect-protocol-version": "1",
        "content-type": contentType,
        "content-length": bytes,
      };
      return sessions.request("POST", `${basePath}/${method.parent.typeName}/${method.name}`, headers, {});
    };
    try {
      const request = encode(method, input);
      const { head, body } = await exchange(sessions, open, request, signal, limitMs);
      if (request.length > shortBytesMax) await longCalls.wait();
      if (head[":status"] !== 200 || head["content-type"] !== contentType) checkResponse(head, body);
      if (body.length === 0 && namesJobs(method, input))
        throw new ConnectError("the response is empty", Code.Unavailable);
      return {
        stream: false,
        service: method.parent,
        method,
        message: decode(method, body),
        leader: head[leaderHeader],
        get header() {
          return trailerDemux(headersOf(head))[0];
        },
        get trailer() {
          return trailerDemux(headersOf(head))[1];
        },
      };
    } catch (thrown) {
      throw ConnectError.from(thrown);
    }
  };
}

/** True: the response has the IDs of the jobs that were added. */
function namesJobs(method: DescMethodUnary, { validateOnly, jobs }: Record<string, unknown>): boolean {
  if (validateOnly) return false;
  if (method === WorkerService.method.enqueueBatch) return Array.isArray(jobs) && jobs.length > 0;
  return method === WorkerService.method.enqueue;
}

function encode(method: DescMethodUnary, input: Record<string, unknown>): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = toBinary(method.input, create(method.input, input));
  } catch (cause) {
    throw new ConnectError(`serialize binary: ${(cause as Error).message}`, Code.Internal);
  }
  if (bytes.length <= messageBytesMax) return bytes;
  const text = `message size ${bytes.length} is larger than configured writeMaxBytes ${messageBytesMax}`;
  throw new ConnectError(text, Code.ResourceExhausted);
}

function decode<O extends DescMessage>(method: DescMethodUnary<DescMessage, O>, body: Buffer) {
  try {
    return fromBinary(method.output, body);
  } catch (cause) {
    throw new ConnectError(`parse binary: ${(cause as Error).message}`, Code.Internal);
  }
}

/** Throws the error that a response stands for. */
function checkResponse(head: Head, body: Buffer): void {
  const headers = headersOf(head);
  const { unaryError } = validateResponse("unary", true, head[":status"] ?? 0, headers);
  if (unaryError) throw errorFromJsonBytes(body, headers, unaryError);
}

function headersOf(head: Head): Headers {
  const headers = new Headers();
  for (const [name, values] of Object.entries(head))
    if (!name.startsWith(":")) for (const value of [values ?? []].flat()) headers.append(name, String(value));
  return headers;
}

/**
 * Sends a request and reads its whole response; `Sessions` lets one that is cut off fail. The time limit and the signal also count while the stream is
 * being opened.
 */
function exchange(
  sessions: Sessions,
  open: (bytes: number) => Promise<ClientHttp2Stream>,
  request: Uint8Array,
  signal: AbortSignal | undefined,
  limitMs: number | undefined,
): Promise<{ head: Head; body: Buffer }> {
  return new Promise((resolve, reject) => {
    let stream: ClientHttp2Stream | undefined;
    let over = false;
    const end = (): void => {
      over = true;
      clearTimeout(timer);
      signal?.removeEventListener("abort", cancel);
      if (stream && !stream.closed && !(stream.readableEnded && stream.writableFinished))
        stream.close(constants.NGHTTP2_CANCEL);
    };
    const fail = (error: unknown): void => {
      end();
      reject(error);
    };
    const cancel = (): void => fail(ConnectError.from(signal?.reason, Code.Canceled));
    const late = (): void => fail(new ConnectError("the operation timed out", Code.DeadlineExceeded));
    const timer = limitMs === undefined ? undefined : setTimeout(late, limitMs);
    if (signal?.aborted) return cancel();
    signal?.addEventListener("abort", cancel);
    open(request.length).then((opened) => {
      stream = opened;
      opened.on("error", (cause) => fail(ConnectError.from(cause, Code.Unavailable)));
      if (over) return end();
      let head: Head | undefined;
      const parts: Buffer[] = [];
      const cut = (): void => {
        if (!over) fail(new ConnectError(`http/2 stream closed with error code ${opened.rstCode}`, Code.Unavailable));
      };
      opened.on("response", (headers) => (head = headers));
      opened.on("data", (part: Buffer) => {
        parts.push(part);
        sessions.notifyResponseByteRead(opened);
      });
      opened.on("end", () => {
        const body = Buffer.concat(parts);
        const length = head?.["content-length"];
        const isWhole = length === undefined || Number(length) === body.length;
        if (!head || !isWhole) return; // an error or `close` follows
        end();
        resolve({ head, body });
      });
      opened.on("close", cut);
      opened.end(request);
    }, fail);
  });
}
