// Collects the resources that the server opens while it starts, so that they can be closed in reverse order.

export interface Closable {
  close(): void | Promise<void>;
}

/**
 * Holds opened resources and closes them in reverse order, whether the server stops or a later step of its start fails.
 * Unlike with `AsyncDisposableStack`, a second call of `close` waits for the first, and an error keeps its message.
 */
export class Closers {
  private readonly opened: Closable[] = [];
  private closing: Promise<void> | undefined;

  add<T extends Closable>(one: T): T {
    this.opened.push(one);
    return one;
  }

  /** Closes every resource once. If one fails, the others are still closed, and then the first error is thrown. */
  close(): Promise<void> {
    return (this.closing ??= this.closeAll());
  }

  private async closeAll(): Promise<void> {
    const failures: unknown[] = [];
    for (const one of this.opened.reverse()) {
      try {
        await one.close();
      } catch (cause) {
        failures.push(cause);
      }
    }
    if (failures.length > 0) throw failures[0];
  }
}
