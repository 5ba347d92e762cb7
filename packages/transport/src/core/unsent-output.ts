import type { Http2Session, Http2Stream } from "node:http2";
import type { SocketGuard } from "./connection-guard.js";
import { nativeOf } from "./native-session.js";

type Done = (error?: Error | null) => void;

interface Kept {
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
  /** They are free when the socket has sent this many bytes in all. */
  readonly untilBytes: number;
  readonly release: () => void;
}

/** Counters of the native part of a socket. */
interface Handle {
  bytesWritten: number;
  writeQueueSize: number;
}

/**
 * Keeps the output of destroyed HTTP/2 streams until the socket has sent it.
 *
 * For a part of a chunk, Node gives the socket a pointer that does not keep the chunk alive. When the stream is destroyed,
 * Node reports the write as done. If the socket is blocked, it later sends whatever is in that memory by then, such as
 * requests of other callers with their keys. Node 24 still does this. TLS copies the bytes, and is not affected.
 */
export class UnsentOutput {
  readonly #kept: Kept[] = [];
  /** Its memory has the headers of the frames. Only until the socket closes: it can keep this object alive. */
  session: object | undefined;

  constructor(
    private readonly connection: SocketGuard,
    session: Http2Session,
  ) {
    this.session = nativeOf(session);
    connection.socket.once("close", () => {
      this.session = undefined;
      this.release();
    });
  }

  /** Call it for each new stream, before its first write. */
  watch(stream: Http2Stream): void {
    // Node would copy a string to memory that cannot be kept.
    (stream as unknown as { _writableState: { decodeStrings: boolean } })._writableState.decodeStrings = true;
    const { _write, _writev } = stream;
    stream._write = (chunk, encoding, done) => _write.call(stream, chunk, encoding, this.#after(stream, [chunk], done));
    stream._writev = (list, done) => {
      const chunks = list.map(({ chunk }) => chunk);
      _writev!.call(stream, list, this.#after(stream, chunks, done));
    };
  }

  /** Frees what has been sent. Call it regularly. */
  release(): void {
    const handle = this.#handle;
    const sentBytes = handle ? handle.bytesWritten - handle.writeQueueSize : Number.POSITIVE_INFINITY;
    while (this.#kept.length > 0 && this.#kept[0].untilBytes <= sentBytes) {
      const { bytes, release } = this.#kept.shift()!;
      this.connection.keptBytes -= bytes;
      release();
    }
  }

  /** The callback waits too, because a writer may reuse its buffer after it. */
  #after(stream: Http2Stream, chunks: readonly Uint8Array[], done: Done): Done {
    return (error) => {
      const handle = stream.destroyed ? this.#handle : undefined;
      if (!handle || handle.writeQueueSize === 0) return done(error);
      const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
      this.connection.keptBytes += bytes;
      this.#kept.push({ chunks, bytes, untilBytes: handle.bytesWritten, release: () => done(error) });
    };
  }

  get #handle(): Handle | null | undefined {
    return (this.connection.socket as unknown as { _handle?: Handle | null })._handle;
  }
}
