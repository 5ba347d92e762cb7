// The calls `write`, `data` and `log` of a handler or a step, which pass their values on to the job's output.
import type { HasOutput, LogLevel } from "../core/job-output.js";
import { currentStep } from "../core/job-scope.js";
import { describe } from "./failure.js";

/** Writes to a job's output, which `client.output`, the dashboard and browsers can follow. Output never fails a job. */
export interface OutputCalls {
  /**
   * Appends text, such as a model's tokens. A step's first call replaces what its earlier attempts have written, even if
   * `text` is empty.
   */
  write(text: string): void;
  /** Appends a value of up to 64 KiB as JSON. A value that cannot be stored is replaced by a warning in the job's log. */
  data(value: unknown): void;
  /** Appends a log line at the level `info`. Use `log.debug`, `log.warn` or `log.error` for the other levels. */
  readonly log: LogFunction & Readonly<Record<LogLevel, LogFunction>>;
}

type LogFunction = (message: string, fields?: Record<string, unknown>) => void;

/** The output calls of a handler or a step. They are getters, so that you can destructure them and unused calls are free. */
export class OutputWriter implements OutputCalls {
  readonly #delivery: HasOutput;
  readonly #step: string | undefined;

  /** Without `step`, each entry belongs to the step whose function is the caller. */
  constructor(delivery: HasOutput, step?: string) {
    this.#delivery = delivery;
    this.#step = step;
  }

  get write(): OutputCalls["write"] {
    // Streams of tokens often have chunks without text.
    return (text) => this.#delivery.openOutput().write(this.#stepName(), asText(text ?? ""));
  }

  get data(): OutputCalls["data"] {
    return (value) => this.#delivery.openOutput().data(this.#stepName(), value);
  }

  get log(): OutputCalls["log"] {
    const at = (level: LogLevel) => (message: string, fields?: object) =>
      this.#delivery.openOutput().log(this.#stepName(), level, asText(message), fields);
    return Object.assign(at("info"), { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") });
  }

  #stepName(): string {
    return this.#step ?? currentStep(this.#delivery);
  }
}

const asText = (value: unknown): string => (typeof value === "string" ? value : describe(value).error);
