// A chain runs jobs one after another, and passes each result to the next step. Every job of a chain carries the whole
// list of steps in its request. That list can have 1,000 steps and is needed for every job, so it is read in place.

import { putBytes, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ChainFactsSchema } from "@corvo/gen/corvo/internal/v1/batch_pb.js";
import { BatchService, ChainInfoSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import {
  type ChainStepReader,
  type EnqueueRequestReader,
  EnqueueRequestTag,
  encodeEnqueueRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { asciiWord, entityId, isEncoded, refuse, toMessage, trimAscii } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import type { DocumentEdit } from "../../core/document.js";
import { defineFeature, jobFlag, query } from "../../core/feature.js";
import { addNamed, findNamed, findVisible, tenantOfJob, visibleRows } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encode, jsonFields, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { chainNameFor, type Tenant, writtenNameFor } from "../../core/tenant.js";
import { insertFollowUp } from "../../lifecycle/enqueue.js";
import { resultErrorOf } from "../../lifecycle/finish.js";
import { isFinished } from "../../lifecycle/finished-jobs.js";
import { addWithLineage } from "../../lifecycle/inheritance.js";
import { keyOfCause, stableKeyOf } from "../../lifecycle/stable-keys.js";
import { forgetFinished, hasEndedAWhileAgo, type Leftovers } from "../batches/forget.js";
import { handOverBatch } from "../batches/index.js";
import { purgeRows } from "../batches/outcomes.js";
import { chainRefusal, namedChain } from "./admission.js";
import {
  addChainJob,
  type ChainRow,
  type ChainState,
  chainJobTable,
  chainStates,
  chainTable,
  checkChainJobs,
  jobIdsByStep,
  onExitStep,
  onFailureStep,
  removeChain,
  stepQueues,
  withOnlyQueues,
} from "./tables.js";
import { optionsWithTags, tagsRefusal } from "./tags.js";

const inChain = jobFlag(2);

/**
 * A chain that has failed or was cancelled stays, because a retry of its job continues it. That job cannot bring the
 * chain back, because only the row knows which steps and handlers have run.
 */
const completedChains: Leftovers<ChainRow> = {
  table: chainTable,
  cursorKey: "chains",
  isFinished: (s, chain) => hasEndedWell(chain) && hasEndedAWhileAgo(s, chain.servingMs),
  remove: removeChain,
};

export interface ChainStepRecord {
  queue: string;
  /** Empty until the step has been added. */
  jobId: string;
}

export interface ChainRecord {
  id: string;
  state: ChainState;
  step: number;
  steps: ChainStepRecord[];
  onFailure: ChainStepRecord | undefined;
  onExit: ChainStepRecord | undefined;
  createdMs: number;
  /** When the chain stopped, or 0 while it is running. */
  endedMs: number;
}

export const chains = defineFeature({
  tables: [chainTable, chainJobTable],
  jobOptions: [EnqueueRequestSchema.field.chain],
  jobFlags: [inChain],
  linksJobs: true,
  rpcQueries: [
    query(BatchService.method.getChain, (s, tenant, { chainId }) => {
      const chain = findShownChain(s, tenant, chainId);
      if (chain === undefined) return refuse("NOT_FOUND", `chain "${chainId}" not found`, { field: "chain_id" });
      return { chain: toMessage(ChainInfoSchema, chain) };
    }),
  ],
  queries: {
    chain: findShownChain,
    /** Returns all of the tenant's chains at once, so that the simulator can compare them with its model. */
    allChains: (s, tenant): ChainRecord[] =>
      visibleRows(s, chainTable, tenant).map((chain) => readChain(s, tenant, chain)),
  },
  hooks: {
    admit(s, r, isUnattended) {
      if (!r.hasChain) return undefined;
      if (r.chainBytes.length > 0) return chainRefusal(s, r) ?? (isUnattended ? undefined : tagsRefusal(s, r));
      return refuse(
        "INVALID_VALUE",
        'A chain needs at least 2 steps. Add steps to "chain.steps", or omit the field "chain".',
        {
          field: "chain.steps",
        },
      );
    },
    created: joinChain,
    admitAck(s, row, ack) {
      if (!s.jobs.hasFlag(row, inChain) || ["", "continue", "exit"].includes(asciiWord(ack.stepStatus ?? "")))
        return undefined;
      return refuse("INVALID_STEP_STATUS", `invalid step_status "${ack.stepStatus}"`, { field: "step_status" });
    },
    jobEnded: stepEnded,
    revived(s, row, r, job, queue) {
      const chain = r.hasChain ? namedChain(s, r) : undefined;
      // Retention can purge the chain of a deleted job, whose later steps have yet to run.
      if (chain === undefined && !isFinished(job.state)) joinChain(s, row, r, queue, new Writer(64));
      if (chain === undefined) return;
      // The outdated copy of a deleted job must not reopen a chain that the job itself has completed.
      if (!isFinished(job.state) && hasEndedWell(chain)) return;
      s.jobs.setFlag(row, inChain);
      if (r.chainStep === chain.step) setState(s, chain, "running");
    },
    afterEntry: (s) => forgetFinished(s, completedChains),
    purged: (s, endedBeforeMs) =>
      purgeRows(
        s,
        chainTable,
        (chain) => chain.endedMs !== 0 && chain.servingMs < endedBeforeMs,
        (chain) => removeChain(s, chain),
      ),
    check: checkChainJobs,
  },
});

function hasEndedWell(chain: ChainRow): boolean {
  return ["completed", "exited"].includes(chainStates[chain.state]);
}

/** Adds a new job to the chain that it names, or to a new one. An ID that the server chooses is added to the request. */
function joinChain(s: State, row: number, r: EnqueueRequestReader, _queue: Queue, stored: Writer): void {
  if (!r.hasChain) return;
  const isNamed = r.hasChainId;
  const id = isNamed ? r.chainIdBytes : entityId("chn_", s.logTimeMs, s.entities.nextSerial);
  let chain = findNamed(s, chainTable, id, tenantOfJob(s, row));
  if (chain === undefined) {
    const queues = withOnlyQueues(r.chainBytes);
    chain = addNamed(s, chainTable, id, encode(ChainFactsSchema, { chain: queues }));
    chain.createdMs = s.logTimeMs;
  }
  if (r.chainStep > chain.step) chain.step = r.chainStep;
  addChainJob(s, chain, r.chainStep, { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) });
  s.jobs.setFlag(row, inChain);
  if (!isNamed) encodeEnqueueRequest(stored, { chainId: id, chainStep: r.chainStep });
}

function setState(s: State, chain: ChainRow, state: ChainState): void {
  chain.state = chainStates.indexOf(state);
  chain.endedMs = state === "running" ? 0 : s.logTimeMs;
  chain.servingMs = s.servingMs;
}

/** Continues or ends the chain when the job of its newest step ends. */
function stepEnded(s: State, row: number, state: number, change: DocumentEdit | undefined): void {
  const r = s.job(row).request;
  const at = r.chainStep;
  const chain = namedChain(s, r, tenantOfJob(s, row));
  if (at < 0 || chain === undefined || at !== chain.step) return;
  const spec = r.chain;

  const addStep = (
    step: ChainStepReader,
    number: number,
    passed: JsonFields,
    batch?: ReturnType<typeof handOverBatch>,
  ): void => {
    const stableKey = keyOfCause("chain", stableKeyOf(s, row), number);
    const job = stepRequest(s, r, step, number, stableKey, passed);
    const lineage = s.job(row).document.lineageBytes.slice();
    const run = (): void => {
      addWithLineage(s, lineage, () => insertFollowUp(s, job, batch?.onCreated));
      batch?.done();
    };
    defer(s, { namespace: chain.namespace, bytes: job.length + lineage.length, run });
  };

  if (state === JobState.completed) {
    const exits = change?.ack !== undefined && asciiWord(change.ack.stepStatus ?? "") === "exit";
    if (!exits && at + 1 < spec.stepsCount) {
      chain.step = at + 1;
      // The next step replaces this job in its batch, so the batch completes when the chain has ended.
      return addStep(spec.stepsAt(at + 1), at + 1, resultFields(s, row, change), handOverBatch(s, row));
    }
    setState(s, chain, exits ? "exited" : "completed");
    if (!spec.hasOnExit || chain.addedOnExit) return;
    chain.addedOnExit = true;
    addStep(spec.onExit, onExitStep, resultFields(s, row, change));
  } else if (state === JobState.dead) {
    setState(s, chain, "failed");
    if (!spec.hasOnFailure || chain.addedOnFailure) return;
    chain.addedOnFailure = true;
    const error = change?.failure || change?.error ? textOf(change.errorBytes) : "job rejected";
    const passed = { failed_job_id: JSON.stringify(s.jobId(row)), failed_step: `${at}`, error: JSON.stringify(error) };
    addStep(spec.onFailure, onFailureStep, passed);
  } else setState(s, chain, "cancelled");
}

/** The fields that a job passes to the next one, with their values as JSON text. */
type JsonFields = Record<string, string>;

function resultFields(s: State, row: number, change: DocumentEdit | undefined): JsonFields {
  const fields: JsonFields = { previous_job_id: JSON.stringify(s.jobId(row)) };
  if (change?.result && isEncoded(change.result))
    fields.previous_result_error =
      '"The result is encoded, so the server cannot pass it on. Read it from the previous job."';
  else if (change?.result) fields.previous_result = textOf(change.result);
  else if (change?.resultObject) fields.previous_result = "{}";
  else if (resultErrorOf(s, row) !== "") fields.previous_result_error = JSON.stringify(resultErrorOf(s, row));
  return fields;
}

/**
 * Builds the request for a step. Its payload has the passed fields, unless the step's own payload has the same names.
 * A payload that is not an object goes into the field `payload`.
 */
function stepRequest(
  s: State,
  r: EnqueueRequestReader,
  next: ChainStepReader,
  chainStep: number,
  stableKey: string,
  passed: JsonFields,
): Uint8Array {
  const inherited = new Map(Object.entries(passed));
  const own: string[] = [];
  const given = trimAscii(next.payloadJson);
  if (given !== "" && given !== "null" && !given.startsWith("{")) own.push(`"payload":${given}`);
  else if (given !== "")
    for (const [key, value] of jsonFields(next.payloadJsonBytes)) {
      own.push(`"${key}":${value}`);
      inherited.delete(key.includes("\\") ? JSON.parse(`"${key}"`) : key);
    }
  const fields = [...Array.from(inherited, ([name, value]) => `"${name}":${value}`), ...own];
  const w = new Writer(r.chainBytes.length + 256);
  encodeEnqueueRequest(w, {
    queue: next.queueBytes,
    payloadJson: `{${fields.join(",")}}`,
  });
  putRaw(w, optionsWithTags(s, r, next)); // JobOptions has the field numbers of EnqueueRequest.
  putBytes(w, EnqueueRequestTag.chain, r.chainBytes);
  encodeEnqueueRequest(w, { chainId: r.chainIdBytes, chainStep, stableKey });
  return w.view();
}

function findShownChain(s: State, tenant: Tenant, id: string): ChainRecord | undefined {
  const chain = findVisible(s, chainTable, id, tenant);
  return chain && readChain(s, tenant, chain);
}

function readChain(s: State, tenant: Tenant, chain: ChainRow): ChainRecord {
  const value = chain.load();
  const jobIds = jobIdsByStep(s, chain, value);
  const byStep = new Map<number, ChainStepRecord>();
  for (const { number, queue } of stepQueues(value.chain))
    byStep.set(number, {
      queue: writtenNameFor(s, tenant, chain.namespace, textOf(queue)),
      jobId: jobIds.get(number) ?? "",
    });
  return {
    id: chainNameFor(s, tenant, chain.namespace, chain.key),
    state: chainStates[chain.state],
    step: chain.step,
    steps: [...byStep].filter(([number]) => number >= 0).map(([, one]) => one),
    onFailure: byStep.get(onFailureStep),
    onExit: byStep.get(onExitStep),
    createdMs: chain.createdMs,
    endedMs: chain.endedMs,
  };
}
