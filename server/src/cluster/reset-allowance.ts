import type { ClientHttp2Stream } from "node:http2";

/** Below those of nghttp2, which are 1,000 and 33. Node 20 has no option for them. */
const resetsBurst = 800;
const msPerReset = 1000 / 25;

/**
 * A server of HTTP/2 ends a connection with all its streams when too many are cancelled. Clients decide when their
 * forwarded calls are cancelled, so a connection takes only as many streams as may all be cancelled at once.
 */
export class ResetAllowance {
  #open = 0;
  /** When past resets count no more, as `performance.now()`. */
  #forgottenMs = 0;

  get isIdle(): boolean {
    return this.#open === 0;
  }

  get hasRoom(): boolean {
    return this.#open + Math.max(0, this.#forgottenMs - performance.now()) / msPerReset < resetsBurst;
  }

  add(stream: ClientHttp2Stream): void {
    this.#open++;
    stream.once("close", () => {
      this.#open--;
      if (stream.rstCode !== 0 || stream.aborted || !stream.readableEnded)
        this.#forgottenMs = Math.max(this.#forgottenMs, performance.now()) + msPerReset;
    });
  }
}
