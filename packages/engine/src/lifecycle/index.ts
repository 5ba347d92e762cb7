// The life of a job, from enqueue to the archive, and the commands that manage jobs and queues. It is registered like a
// feature. It calls the hooks of the features, and imports none of them.

import { Verb } from "@corvo/protocol";
import { defineFeature, rawCommand } from "../core/feature.js";
import { hasRecordsFlag } from "../core/owned-records.js";
import { namespaceNumbers } from "../core/tenant.js";
import { ack, ackBatch } from "./ack.js";
import { cancellingFlag } from "./cancellation.js";
import { previewClear } from "./clear.js";
import { commit } from "./commit.js";
import { decisionCommands, lifecycleHolds } from "./decisions.js";
import { enqueue } from "./enqueue.js";
import { fail } from "./fail.js";
import { fetch, fetchBatch } from "./fetch.js";
import { runFrame } from "./frame.js";
import { heartbeat } from "./heartbeat.js";
import { checkHolds } from "./holds.js";
import { jobCommands } from "./job-commands.js";
import { leaderCommands } from "./leader-commands.js";
import { pauseIdTable } from "./pauses.js";
import { previewDestroy, queueCommands } from "./queue-commands.js";
import { release } from "./release.js";
import { previewPurge, retentionCommands } from "./retention.js";
import { parkedFlag, suspendedFlag } from "./suspension.js";
import { inStartedWorkflow, partOfUndo, restoreMarkedRows } from "./workflow-jobs.js";

export const lifecycle = defineFeature({
  tables: [namespaceNumbers, pauseIdTable],
  jobFlags: [hasRecordsFlag, suspendedFlag, parkedFlag, inStartedWorkflow, partOfUndo, cancellingFlag],
  holds: lifecycleHolds,
  hooks: { check: checkHolds, restored: restoreMarkedRows },
  queries: { previewClear, previewDestroy, previewPurge },
  commands: [
    rawCommand(Verb.ENQUEUE, enqueue),
    rawCommand(Verb.FETCH, fetch),
    rawCommand(Verb.FETCH_BATCH, fetchBatch),
    rawCommand(Verb.HEARTBEAT, heartbeat),
    rawCommand(Verb.ACK, ack),
    rawCommand(Verb.ACK_BATCH, ackBatch),
    rawCommand(Verb.FAIL, fail),
    rawCommand(Verb.RELEASE, release),
    rawCommand(Verb.COMMIT, commit),
    rawCommand(Verb.LIFECYCLE, runFrame),
    ...jobCommands,
    ...decisionCommands,
    ...queueCommands,
    ...retentionCommands,
    ...leaderCommands,
  ],
});
