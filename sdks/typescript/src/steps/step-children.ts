// Implements the step calls that enqueue child jobs. A fingerprint of each child's queue and payload is stored with its
// step, so that a replay never gives one payload the result of another.
import { createHash } from "node:crypto";
import { StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import type { EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { traced } from "../client/work-calls.js";
import { checkOptions } from "../core/option-names.js";
import { checkedList, checkedText, checkedType } from "../gen/conversions.js";
import type { AnyJob } from "../jobs/job.js";
import { enqueueOptionNames } from "../jobs/job-options.js";
import { checked, enqueueRequest } from "../jobs/requests.js";
import type { Child, ChildOptions } from "./step-api.js";
import { checkUndo, failureOf, finished, recordOf, resultOf } from "./step-calls.js";
import { stepChanged } from "./step-errors.js";
import type { Call } from "./step-execution.js";

const childOptionNames = {
  ...enqueueOptionNames,
  detached: true,
  payloadMayVary: true,
  uncancellable: true,
  undo: true,
} as const;

const remedy =
  "Compute changing values in an earlier step, give the step a new name, or set payloadMayVary if the difference does not matter.";

/** A child that the handler asks for. Its fingerprint is empty if its payload may vary. */
interface Wanted {
  readonly job: EnqueueRequest;
  readonly detached: boolean;
  readonly uncancellable: boolean;
  readonly fingerprint: string;
  readonly undo: ChildOptions["undo"];
  readonly payload: unknown;
}

export async function start(call: Call, job: AnyJob, payload: unknown, options?: ChildOptions): Promise<Child> {
  const { execution, name } = call;
  await enqueue(call, job, [name], wanted(job, [payload], options));
  const record = recordOf(call);
  const { childJobId: id, createdVersion, afterVersion, inserted } = record;
  // The call returns when its record exists, so that version is its place in the order.
  call.place = { finishedVersion: createdVersion, afterVersion, inserted };
  if (id === "" && record.state !== StepState.OPEN) throw failureOf(call, record);
  return { id, name, result: () => execution.call(name, childResult) };
}

export async function callOne(call: Call, job: AnyJob, payload: unknown, options?: ChildOptions): Promise<unknown> {
  await enqueue(call, job, [call.name], wanted(job, [payload], options));
  return childResult(call);
}

export async function callAll(call: Call, job: AnyJob, payloads: readonly unknown[], options?: ChildOptions) {
  const children = wanted(job, checkedList("payloads", payloads), options);
  const names = namesFor(call, children);
  await enqueue(call, job, names, children);
  await call.until(names);
  const records = names.map((name) => recordOf(call, name));
  for (const record of records) if (record.finishedVersion > (call.place?.finishedVersion ?? -1)) call.place = record;
  // A replay may list the payloads in another order, and has to see the failure that the handler has handled.
  const failures = records.filter(({ state }) => state !== StepState.COMPLETED);
  const failure =
    failures.find(({ handledVersion }) => handledVersion > 0) ??
    failures.find(({ errorReason }) => errorReason === "JOB_CANCELLED") ??
    failures.at(0);
  if (failure) throw failureOf(call, failure);
  return records.map((record) => resultOf(call, record));
}

async function childResult(call: Call): Promise<unknown> {
  return resultOf(call, await finished(call));
}

function wanted(job: AnyJob, payloads: readonly unknown[], given: ChildOptions = {}): Wanted[] {
  checkOptions("a child job", given, childOptionNames);
  const { detached = false, payloadMayVary = false, uncancellable = false, undo, ...options } = given;
  checkUndo(undo);
  checkedType("detached", detached, "boolean");
  checkedType("payloadMayVary", payloadMayVary, "boolean");
  checkedType("uncancellable", uncancellable, "boolean");
  return Array.from(payloads, (payload) => {
    const request = enqueueRequest(job, payload, options);
    const fingerprint = payloadMayVary ? "" : fingerprintOf(request);
    return { job: request, detached, uncancellable, fingerprint, undo, payload };
  });
}

function fingerprintOf({ queue, payloadJson }: EnqueueRequest): string {
  const text = `${queue}\n${sortedJson(JSON.parse(payloadJson || "{}"))}`;
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}

function sortedJson(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(sortedJson).join(",")}]`;
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${fields.map(([key, part]) => `${JSON.stringify(key)}:${sortedJson(part)}`).join(",")}}`;
}

function matches(record: StepRecord, { fingerprint }: Wanted): boolean {
  return fingerprint === "" || record.fingerprint === "" || record.fingerprint === fingerprint;
}

/** Returns the name of each child in a list: that of the record with its fingerprint, or else the lowest free one. */
function namesFor({ execution, name }: Call, children: readonly Wanted[]): string[] {
  const records = execution.replay.callsOf(checkedText(name, "name"));
  const unmatched = new Map(records.map((record) => [record.name, record]));
  const taken = new Set(unmatched.keys());
  const take = (record: StepRecord | undefined) => (record && unmatched.delete(record.name) ? record.name : undefined);
  const inPlace = children.map((child, i) => {
    const record = unmatched.get(`${name}/${i}`);
    return record && matches(record, child) ? take(record) : undefined;
  });
  const moved = new Map<string, StepRecord[]>();
  for (const record of [...unmatched.values()].sort((a, b) => b.createdVersion - a.createdVersion))
    if (!moved.get(record.fingerprint)?.push(record)) moved.set(record.fingerprint, [record]);
  const found = children.map((child, i) => inPlace[i] ?? take(moved.get(child.fingerprint)?.pop()));
  const [lost] = unmatched.keys();
  if (lost !== undefined && found.includes(undefined))
    throw stepChanged(`Its list has a new payload, and no longer has the one that was recorded as "${lost}".`, remedy);
  // The list has only become shorter, so the replay must not wait for the rest.
  for (const dropped of unmatched.keys()) execution.claim(dropped, StepKind.CALL);
  let index = 0;
  const freeName = () => {
    while (taken.has(`${name}/${index}`)) index++;
    return `${name}/${index++}`;
  };
  return found.map((one) => one ?? freeName());
}

/** Enqueues the children that no earlier execution has enqueued. */
async function enqueue({ execution }: Call, job: AnyJob, names: readonly string[], children: readonly Wanted[]) {
  const missing: { name: string; call: Wanted }[] = [];
  const declaring: (Promise<void> | undefined)[] = [];
  for (const [i, name] of names.entries()) {
    const record = execution.claim(name, StepKind.CALL);
    if (!record) missing.push({ name, call: children[i] });
    else if (!matches(record, children[i])) throw stepChanged("It was recorded with another queue or payload.", remedy);
    else declaring.push(execution.declareUndo(record, children[i])?.catch((thrown) => execution.fail(name, thrown)));
  }
  if (declaring.some(Boolean)) await Promise.all(declaring);
  if (missing.length === 0) return;
  const requests = traced(missing.map(({ call }) => call.job));
  const origin = await execution.startStep();
  await Promise.all(requests.map((request) => checked(job, request)).filter((check) => check !== undefined));
  const writes = missing.map(({ name, call: { uncancellable, undo, detached, fingerprint } }, i) =>
    execution.journal
      .write({
        name,
        ...origin,
        uncancellable,
        undoKey: undo && execution.keyOf(name),
        call: { detached, fingerprint, job: requests[i] },
      })
      .catch((thrown) => execution.fail(name, thrown)),
  );
  await Promise.all(writes);
}
