// What the steps of a job need from the worker that holds it. The worker's `Delivery` implements this and documents each member.
import type { CorvoError } from "../core/errors.js";
import type { HasOutput } from "../core/job-output.js";
import type { FetchedJob } from "../jobs/fetched-job.js";
import type { LimitReport } from "../jobs/limit-reports.js";
import type { Verdict } from "../jobs/outcome.js";
import type { StepBackend } from "./step-backend.js";
import type { Execution } from "./step-execution.js";

export interface StepHost extends HasOutput {
  readonly job: FetchedJob;
  readonly backend: StepBackend;
  readonly execution: Execution | undefined;

  // The handler.
  readonly phase: "middleware" | "handler" | "over";
  readonly signal: AbortSignal;
  readonly signalListeners: number;
  readonly stoppedBy: CorvoError | undefined;
  readonly interrupted: boolean;
  readonly isShuttingDown: boolean;
  interrupt(by: CorvoError): void;
  awaitHandler(): Promise<void>;
  leaveHalted(verdict: Verdict, stepError: { thrown: unknown } | undefined): void;
  verdictOnError(thrown: unknown): Promise<Verdict>;

  // The lease.
  readonly acknowledged: boolean;
  readonly lostBy: CorvoError | undefined;
  isSuspendedByServer: boolean;
  lose(stopReason?: string): void;

  // What the handler has reported besides its steps.
  readonly reports: ReadonlySet<Promise<unknown>> | undefined;
  readonly limitReports: LimitReport[] | undefined;
  readonly output: { flush(): Promise<void> | undefined; replay: { dropLogs(): void; writeLogs(): void } } | undefined;
}
