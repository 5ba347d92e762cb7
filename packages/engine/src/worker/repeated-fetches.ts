import { type Refusal, refuse } from "@corvo/protocol";

/** Shorter responses are not counted. */
const shortBytesMax = 64 * 1024;
/** The server looks so often for responses that are not read. */
const periodMs = 250;
/** For a namespace in one period. The response that passes it is the last one. */
const periodBytesMax = 32 * 1024 * 1024;

/**
 * Limits the remembered responses of fetches that are given again. A request of 100 bytes gets a copy of 4 MiB, and one
 * entry can have thousands of them. Not part of the state: it decides only about responses.
 */
export class RepeatedFetches {
  #period = 0;
  readonly #bytes = new Map<number, number>();

  /** Counts a response. If there is no room, the error does not say that nothing was executed: the first request was. */
  refusal(namespace: number, bytes: number, nowMs: number): Refusal | undefined {
    if (bytes <= shortBytesMax) return undefined;
    const period = Math.floor(nowMs / periodMs);
    if (period !== this.#period) this.#bytes.clear();
    this.#period = period;
    const given = this.#bytes.get(namespace) ?? 0;
    if (given >= periodBytesMax)
      return refuse("OUTCOME_UNKNOWN", "too many long responses are being repeated; send the same request again", {
        retryAfterMs: periodMs,
      });
    this.#bytes.set(namespace, given + bytes);
    return undefined;
  }
}
