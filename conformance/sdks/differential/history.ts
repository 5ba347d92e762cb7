// What the runner has seen of one scenario. It contains only what a user could see: calls of functions, results, output
// and the states of jobs. Times are positions in the scenario's list of events.

/** One run of a handler. */
export interface Execution {
  startedAt: number;
  /** True if the worker may have lost the job before it had recorded everything. */
  lost: boolean;
}

/** One call of a step's function, which stands for a side effect. */
export interface Run {
  at: number;
  /** The last time at which the function is known to have been running. */
  seenAt: number;
  key: string;
  execution: Execution;
  /** It is undefined if the function was aborted or its worker was killed. */
  outcome?: "returned" | "error" | "final error";
  /** What the function returned, which differs in every run. */
  value?: string;
}

/** One call of an undo, with what it was told about its step. */
export interface UndoRun extends Run {
  originalKey: string;
  completed: boolean;
  result: unknown;
  childId?: string;
}

export interface FinishedJob {
  id?: string;
  state: "completed" | "dead" | "cancelled";
  result?: unknown;
  error?: string;
  /** The job's latest `STEP_CHANGED` or `BRANCH_ABANDONED`, if its last error only reports a consequence, such as a failed undo. */
  hiddenError?: string;
}

export class History {
  /** The runs of each function, by its label. */
  readonly runs = new Map<string, Run[]>();
  /** The runs of each undo, by the label of the function or the child that it undoes. */
  readonly undos = new Map<string, UndoRun[]>();
  /** When each gap was reached. */
  readonly gaps = new Map<string, number>();
  /** When the signal for each wait was sent. */
  readonly signals = new Map<string, number>();
  /** The children that have finished, by their labels. */
  readonly children = new Map<string, FinishedJob>();
  readonly retriedAt: number[] = [];
  /** The job's output as the documented reader shows it: the text of each step, and under "" the text outside of steps. */
  readonly texts = new Map<string, string>();
  /** Every event in words, for the report of a failure. */
  readonly events: string[] = [];
  job: FinishedJob = { state: "completed" };
  /** How many attempts the runner has made fail, in the job and its children together, apart from those of undos. */
  failedAttempts = 0;
  /** How often the worker was killed or stopped. */
  workerRestarts = 0;
  /** The labels of the job's waits that have timed out. The runner reads them only if it has cancelled the job. */
  timeouts: string[] = [];
  cancelledAt?: number;
  changedAt?: number;
  /** The server's error if it has rejected a retry. */
  retryRejection?: string;

  /** Adds an event, and returns its time. */
  note(event: string): number {
    return this.events.push(event);
  }

  undosOf(label: string): UndoRun[] {
    return this.undos.get(label) ?? [];
  }

  runsOf(label: string): Run[] {
    return this.runs.get(label) ?? [];
  }
}
