// Keeps a replay from repeating what the handler has written outside of steps. Text and data have a position, which the
// server stores with the output. Log lines often contain times, so they depend on how far the replay has come instead.

import { OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import type { LogLevel } from "../core/job-output.js";
import type { StepHost } from "../steps/step-host.js";

export interface Entry {
  kind: OutputKind;
  step: string;
  text: string;
  dataJson?: string;
  level?: LogLevel;
  reset?: boolean;
  /** Describes the text and data outside of steps, up to and including this entry. */
  position?: string;
}

export class OutputReplay {
  /** True if readers already have the beginning of the handler's text and data, so that no entry may reset it. */
  isContinuing = false;
  private count = 0;
  private hash = 0x811c9dc5;
  /** The number of entries that earlier executions have written, until this execution has caught up with them. */
  private storedCount: number;
  private readonly texts: Entry[] = [];
  private readonly logs: Entry[] = [];

  constructor(
    private readonly delivery: Pick<StepHost, "job" | "execution">,
    private readonly write: (entry: Entry) => void,
  ) {
    this.storedCount = Number.parseInt(delivery.job.outputPosition, 10) || 0;
  }

  /** Writes an entry from outside of steps, or keeps it back. */
  add(entry: Entry): void {
    if (this.delivery.execution?.rollback) return;
    if (entry.kind === OutputKind.LOG)
      return this.delivery.execution?.replay.isOver === false ? void this.logs.push(entry) : this.write(entry);
    // This is the FNV-1a hash, which is cheap enough for every token of a stream.
    const content = `${entry.kind}${entry.dataJson ?? entry.text}\n`;
    for (let i = 0; i < content.length; i++) this.hash = Math.imul(this.hash ^ content.charCodeAt(i), 0x01000193);
    entry.position = `${++this.count}:${(this.hash >>> 0).toString(16)}`;
    if (this.storedCount === 0) return this.write(entry);
    this.texts.push(entry);
    if (this.count < this.storedCount) return;
    this.isContinuing = entry.position === this.delivery.job.outputPosition;
    if (this.isContinuing) this.texts.length = 0;
    this.writeTexts();
  }

  dropLogs(): void {
    this.logs.length = 0;
  }

  writeLogs(): void {
    for (const entry of this.logs.splice(0)) this.write(entry);
  }

  /** Call it when the handler is done. If its steps have stopped it, the next execution may still write the same text. */
  end(): void {
    const verdict = this.delivery.execution?.halt?.verdict;
    if (verdict?.call !== "suspend") this.writeLogs();
    if (!verdict) this.writeTexts();
  }

  private writeTexts(): void {
    this.storedCount = 0;
    for (const entry of this.texts.splice(0)) this.write(entry);
  }
}
