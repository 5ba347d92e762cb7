import { randomBytes } from "node:crypto";
import { copyFew, spanIdBytes, traceIdBytes, viewOf } from "./context-bytes.js";

/** Random bytes are drawn and converted to digits for many IDs at once. */
const stockBytes = 16_384;

/** IDs for spans, and for new traces that are sampled. */
export class Ids {
  readonly spans = new IdStock(spanIdBytes, () => randomBytes(stockBytes));
  /** Samplers that use the ID also sample them, here and in other programs. */
  readonly traces = new IdStock(traceIdBytes, () => this.sampledIds());

  /** `bound`: OpenTelemetry's ratio sampler takes a trace if the XOR of the four words of its ID is below this. */
  constructor(private readonly bound: number) {}

  private sampledIds(): Buffer {
    const bytes = randomBytes(stockBytes);
    const words = new DataView(bytes.buffer, bytes.byteOffset, stockBytes);
    for (let at = 0; at < stockBytes; at += 16) {
      const others = words.getInt32(at) ^ words.getInt32(at + 4) ^ words.getInt32(at + 8);
      words.setInt32(at + 12, others ^ Math.floor(Math.random() * this.bound));
    }
    return bytes;
  }
}

/** IDs of one length, in hexadecimal digits. */
class IdStock {
  private digits = "";
  private readonly bytes = Buffer.allocUnsafeSlow(2 * stockBytes);
  private readonly view = viewOf(this.bytes);
  private at = 0;

  constructor(
    private readonly length: number,
    private readonly draw: () => Buffer,
  ) {}

  text(): string {
    const at = this.next();
    return this.digits.slice(at, at + this.length);
  }

  put(to: DataView, toAt: number): void {
    copyFew(this.view, this.next(), this.length, to, toAt);
  }

  private next(): number {
    if (this.at === this.digits.length) {
      this.digits = this.draw().toString("hex");
      this.bytes.write(this.digits, "latin1");
      this.at = 0;
    }
    this.at += this.length;
    return this.at - this.length;
  }
}
