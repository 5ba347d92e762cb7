import type { Socket } from "node:net";
import type { SocketGuard } from "../core/connection-guard.js";

/** One read can bring 11,000 chunks, and each takes 2 µs. A chunk has two lines. */
export const linesTogetherMax = 128;
const lineEnd = Buffer.from("\r\n");

/**
 * Gives Node's parser of HTTP/1.1 its input. By itself, it would parse all that a read brings, and cannot be stopped.
 *
 * Its work grows with the lines that it gets: those of chunks and trailers. After each `linesTogetherMax`, the rest of the input goes
 * back to the socket and waits for its turn. It then counts as unread. A read counts as a line too: with TLS, each record is one.
 */
export class ParserInput {
  /** Since the last turn was asked for. */
  #lines = 0;
  #isWaiting = false;
  readonly #parse: (bytes: Buffer) => void;

  /** Make it in the tick in which Node's server got the socket. `turn`: see `SharedTurns.wait`. */
  constructor(
    private readonly connection: SocketGuard,
    private readonly turn: () => Promise<void> | undefined,
  ) {
    const { socket } = connection;
    this.#parse = socket.listeners("data").at(-1) as (bytes: Buffer) => void;
    // With a new listener, Node's parser no longer reads past the socket object.
    socket.off("data", this.#parse).on("data", this.#feed);
  }

  /** These lines do not count. */
  forgive(lines: number): void {
    this.#lines = Math.max(0, this.#lines - lines);
  }

  readonly #feed = (chunk: Buffer): void => {
    const { connection } = this;
    connection.keptBytes = 0;
    for (let at = 0; at < chunk.length && !connection.socket.destroyed; ) {
      if (this.#isHeldByNode() || this.#mustWait()) return this.#putBack(chunk.subarray(at));
      if (at === 0) this.#lines++;
      const from = at;
      at = this.#countLines(chunk, from);
      this.#parse(at - from === chunk.length ? chunk : chunk.subarray(from, at));
    }
  };

  /** Returns where the allowed lines end, or else the chunk. */
  #countLines(chunk: Buffer, from: number): number {
    let at = from;
    do {
      const found = chunk.indexOf(lineEnd, at);
      if (found < 0) return chunk.length;
      at = found + lineEnd.length;
    } while (++this.#lines < linesTogetherMax && at < chunk.length);
    return at;
  }

  /** True: a body or the responses are not being read. Node resumes the socket when they are. */
  #isHeldByNode(): boolean {
    const socket: Socket & { _paused?: boolean } = this.connection.socket;
    return socket.isPaused() || socket._paused === true;
  }

  /** True: feeding goes on in a later turn. Meanwhile, the reader of a body can resume the socket. */
  #mustWait(): boolean {
    if (this.#isWaiting || this.#lines < linesTogetherMax) return this.#isWaiting;
    this.#lines = 0;
    const turn = this.turn();
    if (turn === undefined) return false;
    this.#isWaiting = true;
    void turn.then(() => {
      this.#isWaiting = false;
      this.connection.socket.resume();
    });
    return true;
  }

  #putBack(rest: Buffer): void {
    const { socket } = this.connection;
    this.connection.keptBytes = rest.buffer.byteLength + socket.readableLength;
    socket.pause().unshift(rest);
  }
}
