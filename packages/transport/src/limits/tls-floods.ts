// Detects two ways in which a TLS client can waste the server's CPU time with hardly any data: tiny records, and
// constant key updates.

import type { TLSSocket } from "node:tls";
import type { Clock } from "@corvo/protocol";

/** One read brings 64 KiB, which is at most 256 records of this size. */
const smallBytes = 256;
const togetherMax = 256;

/**
 * Counts a connection's small TLS records in each turn of the event loop. Node decrypts all records of a read at once,
 * up to 2,800, and calls JavaScript for each. Only closing the connection stops that.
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

/** Clients renew their keys after gigabytes, or never. */
const keysMax = 16;
const periodMs = 60_000;

/**
 * Calls `exceeded` once if a connection renews its keys too often (RFC 8446 §4.6.3). Each such record makes OpenSSL
 * derive keys, and has no plaintext that another limit could count. Node reports it only as a new secret for the key
 * log; the secret is not read here.
 */
export function limitKeyUpdates(socket: TLSSocket, clock: Clock, exceeded: () => void): void {
  let sinceMs = clock.monotonicMs();
  let keys = 0;
  socket.on("keylog", () => {
    const nowMs = clock.monotonicMs();
    if (nowMs - sinceMs > periodMs) [sinceMs, keys] = [nowMs, 0];
    if (++keys === keysMax + 1) exceeded();
  });
}
