import type { ClientHttp2Stream } from "node:http2";
import type { Clock } from "@corvo/protocol";

/**
 * These stay below nghttp2's limits on resets, which are 1,000 at once and 33 a second. Node can raise those, but it has no
 * option for nghttp2's limit on malformed requests. Such requests end with a reset too, so this allowance covers both limits.
 */
const resetsBurst = 800;
const msPerReset = 1000 / 25;

/**
 * A server of HTTP/2 ends a connection with all its streams when too many are cancelled. Clients decide when their
 * forwarded calls are cancelled, so a connection takes only as many streams as may all be cancelled at once.
 */
export class ResetAllowance {
  #open = 0;
  /** The monotonic time at which past resets no longer count. */
  #forgottenMs = 0;

  constructor(private readonly clock: Clock) {}

  get isIdle(): boolean {
    return this.#open === 0;
  }

  get hasRoom(): boolean {
    return this.#open + Math.max(0, this.#forgottenMs - this.clock.monotonicMs()) / msPerReset < resetsBurst;
  }

  add(stream: ClientHttp2Stream): void {
    this.#open++;
    stream.once("close", () => {
      this.#open--;
      if (stream.rstCode !== 0 || stream.aborted || !stream.readableEnded)
        this.#forgottenMs = Math.max(this.#forgottenMs, this.clock.monotonicMs()) + msPerReset;
    });
  }
}
