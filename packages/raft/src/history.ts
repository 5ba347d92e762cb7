// A summary of a log that is small enough to be sent in a message and stored in a snapshot. It has one span for each
// term in which data was logged. Two members can compare their logs with it, even after both have deleted the entries.

import { checksum, type LoggedEntry, type SnapshotMeta } from "@corvo/storage";
import { Cursor, setU64 } from "./layout.js";

/** The entries of one term, starting at the first one that contains data. */
export interface TermSpan {
  term: number;
  firstIndex: number;
  lastIndex: number;
  /** The checksum of the first entry. It tells two leaders of one term apart, which exist only if a voter lost data. */
  checksum: number;
}

/** Older spans are forgotten. */
const spansMax = 256;
const headBytes = 12;
const spanBytes = 28;

export class LogHistory {
  constructor(
    /** Nothing is known about this term and earlier ones. */
    private forgottenTerm = 0,
    /** The spans, oldest first. */
    private readonly spans: TermSpan[] = [],
  ) {}

  /** Returns the history of a log up to its snapshot. A snapshot that was restored from a backup has none. */
  static of(snapshot: SnapshotMeta | undefined): LogHistory {
    return snapshot?.history === undefined
      ? new LogHistory(snapshot?.term)
      : LogHistory.read(new Cursor(snapshot.history));
  }

  /** Reads what `encode` has written. Throws a RangeError if it is truncated. */
  static read(cursor: Cursor): LogHistory {
    const history = new LogHistory(cursor.u64());
    for (let count = cursor.u32(); count > 0; count--)
      history.spans.push({
        term: cursor.u64(),
        firstIndex: cursor.u64(),
        lastIndex: cursor.u64(),
        checksum: cursor.u32(),
      });
    return history;
  }

  encode(): Uint8Array {
    const bytes = new Uint8Array(headBytes + this.spans.length * spanBytes);
    const view = new DataView(bytes.buffer);
    setU64(view, 0, this.forgottenTerm);
    view.setUint32(8, this.spans.length, true);
    for (const [number, span] of this.spans.entries()) {
      const at = headBytes + number * spanBytes;
      setU64(view, at, span.term);
      setU64(view, at + 8, span.firstIndex);
      setU64(view, at + 16, span.lastIndex);
      view.setUint32(at + 24, span.checksum, true);
    }
    return bytes;
  }

  /** Follows the log, in which an entry replaces all entries from its index on. */
  add({ index, term, type, data }: LoggedEntry): void {
    const { spans } = this;
    while (spans.length > 0 && spans[spans.length - 1].firstIndex >= index) spans.pop();
    const last = spans.at(-1);
    if (last !== undefined) last.lastIndex = last.term === term ? index : Math.min(last.lastIndex, index - 1);
    if (last?.term === term || term <= this.forgottenTerm || type !== 0 || data.length === 0) return;
    spans.push({ term, firstIndex: index, lastIndex: index, checksum: checksum(data) });
    if (spans.length > spansMax) this.forgottenTerm = (spans.shift() as TermSpan).term;
  }

  /** Forgets everything, because a snapshot of this term has replaced the log. */
  resetTo(term: number): void {
    this.forgottenTerm = term;
    this.spans.length = 0;
  }

  /** Returns the history of the entries up to and including `index`. */
  through(index: number): LogHistory {
    const spans = this.spans
      .filter(({ firstIndex }) => firstIndex <= index)
      .map((span) => ({ ...span, lastIndex: Math.min(span.lastIndex, index) }));
    return new LogHistory(this.forgottenTerm, spans);
  }

  get newest(): TermSpan | undefined {
    return this.spans.at(-1);
  }

  /** Reports whether a span's term was forgotten to make room for later ones, and not because of a snapshot. */
  hasOutgrown({ term }: TermSpan): boolean {
    return term <= this.forgottenTerm && this.spans.length === spansMax;
  }

  /**
   * Compares this log with a span of another one. A log that `contains` the span also has all entries before it. A span
   * of a forgotten term counts as contained. A log that `lacks` it has none or only a part of it, and one that `conflicts`
   * has other entries of the same term.
   */
  compare(span: TermSpan): "contains" | "lacks" | "conflicts" {
    if (span.term <= this.forgottenTerm) return "contains";
    const own = this.spans.find(({ term }) => term === span.term);
    if (own === undefined) return "lacks";
    if (own.firstIndex !== span.firstIndex || own.checksum !== span.checksum) return "conflicts";
    return own.lastIndex >= span.lastIndex ? "contains" : "lacks";
  }
}
