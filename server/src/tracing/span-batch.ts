import type { SpanSink } from "./span.js";

/** About 2,500 spans of jobs. The longest span, with all its links, has 20 KB. */
export const batchBytes = 1024 * 1024;
/** How long a span waits for a full batch: the default of OpenTelemetry. */
const batchMs = 5000;
const comma = 0x2c;

/** Collects spans as UTF-8, separated by commas. As strings, each collection of garbage would copy them. */
export class SpanBatch implements SpanSink {
  private readonly bytes = Buffer.allocUnsafeSlow(batchBytes);
  private length = 0;
  private timer: NodeJS.Timeout | undefined;

  /** `send` must copy the bytes that it keeps. */
  constructor(private readonly send: (spans: Uint8Array) => void) {}

  add(json: string): void {
    this.makeRoom(3 * json.length);
    this.length += this.bytes.write(json, this.length);
  }

  addEncoded(json: Uint8Array): void {
    this.makeRoom(json.length);
    this.bytes.set(json, this.length);
    this.length += json.length;
  }

  private makeRoom(bytes: number): void {
    if (this.length + bytes >= batchBytes) this.flush();
    if (this.length === 0) this.timer = setTimeout(() => this.flush(), batchMs).unref();
    else this.bytes[this.length++] = comma;
  }

  flush(): void {
    if (this.length === 0) return;
    clearTimeout(this.timer);
    this.send(this.bytes.subarray(0, this.length));
    this.length = 0;
  }
}
