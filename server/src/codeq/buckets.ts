// Implements the rate limits of the codeQ settings with token buckets.

import { type RpcError, rejected } from "@corvo/transport";
import type { BucketSettings } from "../config/codeq/settings.js";

interface Bucket {
  tokens: number;
  atMs: number;
}

/** The operations that can be rate limited. The names are those that codeQ uses. */
export type LimitedOperation = "create_task" | "claim" | "cleanup" | "queue_ready" | "task_result";

/** Each time this many requests have been counted, the token buckets that are full again are deleted to save memory. */
const checkedEvery = 1000;

/**
 * Rate limits one kind of request with token buckets. Each authentication token, or each webhook URL, has its own
 * bucket.
 */
export class Buckets {
  private readonly all = new Map<string, Bucket>();
  private spent = 0;

  constructor(
    private readonly scope: string,
    private readonly settings: BucketSettings,
    private readonly nowMs: () => number,
    /** Called whenever a request exceeds the rate limit. */
    private readonly onLimit: (scope: string, operation: LimitedOperation) => void,
  ) {}

  /** Reports whether a limit is configured. */
  get isOn(): boolean {
    return this.settings.requestsPerMinute > 0 && this.settings.burstSize > 0;
  }

  /** Counts a request, and returns an error if it exceeds the limit. */
  refusal(key: string, operation: LimitedOperation): RpcError | undefined {
    const waitMs = this.waitMs(key, operation);
    if (waitMs === 0) return undefined;
    const seconds = Math.max(1, Math.ceil(waitMs / 1000));
    return rejected("RATE_LIMITED", "rate limit exceeded", {
      restRetryAfter: String(seconds),
      restErrorFields: { scope: this.scope, operation, retryAfterSeconds: seconds },
    });
  }

  /**
   * Counts a request against the rate limit for `key`, and returns 0 if the request is allowed. Otherwise it counts
   * nothing, and returns the milliseconds until a request will be allowed.
   */
  waitMs(key: string, operation: LimitedOperation): number {
    if (!this.isOn) return 0;
    const { requestsPerMinute, burstSize } = this.settings;
    const now = this.nowMs();
    const perMs = requestsPerMinute / 60_000;
    if (++this.spent % checkedEvery === 0) this.forgetFull(now, perMs);
    const bucket = this.all.get(key) ?? { tokens: burstSize, atMs: now };
    this.all.set(key, bucket);
    bucket.tokens = Math.min(burstSize, bucket.tokens + (now - bucket.atMs) * perMs);
    bucket.atMs = now;
    if (bucket.tokens < 1) {
      this.onLimit(this.scope, operation);
      return (1 - bucket.tokens) / perMs;
    }
    bucket.tokens--;
    return 0;
  }

  private forgetFull(now: number, perMs: number): void {
    for (const [key, { tokens, atMs }] of this.all)
      if (tokens + (now - atMs) * perMs >= this.settings.burstSize) this.all.delete(key);
  }
}
