import type { TLSSocket } from "node:tls";

/** One read brings 64 KiB, so at most 256 records of this size. */
const smallBytes = 256;
const togetherMax = 256;

/**
 * Counts the TLS records of a connection in each turn of the event loop. Node decrypts all records of a read at once, up to 2,800,
 * and calls JavaScript for each. Only `closeAtOnce` stops that.
 */
export class SmallRecords {
  #count = 0;

  /** `exceeded` must close the connection. */
  constructor(private readonly exceeded: () => void) {}

  add(bytes: number): void {
    if (bytes >= smallBytes) return;
    if (this.#count === 0) setImmediate(this.#reset);
    if (++this.#count === togetherMax + 1) this.exceeded();
  }

  readonly #reset = (): void => {
    this.#count = 0;
  };
}

/** Call it for a record that was read, not from a callback within OpenSSL. After `destroy` alone, Node decrypts the rest of the read. */
export function closeAtOnce(socket: TLSSocket): void {
  const { _handle: handle } = socket as unknown as { _handle: { destroySSL?(): void } | null };
  socket.destroy();
  handle?.destroySSL?.();
}
