import type { TLSSocket } from "node:tls";

/** One read brings 64 KiB, so at most 256 records of this size. */
const smallBytes = 256;
const togetherMax = 256;

/**
 * Counts the TLS records of a connection in each turn of the event loop. Node decrypts all records of a read at once, up to 2,800,
 * and calls JavaScript for each. Only closing the connection stops that: see `stopReadWhenClosed`.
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

/** The native part of a TLS socket. `destroySSL` must not run within OpenSSL; the report of a record that was read never does. */
export interface TlsHandle {
  onread: () => void;
  destroySSL?(): void;
}

/** After `destroy` alone, Node would decrypt the rest of a read. `SessionInput` does the same for the records that it gets. */
export function stopReadWhenClosed(socket: TLSSocket): void {
  const { _destroy: destroy, _handle: handle } = socket as TLSSocket & { _handle: TlsHandle | null };
  if (handle === null) return;
  socket._destroy = (error, done) => {
    destroy.call(socket, error, done);
    handle.onread = () => handle.destroySSL?.();
  };
}
