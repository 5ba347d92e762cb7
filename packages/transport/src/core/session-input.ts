import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";
import { systemClock } from "@corvo/protocol";
import { chunkOverheadBytes } from "./body-buffer.js";
import { noteRead, type SocketGuard } from "./connection-guard.js";
import type { InputFrames } from "./input-frames.js";
import { nativeOf } from "./native-session.js";
import type { TlsHandle } from "./small-records.js";

/** One read can bring 3,000 requests. So many of them begin together: 15 ms with the dearest headers. */
export const blocksTogetherMax = 32;
/** One turn of the event loop can bring 200,000 frames on each connection. Ordinary requests have up to four. */
export const framesTogetherMax = 4 * blocksTogetherMax;
/** What a frame costs depends on the session: PRIORITY and SETTINGS can concern each of its streams. */
export const togetherMsMax = 2;
/** How often a socket that was stopped here is checked while it cannot write. */
const blockedCheckMs = 100;

/** The native part of a socket. */
interface Handle {
  readonly writeQueueSize: number;
  readStart(): void;
  readStop(): void;
}

/**
 * Gives an HTTP/2 session its input, after `frames` has seen it.
 *
 * Frame by frame, with the ticks and microtasks of each before the next, as when the session reads by itself. Time budgets and the
 * counting of streams rely on that. Frames that reach no call go several at a time: a tick costs far more than nghttp2 needs to drop
 * them.
 *
 * After each `blocksTogetherMax` header blocks, `framesTogetherMax` frames or `togetherMsMax` in the session, the rest of the input waits
 * for its turn. It then counts as unread, and the socket is stopped when it brings more. Like `SharedTurns`, this uses real time.
 */
export class SessionInput {
  readonly #chunks: Buffer[] = [];
  /** In the first chunk. */
  #at = 0;
  /** Header blocks and frames so far when the last turn was asked for. */
  #blocks = 0;
  #frames = 0;
  /** Time in the session since then. */
  #spentMs = 0;
  #isWaiting = false;
  #isStopped = false;
  #cancelCheck: (() => void) | undefined;

  /** `refused` must destroy the session. `turn`: see `SharedTurns.wait`. */
  constructor(
    private readonly session: Http2Session,
    private readonly connection: SocketGuard,
    private readonly frames: InputFrames,
    private readonly refused: () => void,
    private readonly turn: () => Promise<void> | undefined,
  ) {}

  /** Call it in the tick in which the session was made. */
  start(): void {
    const { socket } = this.connection;
    if (socket.destroyed) return;
    const handle = this.#handle as Partial<TlsHandle> | null;
    takeReads(socket, (chunk) => (socket.destroyed ? handle?.destroySSL?.() : this.#add(chunk)));
    socket.once("close", () => this.#drop(this.#chunks.length));
    // What was read before. The session would take it in the next tick.
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) this.#add(chunk);
  }

  get #handle(): Handle | null {
    return (this.connection.socket as unknown as { _handle: Handle | null })._handle;
  }

  readonly #add = (chunk: Buffer): void => {
    noteRead(this.connection.socket, chunk);
    this.connection.keptBytes += chunk.length + chunkOverheadBytes;
    if (this.#chunks.push(chunk) === 1) return this.#feed();
    if (!this.#isWaiting) return;
    // Each time, because the session starts the socket again after a write that had to wait.
    this.#isStopped = true;
    this.#handle?.readStop();
  };

  readonly #feed = (): void => {
    try {
      if (this.session.destroyed || this.connection.socket.destroyed) this.#drop(this.#chunks.length);
      else if (this.#mustWait()) return;
      else this.#feedFrame();
    } catch (cause) {
      this.connection.fail(cause, "input");
    }
    if (this.#chunks.length > 0) queueMicrotask(this.#feedInTick);
    else if (this.#isStopped) this.#readOn();
  };

  /** A tick from a microtask runs after all microtasks. */
  readonly #feedInTick = (): void => process.nextTick(this.#feed);

  #feedFrame(): void {
    const chunk = this.#chunks[0];
    const end = this.frames.next(chunk, this.#at);
    if (end === undefined) return this.refused();
    if (this.session.destroyed) return;
    const startMs = systemClock.monotonicMs();
    (nativeOf(this.session) as { receive(bytes: Buffer): void }).receive(chunk.subarray(this.#at, end));
    this.#spentMs += systemClock.monotonicMs() - startMs;
    this.#at = end < chunk.length ? end : 0;
    if (this.#at === 0) this.#drop(1);
  }

  #drop(count: number): void {
    for (let i = 0; i < count; i++) this.connection.keptBytes -= this.#chunks.shift()!.length + chunkOverheadBytes;
  }

  /** True: feeding goes on in a later turn. */
  #mustWait(): boolean {
    const { endedBlocks, count } = this.frames;
    const areFew = endedBlocks - this.#blocks < blocksTogetherMax && count - this.#frames < framesTogetherMax;
    if (areFew && this.#spentMs < togetherMsMax) return false;
    this.#spentMs = 0;
    this.#blocks = endedBlocks;
    this.#frames = count;
    const turn = this.turn();
    if (turn === undefined) return false;
    this.#isWaiting = true;
    void turn.then(() => {
      this.#isWaiting = false;
      process.nextTick(this.#feed);
    });
    return true;
  }

  /** Not while the socket cannot write: the session reads nothing from a client that does not read, and would not stop it again. */
  #readOn(): void {
    this.#cancelCheck?.();
    const handle = this.#handle;
    if (handle === null || this.#chunks.length > 0) return;
    this.#isStopped = handle.writeQueueSize > 0;
    if (this.#isStopped) this.#cancelCheck = systemClock.after(blockedCheckMs, () => this.#readOn(), { unref: true });
    else handle.readStart();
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
