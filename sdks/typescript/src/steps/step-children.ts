// Implements the calls that enqueue child jobs.
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { checkOptions } from "../core/option-names.js";
import { checkedList, checkedType } from "../gen/conversions.js";
import type { AnyJob } from "../jobs/job.js";
import { enqueueOptionNames } from "../jobs/job-options.gen.js";
import { checked, enqueueRequest, payloadText } from "../jobs/requests.js";
import type { Child, ChildOptions, StartOptions } from "./step-api.js";
import { Call, makeCall, resultOf } from "./step-call.js";
import { wait } from "./step-calls.js";
import { errorOfGroup, StepFailed } from "./step-errors.js";
import { describeInput } from "./step-inputs.js";
import type { Start } from "./step-journal.js";

const childOptionNames = { ...enqueueOptionNames, detached: true } as const;
const startOptionNames = { ...childOptionNames, attached: true } as const;

export async function start(call: Call, job: AnyJob, payload: unknown, options?: StartOptions): Promise<Child> {
  const { execution, branch, name, shortName } = call;
  const record = await call.finished(await startOf(call, StepKind.START, name, job, payload, options));
  resultOf(record);
  const waitForChild = async (call: Call) => resultOf((await wait(call, { signals: [], children: [name] })).record);
  const result = () => makeCall(new Call(execution, branch, `${shortName}:result`), waitForChild);
  return { id: record.childJobId, name: shortName, fullName: name, result };
}

export async function callOne(call: Call, job: AnyJob, payload: unknown, options?: ChildOptions): Promise<unknown> {
  return resultOf(await call.finished(await startOf(call, StepKind.CALL, call.name, job, payload, options)));
}

export async function callAll(call: Call, job: AnyJob, payloads: readonly unknown[], options?: ChildOptions) {
  const starts = await Promise.all(
    Array.from(checkedList("payloads", payloads), (payload, i) =>
      startOf(call, StepKind.CALL, `${call.name}/${i}`, job, payload, options),
    ),
  );
  const input = [typeof job === "string" ? job : job.queue, Array.from(payloads, (one) => inputOf(job, one))];
  call.claim(call.startOf(StepKind.GROUP, describeInput(call, call.name, input)));
  for (const one of starts) call.claim(one);
  const records = await call.outcomes(starts.map(({ name }) => name));
  const failed = records.filter(({ state }) => state === StepState.FAILED);
  failed.sort((a, b) => a.finishedVersion - b.finishedVersion);
  if (failed.length > 0) throw errorOfGroup(failed.map((record) => new StepFailed(record)));
  return records.map(resultOf);
}

async function startOf(
  call: Call,
  kind: StepKind,
  name: string,
  job: AnyJob,
  payload: unknown,
  given: StartOptions = {},
): Promise<Start> {
  checkOptions("a child job", given, kind === StepKind.START ? startOptionNames : childOptionNames);
  const { detached = false, attached = false, ...options } = given;
  checkedType("detached", detached, "boolean");
  checkedType("attached", attached, "boolean");
  const child = enqueueRequest(job, payload, options);
  // A child that exists must not be rejected by a schema that has changed since.
  if (!call.execution.journal.records.byName.has(name)) {
    await checked(job, child);
    call.execution.host.spans?.startChild(name, kind, child);
  }
  return call.startOf(kind, {
    name,
    child,
    detached,
    attached,
    ...describeInput(call, name, [child.queue, inputOf(job, payload)]),
  });
}

/** A replay compares what the handler has passed, because a schema's defaults may be different each time. */
const inputOf = (job: AnyJob, payload: unknown): unknown => JSON.parse(payloadText(job, payload) || "{}");
