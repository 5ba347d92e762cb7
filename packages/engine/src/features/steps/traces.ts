// What workers need in order to trace a workflow whose executions run in different processes. All executions continue one
// trace, and the end of each wait is new to only one of them.

import { EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { replaceRequest } from "../../core/memory.js";
import type { State } from "../../core/state.js";
import { replaceField } from "../../core/tables/bytes.js";
import { findRun, updateWorkflow } from "./tables.js";

/** Puts a job into the trace of its handler, unless it belongs to a trace already. */
export function adoptTrace(s: State, row: number, traceparent: Uint8Array): void {
  if (s.level < 2 || s.job(row).request.hasTraceparent) return;
  s.jobs.touch(row);
  replaceRequest(s, row, replaceField(s.job(row).requestBytes, EnqueueRequestTag.traceparent, traceparent));
}

/** Notes that all outcomes so far have their spans. Returns the earlier such version, unless the job has no trace. */
export function advanceTrace(s: State, row: number): number | undefined {
  const run = s.level >= 2 && s.job(row).request.hasTraceparent ? findRun(s, row) : undefined;
  if (run === undefined) return undefined;
  const { tracedVersion } = run.journal.load();
  if (tracedVersion !== run.journal.version) updateWorkflow(run, { tracedVersion: run.journal.version });
  return tracedVersion;
}
