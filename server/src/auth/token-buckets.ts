// Implements rate limits with token buckets, and builds the error for a caller who exceeds one.

import { type RpcError, rejected } from "@corvo/transport";

/** The sustained rate in calls per second and the burst size, for reads and for writes. */
export interface Limits {
  readRps: number;
  readBurst: number;
  writeRps: number;
  writeBurst: number;
}

/** A token bucket, which starts full and refills at a constant rate. */
export class Bucket {
  private tokens = Number.POSITIVE_INFINITY;
  private sinceMs = 0;
  /** The time at which the bucket will be full again, in milliseconds. */
  fullAtMs = 0;

  /**
   * Takes `cost` tokens and returns 0. If there are too few, it takes nothing and returns the milliseconds until there
   * are enough. A cost above `burst` could never be met, so it is accepted as soon as one token is available. The
   * balance then goes negative, which delays later calls.
   */
  take(cost: number, rps: number, burst: number, nowMs: number): number {
    this.tokens = Math.min(burst, this.tokens + ((nowMs - this.sinceMs) * rps) / 1000);
    this.sinceMs = nowMs;
    const needed = cost > burst ? 1 : cost;
    if (this.tokens < needed) return ((needed - this.tokens) / rps) * 1000;
    this.tokens -= cost;
    this.fullAtMs = nowMs + ((burst - this.tokens) / rps) * 1000;
    return 0;
  }
}

/** Holds one client's buckets for reads and for writes. */
class Client {
  readonly read = new Bucket();
  readonly write = new Bucket();
  /** How many reads have taken their token without getting a response, and have not been sent again yet. */
  prepaidReads = 0;
}

/** How often the rate limiter removes clients whose token buckets have refilled completely, in milliseconds. */
const sweepIntervalMs = 10 * 60_000;
/**
 * The maximum number of clients that the rate limiter tracks. Beyond that, the oldest client is removed, and starts
 * with full token buckets if it calls again.
 */
const clientsMax = 100_000;

/** Keeps a token bucket for each client's reads, and another for its writes. */
export class RateLimiter {
  private clients = new Map<string, Client>();
  private sweptMs = 0;

  constructor(private readonly nowMs: () => number) {}

  /** Takes `cost` tokens from a client's bucket. Returns an error if there are too few, and otherwise undefined. */
  spend(client: string, kind: "read" | "write", cost: number, limits: Limits): RpcError | undefined {
    const nowMs = this.nowMs();
    if (nowMs - this.sweptMs > sweepIntervalMs) this.sweep(nowMs);
    let one = this.clients.get(client);
    if (one === undefined) {
      if (this.clients.size >= clientsMax) this.clients.delete(this.clients.keys().next().value!);
      this.clients.set(client, (one = new Client()));
    }
    const waitMs =
      kind === "read"
        ? one.read.take(cost, limits.readRps, limits.readBurst, nowMs)
        : one.write.take(cost, limits.writeRps, limits.writeBurst, nowMs);
    return waitMs === 0 ? undefined : rateLimited(waitMs);
  }

  /** Keeps the token of a read for its repetition. A client can save at most `max` tokens in this way. */
  prepayRead(client: string, max: number): void {
    const one = this.clients.get(client);
    if (one !== undefined && one.prepaidReads < max) one.prepaidReads++;
  }

  /** Uses up one of the client's prepaid reads, and returns false if it has none. */
  takePrepaidRead(client: string): boolean {
    const one = this.clients.get(client);
    if (one === undefined || one.prepaidReads === 0) return false;
    one.prepaidReads--;
    return true;
  }

  private sweep(nowMs: number): void {
    this.sweptMs = nowMs;
    for (const [key, { read, write }] of this.clients)
      if (nowMs >= Math.max(read.fullAtMs, write.fullAtMs)) this.clients.delete(key);
  }
}

/**
 * Returns the error for an exceeded rate limit. REST sends it as 429, by default with `Retry-After: 1` as in Corvo 0.3.
 * RPC sends `resource_exhausted`, with the delay both in Corvo's error detail and in `google.rpc.RetryInfo`.
 */
export function rateLimited(waitMs: number, message = "rate limit exceeded", restRetryAfter = "1"): RpcError {
  const ms = Math.max(1, Math.min(Math.ceil(waitMs), 3_600_000));
  return rejected("RATE_LIMITED", message, {
    retryAfterMs: ms,
    restRetryAfter,
    details: [{ type: "google.rpc.RetryInfo", value: retryInfo(ms) }],
  });
}

/** Encodes a `google.rpc.RetryInfo` message, whose only field is `Duration retry_delay = 1`. */
function retryInfo(ms: number): Uint8Array {
  const duration = [0x08, ...varint(Math.floor(ms / 1000)), 0x10, ...varint((ms % 1000) * 1_000_000)];
  return Uint8Array.from([0x0a, duration.length, ...duration]);
}

function varint(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128);
  bytes.push(rest);
  return bytes;
}
