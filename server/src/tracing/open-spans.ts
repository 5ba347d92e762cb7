import type { Span } from "./span.js";

/** Each takes about 700 bytes, and five bytes of a request can begin one. */
const openMax = 32_768;

/** The spans of all frames and batches that wait for their results. Above the limit, those of the oldest are dropped. */
export class OpenSpans {
  private readonly groups = new Set<SomeSpans>();
  private count = 0;

  added(group: SomeSpans): void {
    this.groups.add(group);
    if (++this.count <= openMax) return;
    const [oldest] = this.groups;
    oldest.take();
  }

  removed(group: SomeSpans, count: number): void {
    this.groups.delete(group);
    this.count -= count;
  }
}

type Placed = { item: number; span: Span };
const none: readonly Placed[] = [];

/** Open spans with the positions of their items. Items without a sampled trace have none. */
export class SomeSpans {
  private spans: Placed[] = [];

  constructor(private readonly open: OpenSpans) {}

  get isEmpty(): boolean {
    return this.spans.length === 0;
  }

  add(item: number, span: Span | undefined): void {
    if (span === undefined) return;
    this.spans.push({ item, span });
    this.open.added(this);
  }

  /** Removes all spans. A call that waits for its reader can keep this object for long. */
  take(): readonly Placed[] {
    const { spans } = this;
    if (spans.length === 0) return none;
    this.spans = [];
    this.open.removed(this, spans.length);
    return spans;
  }

  /** Ends all spans. `outcome`: the result of an item. */
  end(outcome: (item: number) => string, id: (item: number) => string = () => ""): void {
    const nowMs = this.isEmpty ? 0 : Date.now();
    for (const { item, span } of this.take()) {
      span.setPlain("corvo.outcome", outcome(item));
      const known = id(item);
      if (known !== "") span.setPlain("corvo.job_id", known);
      span.end(nowMs);
    }
  }

  /** Ends all spans with an error. `code`: that of the refusal. */
  fail(code: string): void {
    for (const { span } of this.take()) {
      span.setRefusal(code);
      span.end(Date.now());
    }
  }
}
