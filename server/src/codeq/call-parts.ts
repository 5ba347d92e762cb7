// Lets a long-lived call, such as a stream, run many short operations without accumulating their abort handlers.

import type { Call } from "@corvo/transport";

interface Shared {
  readonly aborts: Set<() => void>;
  over: boolean;
}

/**
 * Runs short operations, called parts, within a long-lived call such as a stream. The abort handlers that a part
 * registers are removed when the part ends, so they do not pile up on a call that stays open for months.
 */
export class CallParts {
  private readonly shared: Shared = { aborts: new Set(), over: false };

  constructor(private readonly whole: Call) {
    whole.onAbort(() => this.abort());
  }

  /** Aborts the operations that are running. Operations that `run` starts later are aborted from the start. */
  abort(): void {
    this.shared.over = true;
    for (const run of [...this.shared.aborts]) run();
  }

  /**
   * Runs `work` on behalf of `principal`. `work` gets its own `Call` object, whose abort handlers are removed when
   * `work` ends.
   */
  async run<T>(work: (call: Call) => Promise<T>, principal = this.whole.principal): Promise<T> {
    const part = new Part(this.whole, this.shared, principal);
    try {
      return await work(part);
    } finally {
      part.forget();
    }
  }
}

/**
 * The `Call` object for one operation within a long-lived call. It has its own principal and abort handlers, and
 * delegates everything else to the long-lived call. Deriving it with `Object.create` would be slower, because V8 would
 * create a hidden class for each instance.
 */
class Part implements Call {
  private own: (() => void)[] | undefined;

  constructor(
    private readonly whole: Call,
    private readonly shared: Shared,
    public principal: unknown,
  ) {}

  get aborted(): boolean {
    return this.shared.over;
  }
  onAbort(run: () => void): void {
    if (this.shared.over) return run();
    (this.own ??= []).push(run);
    this.shared.aborts.add(run);
  }
  forget(): void {
    if (this.own !== undefined) for (const run of this.own) this.shared.aborts.delete(run);
  }

  get method(): Call["method"] {
    return this.whole.method;
  }
  get protocol(): Call["protocol"] {
    return this.whole.protocol;
  }
  get rest(): Call["rest"] {
    return this.whole.rest;
  }
  get peer(): string {
    return this.whole.peer;
  }
  get deadlineMs(): number | undefined {
    return this.whole.deadlineMs;
  }
  header(name: string): string | undefined {
    return this.whole.header(name);
  }
  headers(): ReturnType<Call["headers"]> {
    return this.whole.headers();
  }
  addHeader(name: string, value: string): void {
    this.whole.addHeader(name, value);
  }
  addTrailer(name: string, value: string): void {
    this.whole.addTrailer(name, value);
  }
}
