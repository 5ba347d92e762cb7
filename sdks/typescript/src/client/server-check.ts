// Makes sure that the server is not a Corvo 0.3 before a client sends its first job. Such a server would accept the job
// and ignore the options that it does not know. Unlike its successors, it lists no features.
import type { GetServerInfoResponse } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { CallOptions } from "../core/calls.js";
import { CorvoError } from "../core/errors.js";
import { pause } from "../core/retry.js";
import { isWorkerd } from "../core/workerd.js";

/** The first calls of a client wait in a line, so that they keep their order and only one of them asks at a time. */
export class ServerCheck {
  private hasPassed = false;
  private waiting = 0;
  /** Resolves when all calls that are in the line have left it. */
  private line: Promise<unknown> = Promise.resolve();

  constructor(private readonly ask: (options: CallOptions) => Promise<GetServerInfoResponse>) {}

  get isDone(): boolean {
    return this.hasPassed && this.waiting === 0;
  }

  /** Resolves with what is left of `timeoutMs`. Rejects with the reason `UNSUPPORTED` if the server is too old. */
  async pass(timeoutMs: number, signal: AbortSignal | undefined): Promise<number> {
    if (this.isDone) return timeoutMs;
    const untilMs = performance.now() + timeoutMs;
    const leftMs = () => Math.max(1, untilMs - performance.now());
    const turn = new AbortController();
    const before = (isWorkerd ? Promise.resolve() : this.line).then(() => turn.abort());
    const check = pause(timeoutMs, signal, turn.signal).then(() => this.check({ signal, requestTimeoutMs: leftMs() }));
    this.line = before.then(() => check).catch(() => {});
    this.waiting++;
    return check.then(leftMs).finally(() => this.waiting--);
  }

  private async check(options: CallOptions): Promise<void> {
    if (this.hasPassed) return;
    const { features, serverVersion } = await this.ask(options);
    if (features.length === 0)
      throw new CorvoError(
        `This SDK needs Corvo 0.5 or newer, but the server is version ${serverVersion}. Upgrade the server.`,
        { code: "unimplemented", reason: "UNSUPPORTED" },
      );
    this.hasPassed = true;
  }
}
