import { type ClientNames, SharedLimit } from "@corvo/transport";

/** Each keeps its request, which has up to 41 KiB of headers. One address gets half of them. */
const waitsMax = 2048;

/**
 * Limits the checks of tokens that may wait for the keys of an identity provider. The limits of connections and streams do
 * not suffice: a check keeps its request until it ends, also if the caller has left.
 */
export class ProviderWaits {
  readonly #limit: SharedLimit;

  constructor(
    private readonly namesOf: ClientNames,
    max = waitsMax,
  ) {
    this.#limit = new SharedLimit(max);
  }

  /** Without room, the check runs too, but must not wait. So invented tokens do not lock out those whose key is known. */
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
