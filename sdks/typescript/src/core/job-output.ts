// The output of a running job, as loggers and steps see it. The worker implements it.

export type LogLevel = "debug" | "info" | "warn" | "error";

/** `step` is the name of the step that writes, or an empty string outside of steps. */
export interface JobOutput {
  write(step: string, text: string): void;
  /** Makes the step's next text or data replace what it has written so far. */
  restart(step: string): void;
  data(step: string, value: unknown): void;
  log(step: string, level: LogLevel, message: string, fields?: object): void;
}

/** A running job. Its output is created on first use. */
export interface HasOutput {
  openOutput(): JobOutput;
}
