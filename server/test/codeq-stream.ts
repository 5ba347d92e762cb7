import type { Transport } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { cleanUps } from "./clean-up.js";

export function transportTo({ url }: { url: string }): Transport {
  const sessionManager = new Http2SessionManager(url);
  cleanUps.push(() => sessionManager.abort());
  return createGrpcTransport({ baseUrl: url, sessionManager });
}

/** An open stream as codeQ's SDK has it: events go out at any time, and answers come in any order. */
export class Stream<Event, Answer> {
  private readonly waiting: Event[] = [];
  private wake = (): void => {};
  private closed = false;
  private readonly answers: AsyncIterator<Answer>;

  constructor(open: (events: AsyncIterable<Event>) => AsyncIterable<Answer>) {
    this.answers = open(this.events())[Symbol.asyncIterator]();
  }

  private async *events(): AsyncGenerator<Event> {
    for (;;) {
      for (let next = this.waiting.shift(); next !== undefined; next = this.waiting.shift()) yield next;
      if (this.closed) return;
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
  }

  send(event: Event): void {
    this.waiting.push(event);
    this.wake();
  }
  close(): void {
    this.closed = true;
    this.wake();
  }
  async next(): Promise<Answer | undefined> {
    const { done, value } = await this.answers.next();
    return done ? undefined : value;
  }
}
