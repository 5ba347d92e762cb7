// Keeps one HTTP/1.1 connection from holding the event loop with a flood of small chunks or trailers.

import type { SocketGuard } from "../limits/connection-guard.js";
import { isPausedByServer, takeParserInput } from "../node-patches/index.js";

/** One read can bring 11,000 chunks of two lines each, and one turn of the event loop can bring 32 reads. */
export const linesPerTurnMax = 128;
const lineEnd = Buffer.from("\r\n");

/**
 * Feeds Node's HTTP/1.1 parser its input. Reading by itself, the parser would handle everything that a read brings, and
 * could not be interrupted. Its work grows with the number of lines, such as those of chunks and trailers. After
 * `linesPerTurnMax` lines, the rest of the input goes back to the socket, counts as unread and waits for its turn. Each
 * read counts as a line too, because with TLS every record is a read.
 */
export class ParserInput {
  /** The lines parsed since we last asked for a turn. */
  #lines = 0;
  #isWaiting = false;
  readonly #parse: (bytes: Buffer) => void;

  /** Create this in the tick in which Node's server got the socket. For `turn`, see `SharedTurns.wait`. */
  constructor(
    private readonly connection: SocketGuard,
    private readonly turn: () => Promise<void> | undefined,
  ) {
    this.#parse = takeParserInput(connection.socket, this.#feed);
  }

  /** Takes lines off the count for this turn. */
  refund(lines: number): void {
    this.#lines = Math.max(0, this.#lines - lines);
  }

  readonly #feed = (chunk: Buffer): void => {
    const { connection } = this;
    connection.keptBytes = 0;
    for (let at = 0; at < chunk.length && !connection.socket.destroyed;) {
      if (isPausedByServer(connection.socket) || this.#mustWait()) return this.#putBack(chunk.subarray(at));
      if (at === 0) this.#lines++;
      const from = at;
      at = this.#countLines(chunk, from);
      this.#parse(at - from === chunk.length ? chunk : chunk.subarray(from, at));
    }
  };

  /** Returns the offset after the last line that this turn allows, or the end of the chunk. */
  #countLines(chunk: Buffer, from: number): number {
    let at = from;
    do {
      const found = chunk.indexOf(lineEnd, at);
      if (found < 0) return chunk.length;
      at = found + lineEnd.length;
    } while (++this.#lines < linesPerTurnMax && at < chunk.length);
    return at;
  }

  /**
   * Returns true if the input has to wait for a later turn. The reader of a body can resume the socket in the meantime.
   */
  #mustWait(): boolean {
    if (this.#isWaiting || this.#lines < linesPerTurnMax) return this.#isWaiting;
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
