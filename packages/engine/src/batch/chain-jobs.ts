import { beginMessage, endMessage, putUint32, putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  ChainFactsReader,
  ChainFactsTag,
  ChainJobReader,
  ChainJobTag,
} from "@corvo/gen/corvo/internal/v1/batch_fast.js";
import { limits } from "@corvo/protocol";
import { ensure } from "../invariant.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";

/**
 * The jobs of a chain are appended to its text while that is short, which takes the least memory. Each change copies and hashes
 * the text, so later jobs are entities instead (kind `chainJob`, key: serial of the chain, step): one for each step, with its
 * newest job. They are a list that begins at the chain.
 */
const appendedBytesMax = 1024;
/** Number of a chain and of a `chainJob`: serial of the next `chainJob`. 0: none. Chains use the numbers before it. */
const next = 2;
/** The steps and both handlers. */
const rowsMax = limits.chainStepsMax + 2;
const JobNumber = { seq: 0, createdMs: 1, step: 3 } as const;

export interface ChainJob {
  step: number;
  seq: number;
  createdMs: number;
}

const w = new Writer(2 * appendedBytesMax);
const facts = new ChainFactsReader();
const appended = new ChainJobReader();
const key = new Uint8Array(16);
const keyNumbers = new Float64Array(key.buffer);

/** Records a job of a chain. The cost does not depend on the size of the chain. */
export function addChainJob(s: State, chain: number, job: ChainJob): void {
  const { entities: e } = s;
  if (e.textEnd(chain) - e.textStart(chain) <= appendedBytesMax) return append(s, chain, job);
  // A caller can name any step, but no chain has these.
  if (job.step < -2 || job.step >= limits.chainStepsMax) return;
  keyNumbers[0] = e.serial(chain);
  keyNumbers[1] = job.step;
  let row = e.find(EntityKind.chainJob, e.namespace(chain), key, 0, key.length);
  if (row === -1) {
    row = e.add(EntityKind.chainJob, e.namespace(chain), key, 0, key.length, key, 0, 0);
    e.setNum(row, JobNumber.step, job.step);
    e.setNum(row, next, e.num(chain, next));
    e.setNum(chain, next, e.serial(row));
  }
  e.setNum(row, JobNumber.seq, job.seq);
  e.setNum(row, JobNumber.createdMs, job.createdMs);
}

function append({ entities: e }: State, chain: number, { step, seq, createdMs }: ChainJob): void {
  const start = e.textStart(chain);
  const end = e.textEnd(chain);
  w.reset();
  w.buf.set(e.textMemory(chain).subarray(start, end), 0);
  w.pos = end - start;
  const message = beginMessage(w, ChainFactsTag.jobs, 24);
  putUint32(w, ChainJobTag.step, step + 2);
  putUint64(w, ChainJobTag.seq, seq);
  putUint64(w, ChainJobTag.createdMs, createdMs);
  endMessage(w, message);
  e.setText(chain, w.buf, 0, w.pos);
}

/** The jobs of a chain. Of several for one step, the newest comes last. */
export function chainJobs(s: State, chain: number): ChainJob[] {
  const { entities: e } = s;
  const r = facts.read(e.textMemory(chain), e.textStart(chain), e.textEnd(chain));
  const jobs: ChainJob[] = [];
  for (let i = 0; i < r.jobsCount; i++) {
    const { step, seq, createdMs } = appended.read(r.buf, r.jobsStart[i], r.jobsEnd[i]);
    jobs.push({ step: step - 2, seq, createdMs });
  }
  for (const row of rowsOf(s, chain))
    jobs.push({
      step: e.num(row, JobNumber.step),
      seq: e.num(row, JobNumber.seq),
      createdMs: e.num(row, JobNumber.createdMs),
    });
  return jobs;
}

/** Removes a chain with the records of its jobs. */
export function removeChain(s: State, chain: number): void {
  for (const row of rowsOf(s, chain)) s.entities.remove(row);
  s.entities.remove(chain);
}

function rowsOf({ entities: e }: State, chain: number): number[] {
  const rows: number[] = [];
  for (let row = chain; e.num(row, next) !== 0; ) {
    row = e.bySerial(EntityKind.chainJob, e.num(row, next));
    ensure(row !== -1 && rows.length < rowsMax, "a chain has a wrong list of jobs");
    rows.push(row);
  }
  return rows;
}

/** Checks that the lists of all chains have all records of jobs. Throws InvariantBroken. */
export function checkChainJobs(s: State): void {
  const { entities: e } = s;
  const listed = new Set<number>();
  for (let chain = e.first(EntityKind.chain); chain !== -1; chain = e.following(chain))
    for (const row of rowsOf(s, chain)) {
      ensure(!listed.has(row), "a job is in the lists of two chains");
      listed.add(row);
    }
  ensure(listed.size === e.count(EntityKind.chainJob), "a job of a chain is in no list");
}
