import type { Call } from "@corvo/transport";

/** Runs parts of a call that can last for months. What a part registers is forgotten when it ends. */
export class CallParts {
  private readonly aborts = new Set<() => void>();
  private over = false;

  constructor(private readonly whole: Call) {
    whole.onAbort(() => this.abort());
  }

  /** Ends what waits in the parts that run, and in later ones. */
  abort(): void {
    this.over = true;
    for (const run of [...this.aborts]) run();
  }

  /** `principal`: for whom it runs. */
  async run<T>(part: (call: Call) => Promise<T>, principal = this.whole.principal): Promise<T> {
    const own = new Set<() => void>();
    try {
      return await part(this.callFor(own, principal));
    } finally {
      for (const run of own) this.aborts.delete(run);
    }
  }

  private callFor(own: Set<() => void>, principal: unknown): Call {
    const { aborts, whole } = this;
    const isOver = (): boolean => this.over;
    return Object.create(whole, {
      principal: { value: principal },
      peer: { value: whole.peer },
      checkedRequest: { value: undefined },
      aborted: { get: isOver },
      onAbort: {
        value(run: () => void) {
          if (isOver()) return run();
          own.add(run);
          aborts.add(run);
        },
      },
    }) as Call;
  }
}
