// How chains and their jobs are stored.
//
// The jobs of a chain are appended to its value while that is short, which takes the least memory. Each change copies
// and hashes the value, so later jobs get rows of their own: one for each step, in a list that starts at the chain.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { type ChainFacts, ChainFactsSchema } from "@corvo/gen/corvo/internal/v1/batch_pb.js";
import { ChainReader, encodeChain } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, limits } from "@corvo/protocol";
import type { JobRef } from "../../core/hooks.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { encode, numericKey, textOf } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { writtenNameFor } from "../../core/tenant.js";

export const chainStates = ["running", "completed", "exited", "failed", "cancelled"] as const;
export type ChainState = (typeof chainStates)[number];

/** The step numbers of the two handlers. */
export const onExitStep = -1;
export const onFailureStep = -2;

/**
 * The key is the chain's ID. `step` is the newest step that was added, and only the end of that step's job continues the
 * chain. `state` is an index into `chainStates`. Each handler is added at most once.
 */
export const chainTable = defineTable({
  kind: 21,
  owner: "namespace",
  value: ChainFactsSchema,
  // `servingMs` is `endedMs` in serving time.
  numbers: ["createdMs", "endedMs", "nextJob", "servingMs"],
  integers: ["step", "state"],
  flags: ["addedOnExit", "addedOnFailure"],
  allows: (s, tenant, chain) =>
    tenant.inScope === undefined ||
    stepQueues(chain.load().chain).every(({ queue }) =>
      tenant.inScope!(writtenNameFor(s, tenant, chain.namespace, textOf(queue))),
    ),
});
export type ChainRow = RowIn<typeof chainTable>;

/** Lists the queues of all steps and handlers of an encoded `Chain`. Throws a `WireError` if it is malformed. */
export function stepQueues(chain: Uint8Array): { number: number; queue: Uint8Array }[] {
  const spec = new ChainReader().read(chain);
  const steps = spec.steps.map((step, number) => ({ number, queue: step.queueBytes }));
  if (spec.hasOnFailure) steps.push({ number: onFailureStep, queue: spec.onFailure.queueBytes });
  if (spec.hasOnExit) steps.push({ number: onExitStep, queue: spec.onExit.queueBytes });
  return steps;
}

/** Returns an encoded `Chain` with only its queues. A chain's row outlives its jobs, so it must not keep their data. */
export function withOnlyQueues(chain: Uint8Array): Uint8Array {
  const all = stepQueues(chain);
  const handler = (step: number) => all.find(({ number }) => number === step);
  const w = new Writer(256);
  encodeChain(w, {
    steps: all.filter(({ number }) => number >= 0),
    onFailure: handler(onFailureStep),
    onExit: handler(onExitStep),
  });
  return w.view();
}

/** The newest job of one step. The key is the chain's serial and the step. `nextJob` is the serial of another such row. */
export const chainJobTable = defineTable({
  kind: 23,
  owner: "namespace",
  numbers: ["seq", "createdMs", "nextJob", "step"],
});

const appendedBytesMax = 1024;

/** Records a job of a chain, at a cost that does not depend on the size of the chain. */
export function addChainJob(s: State, chain: ChainRow, step: number, { seq, createdMs }: JobRef): void {
  if (chain.byteLength <= appendedBytesMax) {
    const job = { step: (step - onFailureStep) >>> 0, seq: BigInt(seq), createdMs: BigInt(createdMs) };
    chain.bytes = Buffer.concat([chain.bytes, encode(ChainFactsSchema, { jobs: [job] })]);
    return;
  }
  if (step < onFailureStep || step >= limits.chainStepsMax) return; // A caller can name any step, but no chain has these.
  let row = chainJobTable.find(s, chain.namespace, numericKey(chain.serial, step));
  if (row === undefined) {
    row = chainJobTable.add(s, chain.namespace, numericKey(chain.serial, step));
    row.step = step;
    row.nextJob = chain.nextJob;
    chain.nextJob = row.serial;
  }
  row.seq = seq;
  row.createdMs = createdMs;
}

/** Returns the ID of the newest job of each step. */
export function jobIdsByStep(s: State, chain: ChainRow, { jobs }: ChainFacts): Map<number, string> {
  const ids = new Map(
    jobs.map((job) => [job.step + onFailureStep, formatJobId(Number(job.createdMs), Number(job.seq))]),
  );
  for (const row of jobRows(s, chain)) ids.set(row.step, formatJobId(row.createdMs, row.seq));
  return ids;
}

export function removeChain(s: State, chain: ChainRow): void {
  for (const row of jobRows(s, chain)) row.remove();
  chain.remove();
}

function jobRows(s: State, chain: ChainRow): RowIn<typeof chainJobTable>[] {
  const rows = [];
  for (let next = chain.nextJob; next !== 0;) {
    const row = chainJobTable.bySerial(s, next);
    ensure(row !== undefined && rows.length < limits.chainStepsMax + 2, "a chain has a wrong list of jobs");
    rows.push(row);
    next = row.nextJob;
  }
  return rows;
}

export function checkChainJobs(s: State): void {
  const listed = [...chainTable.rows(s)].flatMap((chain) => jobRows(s, chain).map((row) => row.serial));
  ensure(new Set(listed).size === listed.length, "a job is in the lists of two chains");
  ensure(listed.length === chainJobTable.count(s), "a job of a chain is in no list");
}
