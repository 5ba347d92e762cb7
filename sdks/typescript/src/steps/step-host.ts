// What the steps of a job need from the worker that holds it. The worker's `Delivery` implements this and documents each member.
import type { CorvoError } from "../core/errors.js";
import type { HasOutput } from "../core/job-output.js";
import type { FetchedJob } from "../jobs/fetched-job.gen.js";
import type { LimitReport } from "../jobs/limit-reports.js";
import type { Ending, Verdict } from "../jobs/outcome.js";
import type { Spans } from "./spans.js";
import type { StepBackend } from "./step-backend.js";
import type { Branch } from "./step-turns.js";

export interface StepHost extends HasOutput {
  readonly job: FetchedJob;
  readonly backend: StepBackend;
  readonly spans: Spans | undefined;
  readonly stoppedBy: CorvoError | undefined;
  readonly lostBy: CorvoError | undefined;
  readonly verdictOnStop: Verdict | undefined;
  readonly hasTimeLimit: boolean;
  readonly limitReports: LimitReport[] | undefined;
  jobOf(branch: Branch): unknown;
  askOnError(thrown: unknown): Promise<unknown>;
  encode(values: { resultJson?: string }): Promise<void>;
  flushReports(): Promise<unknown> | undefined;
  notePause(ending: Ending): void;
  lose(): void;
  giveUp(): void;
}
