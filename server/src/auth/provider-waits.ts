// Bounds the memory that requests use while the server fetches an identity provider's signing keys.

import { type ClientNames, SharedLimit } from "@corvo/transport";

/**
 * The maximum number of token verifications that may wait for the identity provider's signing keys. Each keeps a
 * request with up to 41 KiB of headers in memory. One client address may use half of this limit.
 */
const waitsMax = 2048;

/**
 * Limits how many token verifications may wait for an identity provider's signing keys. The limits on connections and
 * streams do not cover this, because a verification keeps its request in memory even after the caller disconnects.
 */
export class ProviderWaits {
  readonly #limit: SharedLimit;

  constructor(
    private readonly namesOf: ClientNames,
    max = waitsMax,
  ) {
    this.#limit = new SharedLimit(max);
  }

  /**
   * Runs `check`, which verifies a token. If too many verifications are already waiting for the provider's signing
   * keys, `check` is called with `mayWait` set to false and can use only cached keys. A flood of forged tokens
   * therefore cannot lock out users whose tokens were signed with a cached key.
   */
  async during<T>(peer: string, check: (mayWait: boolean) => Promise<T>): Promise<T> {
    const client = this.namesOf(undefined, peer);
    if (!this.#limit.add(client, 1)) return check(false);
    try {
      return await check(true);
    } finally {
      this.#limit.add(client, -1);
    }
  }
}
