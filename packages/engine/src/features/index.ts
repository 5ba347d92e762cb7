// The list of features. Hooks run in this order, so when two features reject a request, the earlier one's error wins.
// Chains must come before batches, because the next step of a chain takes over its place in a batch. Flow
// control must come after budgets, so that a key does not save room for a job that a budget is about to hold.

import { access } from "./access/index.js";
import { agents } from "./agents/index.js";
import { auditLog } from "./audit-log/index.js";
import { batches } from "./batches/index.js";
import { budgets } from "./budgets/index.js";
import { bulk } from "./bulk/index.js";
import { chains } from "./chains/index.js";
import { children } from "./children/index.js";
import { clusterNodes } from "./cluster-nodes/index.js";
import { deadlocks } from "./deadlocks/index.js";
import { dependencies } from "./dependencies/index.js";
import { documents } from "./documents/index.js";
import { encodedJobs } from "./encoded-jobs/index.js";
import { errorGroups } from "./error-groups/index.js";
import { flowControl } from "./flow-control/index.js";
import { handBacks } from "./hand-backs/index.js";
import { jobChanges } from "./job-changes/index.js";
import { output } from "./output/index.js";
import { postponedJobs } from "./postponed-jobs/index.js";
import { queueLimits } from "./queue-limits/index.js";
import { queuePatterns } from "./queue-patterns/index.js";
import { quotes } from "./quotes/index.js";
import { schedules } from "./schedules/index.js";
import { sequences } from "./sequences/index.js";
import { shards } from "./shards/index.js";
import { sqs } from "./sqs/index.js";
import { steps } from "./steps/index.js";
import { textIndex } from "./text-index/index.js";
import { timeLimits } from "./time-limits/index.js";
import { undelete } from "./undelete/index.js";
import { uniqueKeys } from "./unique-keys/index.js";
import { webhooks } from "./webhooks/index.js";
import { workerCommands } from "./worker-commands/index.js";

export const features = [
  queueLimits,
  uniqueKeys,
  chains,
  batches,
  children,
  dependencies,
  sequences,
  agents,
  timeLimits,
  budgets,
  flowControl,
  postponedJobs,
  handBacks,
  steps,
  deadlocks,
  schedules,
  webhooks,
  bulk,
  errorGroups,
  workerCommands,
  documents,
  access,
  auditLog,
  clusterNodes,
  shards,
  textIndex,
  queuePatterns,
  output,
  quotes,
  undelete,
  jobChanges,
  encodedJobs,
  sqs,
] as const;

/** The commands after which a waiting fetch may have to be stopped, because its key is revoked or its worker is told to be quiet. */
export const verbsThatStopFetches: ReadonlySet<number> = new Set(
  [...access.commands, ...workerCommands.commands].map(({ verb }) => verb),
);
