import { type ClientRequest, type IncomingMessage, request } from "node:http";

export interface Event {
  id: string;
  event: string;
  // biome-ignore lint/suspicious/noExplicitAny: tests read whatever came
  data: any;
}

/** A client for server-sent events. */
export class Reader {
  readonly events: Event[] = [];
  readonly comments: string[] = [];
  response!: IncomingMessage;
  private readonly request: ClientRequest;
  private wake = (): void => {};

  constructor(url: string, headers: Record<string, string> = {}) {
    this.request = request(url, { headers, agent: false });
  }

  async open(): Promise<this> {
    this.response = await new Promise<IncomingMessage>((resolve, reject) => {
      this.request.once("response", resolve).once("error", reject).end();
    });
    let rest = "";
    this.response.on("data", (chunk: Buffer) => {
      const blocks = (rest + chunk.toString()).split("\n\n");
      rest = blocks.pop()!;
      for (const block of blocks) this.take(block);
      this.wake();
    });
    this.response.on("error", () => {});
    return this;
  }

  private take(block: string): void {
    if (block.startsWith(":")) return void this.comments.push(block);
    const lines = Object.fromEntries(
      block.split("\n").map((line) => [line.slice(0, line.indexOf(": ")), line.slice(line.indexOf(": ") + 2)]),
    );
    this.events.push({ id: lines.id, event: lines.event, data: JSON.parse(lines.data) });
  }

  async until(done: (events: Event[]) => boolean): Promise<Event[]> {
    while (!done(this.events)) await new Promise<void>((resolve) => (this.wake = resolve));
    return this.events;
  }

  close(): void {
    this.request.destroy();
  }
}
