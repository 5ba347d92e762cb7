// Buffers the output of one delivery and sends it in order. Output never fails a job, so nothing here throws: whatever
// cannot be stored is replaced by a warning.

import { OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { type CorvoError, isLeaseLost } from "../core/errors.js";
import type { JobOutput, LogLevel } from "../core/job-output.js";
import { jsonText } from "../core/json.js";
import { describe } from "../jobs/failure.js";
import { isServerFull } from "../steps/step-backend.js";
import type { StepHost } from "../steps/step-host.js";
import { itemBytesMin, takeBatch, totalBytes } from "../transport/batcher.js";

interface Entry {
  kind: OutputKind;
  step: string;
  text: string;
  dataJson?: string;
  level?: LogLevel;
  reset?: boolean;
}

const entryBytesMax = 64 * 1024;
/** Text of this length fits into an entry, because a UTF-16 unit takes at most 3 bytes. */
const textLengthMax = 20_000;
const bufferBytesMax = 8 * 1024 * 1024;

/** What the output needs to know about its delivery. */
interface Owner extends Pick<StepHost, "job" | "backend"> {
  readonly execution: { readonly isMuted: boolean } | undefined;
  readonly acknowledged: boolean;
  readonly state: "ready" | "running" | "finished" | "lost";
}

export class Output implements JobOutput {
  private buffer: { entry: Entry; bytes: number }[] = [];
  private bufferBytes = 0;
  private isOverflowing = false;
  /** The number of entries that have been sent under this lease. */
  private offset = 0;
  /** The steps that have written text or data. The first entry of any other step resets what it wrote before. */
  private readonly started = new Set<string>();
  /** The latest flush, until it has finished. */
  private flushing: Promise<void> | undefined;
  private isFlushQueued = false;
  private hasWarned = false;

  constructor(private readonly delivery: Owner) {
    // A replay does not repeat what the handler has written outside of steps, so it must not reset that either.
    if (delivery.job.stepsCursor !== "") this.started.add("");
  }

  write(step: string, text: string): void {
    if (text === "" && step !== "" && !this.started.has(step)) this.add({ kind: OutputKind.TEXT, step, text });
    for (let rest = text; rest !== "";) {
      const piece = prefix(rest);
      this.add({ kind: OutputKind.TEXT, step, text: piece });
      rest = rest.slice(piece.length);
    }
  }

  restart(step: string): void {
    this.started.delete(step);
  }

  data(step: string, value: unknown): void {
    const dataJson = this.serialized(step, () => jsonText(value ?? null, "value"), entryBytesMax);
    if (dataJson) this.add({ kind: OutputKind.DATA, step, text: "", dataJson });
  }

  log(step: string, level: LogLevel, message: string, fields?: object): void {
    const text = message.length > textLengthMax ? `${prefix(message)} [truncated]` : message;
    const room = entryBytesMax - Buffer.byteLength(text);
    const dataJson = fields && this.serialized(step, () => JSON.stringify(fields, loggable), room);
    this.add({ kind: OutputKind.LOG, step, text, level, dataJson });
  }

  /** Resolves when everything that was written so far has been sent, or returns undefined if it already has. */
  flush(): Promise<void> | undefined {
    if (this.buffer.length === 0 || this.isFlushQueued) return this.flushing;
    this.isFlushQueued = true;
    const flushing: Promise<void> = Promise.resolve(this.flushing).then(async () => {
      this.isFlushQueued = false;
      await this.sendBuffer();
      if (this.flushing === flushing) this.flushing = undefined;
    });
    this.flushing = flushing;
    return flushing;
  }

  private serialized(step: string, serialize: () => string, bytesMax: number): string | undefined {
    try {
      const json = serialize();
      if (Buffer.byteLength(json) <= bytesMax) return json;
      throw new RangeError(`It has ${Buffer.byteLength(json)} bytes, and an entry can have ${entryBytesMax}.`);
    } catch (thrown) {
      this.log(step, "warn", `A value was left out of the output. ${describe(thrown).error}`);
      return undefined;
    }
  }

  private add(entry: Entry): void {
    const { state, acknowledged, backend, execution } = this.delivery;
    if (state !== "running" || acknowledged || (entry.step === "" && execution?.isMuted)) return;
    backend.flushSoon(this);
    if (this.bufferBytes < bufferBytesMax) return this.push(entry);
    const text = "Some output was dropped, because the job wrote it faster than the worker could send it.";
    if (!this.isOverflowing) this.push({ kind: OutputKind.LOG, step: entry.step, level: "warn", text });
    this.isOverflowing = true;
  }

  private push(entry: Entry): void {
    let bytes = Buffer.byteLength(entry.text) + Buffer.byteLength(entry.dataJson ?? "");
    const last = this.buffer.at(-1);
    const continues =
      entry.kind === OutputKind.TEXT && last?.entry.kind === entry.kind && last.entry.step === entry.step;
    if (continues && this.started.has(entry.step) && last.bytes + bytes <= entryBytesMax) {
      last.entry.text += entry.text;
      last.bytes += bytes;
    } else {
      entry.reset = entry.kind !== OutputKind.LOG && !this.started.has(entry.step);
      if (entry.reset) this.started.add(entry.step);
      bytes += itemBytesMin + 3 * entry.step.length;
      this.buffer.push({ entry, bytes });
    }
    this.bufferBytes += bytes;
  }

  private async sendBuffer(): Promise<void> {
    const { job, backend } = this.delivery;
    const unsent = this.buffer;
    this.buffer = [];
    this.bufferBytes = 0;
    this.isOverflowing = false;
    while (unsent.length > 0) {
      const batch = takeBatch(unsent);
      const entries = batch.map(({ entry }) => entry);
      const chunk = { jobId: job.id, fence: BigInt(job.fence), offset: this.offset, entries };
      this.offset += entries.length;
      await backend.append(chunk, totalBytes(batch)).catch((error) => this.warn(error));
    }
  }

  private warn(error: CorvoError): void {
    if (this.hasWarned || isLeaseLost(error) || isServerFull(error) || error.reason === "CANCELLED") return;
    this.hasWarned = true;
    process.emitWarning(`Could not store the output of job ${this.delivery.job.id}: ${error.message}`, "CorvoWarning");
  }
}

/** Returns as much of the text as fits into an entry, without cutting a surrogate pair in half. */
function prefix(text: string): string {
  return text.slice(0, (text.codePointAt(textLengthMax - 1) ?? 0) > 0xffff ? textLengthMax - 1 : textLengthMax);
}

/** Converts the values that are common in log fields, but that JSON would lose or reject. */
function loggable(_key: string, value: unknown): unknown {
  if (value instanceof Error) return value.stack ?? value.message;
  return typeof value === "bigint" ? String(value) : value;
}
