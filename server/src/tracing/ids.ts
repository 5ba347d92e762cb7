import { randomBytes } from "node:crypto";

/** Random bytes are drawn and converted to text for many IDs at once. */
const stockBytes = 4096;

/** IDs for spans, and for new traces that are sampled. */
export class Ids {
  private spans = "";
  private traces = "";
  private spanAt = 0;
  private traceAt = 0;

  /** `bound`: OpenTelemetry's ratio sampler takes a trace if the XOR of the four words of its ID is below this. */
  constructor(private readonly bound: number) {}

  spanId(): string {
    if (this.spanAt === this.spans.length) {
      this.spans = randomBytes(stockBytes).toString("hex");
      this.spanAt = 0;
    }
    this.spanAt += 16;
    return this.spans.slice(this.spanAt - 16, this.spanAt);
  }

  /** Samplers that use the ID also sample it, here and in other programs. */
  traceId(): string {
    if (this.traceAt === this.traces.length) {
      this.traces = this.sampledIds().toString("hex");
      this.traceAt = 0;
    }
    this.traceAt += 32;
    return this.traces.slice(this.traceAt - 32, this.traceAt);
  }

  private sampledIds(): Buffer {
    const bytes = randomBytes(stockBytes);
    for (let at = 0; at < stockBytes; at += 16) {
      const others = bytes.readInt32BE(at) ^ bytes.readInt32BE(at + 4) ^ bytes.readInt32BE(at + 8);
      bytes.writeInt32BE(others ^ Math.floor(Math.random() * this.bound), at + 12);
    }
    return bytes;
  }
}
