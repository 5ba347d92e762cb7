import { BatchFactsReader } from "@corvo/gen/corvo/internal/v1/batch_fast.js";
import { ChainReader, ChainStepReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId } from "@corvo/protocol";
import { pageBytesMax, recordBytes } from "../reads/page-size.js";
import { textOf } from "../state/command.js";
import { findEntity } from "../state/resolve.js";
import { chainNameFor, writtenNameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { BatchFlag, BatchNumber } from "./batch.js";
import {
  ChainNumber,
  chainCursor,
  chainFacts,
  chainStateMask,
  chainStateNames,
  onExitStep,
  onFailureStep,
} from "./chain.js";
import { chainJobs } from "./chain-jobs.js";
import { FamilyNumber } from "./children.js";

/** A batch. Times are Unix milliseconds. 0: not yet. */
export interface BatchRecord {
  serial: number;
  id: string;
  state: "open" | "running" | "completed";
  total: number;
  pending: number;
  succeeded: number;
  failed: number;
  cancelled: number;
  deleted: number;
  callbackQueue: string;
  /** JSON text in bytes. Empty: none. */
  callbackPayload: Uint8Array;
  /** Empty: not added yet. */
  callbackJobId: string;
  createdMs: number;
  completedMs: number;
}

/** One job of a chain, which may not be added yet. */
export interface ChainStepRecord {
  queue: string;
  /** Empty: not added yet. */
  jobId: string;
}

export interface ChainRecord {
  serial: number;
  id: string;
  state: (typeof chainStateNames)[number];
  step: number;
  steps: ChainStepRecord[];
  onFailure: ChainStepRecord | undefined;
  onExit: ChainStepRecord | undefined;
  createdMs: number;
  /** 0: it is running. */
  endedMs: number;
}

/** Outcomes of the children of a job. */
export interface FamilyRecord {
  total: number;
  pending: number;
  succeeded: number;
  failed: number;
  cancelled: number;
  deleted: number;
}

const facts = new BatchFactsReader();
const spec = new ChainReader();
const step = new ChainStepReader();

export function batchState({ entities }: State, batch: number): BatchRecord["state"] {
  const flag = entities.flag(batch);
  return (flag & BatchFlag.completed) !== 0 ? "completed" : (flag & BatchFlag.sealed) !== 0 ? "running" : "open";
}

export function batchRecord(s: State, tenant: Tenant, batch: number): BatchRecord {
  const { entities } = s;
  const n = (i: number): number => entities.num(batch, i);
  const id = entities.keyOf(batch);
  const text = entities.textOf(batch);
  facts.read(text, 0, text.length);
  return {
    serial: entities.serial(batch),
    id: textOf(id, 0, id.length),
    state: batchState(s, batch),
    total: n(BatchNumber.total),
    pending: n(BatchNumber.pending),
    succeeded: n(BatchNumber.succeeded),
    failed: n(BatchNumber.failed),
    cancelled: n(BatchNumber.cancelled),
    deleted: n(BatchNumber.deleted),
    callbackQueue: writtenNameFor(
      s,
      tenant,
      entities.namespace(batch),
      textOf(text, facts.callbackQueueStart, facts.callbackQueueEnd),
    ),
    callbackPayload: text.slice(facts.callbackPayloadStart, facts.callbackPayloadEnd),
    callbackJobId: facts.callbackSeq === 0 ? "" : formatJobId(facts.callbackCreatedMs, facts.callbackSeq),
    createdMs: n(BatchNumber.createdMs),
    completedMs: n(BatchNumber.completedMs),
  };
}

export function chainState({ entities }: State, chain: number): ChainRecord["state"] {
  return chainStateNames[entities.flag(chain) & chainStateMask];
}

export function chainRecord(s: State, tenant: Tenant, chain: number): ChainRecord {
  const { entities } = s;
  const key = entities.keyOf(chain);
  const home = entities.namespace(chain);
  const r = chainFacts(s, chain);
  const jobs = new Map(chainJobs(s, chain).map((job) => [job.step, formatJobId(job.createdMs, job.seq)]));
  const c = spec.read(r.buf, r.chainStart, r.chainEnd);
  const at = (start: number, end: number, no: number): ChainStepRecord => {
    step.read(c.buf, start, end);
    return {
      queue: writtenNameFor(s, tenant, home, textOf(c.buf, step.queueStart, step.queueEnd)),
      jobId: jobs.get(no) ?? "",
    };
  };
  return {
    serial: entities.serial(chain),
    id: chainNameFor(s, tenant, home, textOf(key, 0, key.length)),
    state: chainState(s, chain),
    step: entities.int4(chain, chainCursor),
    steps: Array.from({ length: c.stepsCount }, (_, i) => at(c.stepsStart[i], c.stepsEnd[i], i)),
    onFailure: c.hasOnFailure ? at(c.onFailureStart, c.onFailureEnd, onFailureStep) : undefined,
    onExit: c.hasOnExit ? at(c.onExitStart, c.onExitEnd, onExitStep) : undefined,
    createdMs: entities.num(chain, ChainNumber.createdMs),
    endedMs: entities.num(chain, ChainNumber.endedMs),
  };
}

export function familyRecord(s: State, parent: Uint8Array, tenant: Tenant): FamilyRecord | undefined {
  const { entities } = s;
  const family = findEntity(s, EntityKind.child, parent, 0, parent.length, tenant);
  if (family === -1) return undefined;
  const n = (i: number): number => entities.num(family, i);
  return {
    total: n(FamilyNumber.total),
    pending: n(FamilyNumber.pending),
    succeeded: n(FamilyNumber.succeeded),
    failed: n(FamilyNumber.failed),
    cancelled: n(FamilyNumber.cancelled),
    deleted: n(FamilyNumber.deleted),
  };
}

/** True if a tenant may use all queues of a batch or chain. */
export function inScope({ inScope: allows }: Tenant, record: BatchRecord | ChainRecord): boolean {
  if (allows === undefined) return true;
  if ("callbackQueue" in record) return record.callbackQueue === "" || allows(record.callbackQueue);
  const { steps, onFailure, onExit } = record;
  return [...steps, onFailure, onExit].every((step) => step === undefined || allows(step.queue));
}

/** Which rows of a list are wanted. */
export interface PageQuery {
  /** `next` of the previous page. Empty: from the newest. */
  after: string;
  max: number;
  /** The page ends after this many rows, even if few of them are wanted. Default: 100,000, about 10 ms. */
  lookMax?: number;
}

export interface Page<R> {
  found: R[];
  /** `after` of the next page: the serial of the last row that was read. Empty: there are no more rows. */
  next: string;
}

/** Entities of the tenant, newest first. `wants` selects them. */
export function newestFirst<R extends BatchRecord | ChainRecord>(
  { entities }: State,
  tenant: Tenant,
  kind: number,
  { after, max, lookMax = 100_000 }: PageQuery,
  wants: (row: number) => boolean,
  read: (row: number) => R,
): Page<R> {
  const found: R[] = [];
  const below = Number(after);
  const known = below === 0 ? -1 : entities.bySerial(kind, below);
  let row = known === -1 ? entities.last(kind) : known;
  let next = "";
  let bytes = 0;
  for (let left = lookMax; row !== -1; row = entities.preceding(row)) {
    const serial = entities.serial(row);
    if (below !== 0 && serial >= below) continue;
    if (bytes >= pageBytesMax) return { found, next };
    const fits = (tenant.allNamespaces || entities.namespace(row) === tenant.namespace) && wants(row);
    const record = fits ? read(row) : undefined;
    const isShown = record !== undefined && inScope(tenant, record);
    if (left-- === 0 || (isShown && found.length === max)) return { found, next };
    if (isShown) found.push(record);
    if (record !== undefined)
      bytes += recordBytes(
        entities.textEnd(row) - entities.textStart(row),
        "steps" in record ? record.steps.length : 0,
      );
    next = String(serial);
  }
  return { found, next: "" };
}
