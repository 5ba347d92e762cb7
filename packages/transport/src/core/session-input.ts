import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";
import type { SocketGuard } from "./connection-guard.js";
import type { InputFrames } from "./input-frames.js";
import { nativeOf } from "./native-session.js";

/**
 * Gives an HTTP/2 session its input, after `frames` has seen it.
 *
 * Frame by frame, with the ticks and microtasks of each before the next, as when the session reads by itself. Time budgets and the
 * counting of streams rely on that. Frames that reach no call go with the next one: a tick costs far more than nghttp2 needs to drop
 * them. A read is used up before the event loop goes on, so no input piles up here.
 */
export class SessionInput {
  readonly #chunks: Buffer[] = [];
  /** In the first chunk. */
  #at = 0;

  /** `refused` must destroy the session. */
  constructor(
    private readonly session: Http2Session,
    private readonly connection: SocketGuard,
    private readonly frames: InputFrames,
    private readonly refused: () => void,
  ) {}

  /** Call it in the tick in which the session was made. */
  start(): void {
    const { socket } = this.connection;
    if (socket.destroyed) return;
    takeReads(socket, this.#add);
    // What was read before. The session would take it in the next tick.
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) this.#add(chunk);
  }

  readonly #add = (chunk: Buffer): void => {
    if (this.#chunks.push(chunk) === 1) this.#feed();
  };

  readonly #feed = (): void => {
    try {
      if (this.session.destroyed || this.connection.socket.destroyed) this.#chunks.length = 0;
      else this.#feedFrame();
    } catch (cause) {
      this.connection.fail(cause, "input");
    }
    if (this.#chunks.length > 0) queueMicrotask(this.#feedInTick);
  };

  /** A tick from a microtask runs after all microtasks. */
  readonly #feedInTick = (): void => process.nextTick(this.#feed);

  #feedFrame(): void {
    const chunk = this.#chunks[0];
    const end = this.frames.next(chunk, this.#at);
    if (end === undefined) return this.refused();
    (nativeOf(this.session) as { receive(bytes: Buffer): void }).receive(chunk.subarray(this.#at, end));
    this.#at = end < chunk.length ? end : 0;
    if (this.#at === 0) this.#chunks.shift();
  }
}

/** Node's parser of HTTP/1.1. Its callbacks are numbered properties. */
interface Parser {
  [callback: number]: (chunk: Buffer) => void;
  initialize(type: number, resource: object): void;
  execute(bytes: Buffer): void;
  consume(handle: object): void;
  close(): void;
}

const { HTTPParser } = process.getBuiltinModule("_http_common") as {
  HTTPParser: { new (): Parser; RESPONSE: number; kOnBody: number };
};

/** All that follows is its body. */
const endlessResponse = Buffer.from("HTTP/1.1 200 OK\r\n\r\n");

/**
 * Takes the reads of a socket from its session, which reads and writes past the socket object.
 *
 * With a Duplex between the two, all output would be copied, and each write would take a turn of the event loop. Node's parser of
 * HTTP/1.1 is the one reader that leaves writes, back pressure and the end of input with the session. So it reads the connection, as
 * the body of a response.
 */
function takeReads(socket: Socket, read: (chunk: Buffer) => void): void {
  const parser = new HTTPParser();
  // Nothing else frees it. Not at once, because it may still be running.
  socket.once("close", () => setImmediate(() => parser.close()));
  parser.initialize(HTTPParser.RESPONSE, {});
  parser.execute(endlessResponse);
  parser[HTTPParser.kOnBody] = read;
  parser.consume((socket as unknown as { _handle: object })._handle);
}
