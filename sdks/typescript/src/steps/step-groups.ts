// Implements `all` and `map`, which give each of their functions a branch and wait until those have ended.
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { checkOptions } from "../core/option-names.js";
import { checkedInteger, checkedList } from "../gen/conversions.js";
import type { MapOptions } from "./step-api.js";
import { type Call, escaped } from "./step-call.js";
import { errorOfGroup } from "./step-errors.js";
import { describeInput } from "./step-inputs.js";
import { Branch } from "./step-turns.js";

type Body = (job: never) => unknown;

export async function all(call: Call, branches: Record<string, Body>): Promise<Record<string, unknown>> {
  const isObject = typeof branches === "object" && branches !== null && !(Symbol.iterator in branches);
  if (!isObject || Object.values(branches).some((body) => typeof body !== "function"))
    throw new TypeError(
      'Pass an object of functions, such as { a: (job) => job.step("a", run) }. For a list, use map().',
    );
  call.claim(call.startOf(StepKind.GROUP));
  const entries = Object.entries(branches);
  const results = await runGroup(call, entries, 0);
  return Object.fromEntries(entries.map(([key], i) => [key, results[i]]));
}

export async function map(
  call: Call,
  items: readonly unknown[],
  body: (item: unknown, job: never) => unknown,
  options: MapOptions = {},
): Promise<unknown[]> {
  checkOptions("map", options, { concurrency: true });
  if (typeof body !== "function") throw new TypeError("Pass the function for each item as the third argument.");
  const concurrency =
    options.concurrency === undefined ? 0 : checkedInteger("concurrency", options.concurrency, 1, 1e9);
  const input = describeInput(call, call.name, checkedList("items", items));
  const record = call.claim(call.startOf(StepKind.GROUP, { ...input, concurrency }));
  const entries = items.map((item, i): [string, Body] => [String(i), (job) => body(item, job)]);
  return runGroup(call, entries, record?.concurrency ?? concurrency);
}

/** Runs at most `concurrency` branches at once, or all of them if it is 0. */
async function runGroup(call: Call, entries: [string, Body][], concurrency: number): Promise<unknown[]> {
  const { execution } = call;
  const { turns } = execution;
  const results: unknown[] = [];
  const errors: unknown[] = [];
  let next = 0;
  let unfinished = 0;
  call.hasBegun = true;
  await new Promise<void>((resume) => {
    const mayBegin = () => errors.length === 0 && !execution.halt;
    const resumeIfEnded = () => unfinished === 0 && void turns.enqueue(call.branch).then(resume);
    async function runBranch(index: number): Promise<void> {
      const [key, body] = entries[index];
      const branch = new Branch(`${call.name}/${escaped(key)}/`);
      unfinished++;
      await turns.enqueue(branch);
      let error: unknown;
      try {
        if (mayBegin()) results[index] = await body(execution.host.jobOf(branch) as never);
      } catch (thrown) {
        error = thrown;
        errors.push(thrown);
      }
      execution.end(branch, error);
      unfinished--;
      if (next < entries.length && mayBegin()) void runBranch(next++);
      resumeIfEnded();
    }
    while (next < Math.min(entries.length, concurrency || entries.length)) void runBranch(next++);
    resumeIfEnded();
    turns.release(call.branch);
  });
  execution.throwIfHalted();
  if (errors.length > 0) throw errorOfGroup(errors);
  return results;
}
