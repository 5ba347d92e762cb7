/**
 * Measures features in the engine alone: jobs with common options, and workflows with ten steps. The times include the
 * encoding of the requests.
 *
 *   npx tsx --tsconfig packages/engine/bench/tsconfig.json packages/engine/bench/features.ts [--frame 64] [--rounds 300] [--only step]
 */
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeWriteStepsRequest,
  type StepUpdateInit,
  WriteStepsResponseReader,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { AckBatchItemReader, type EnqueueRequestInit, encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import { Engine } from "../src/index.js";
import { args, cpuUs, frame, Load, options, payload } from "./load.js";

const rounds = Number(args.get("rounds") ?? 300);
const stepsOfJob = 10;
const w = new Writer(1 << 16);

/** Runs the rounds twice, so that V8 has compiled the code, and prints the times of the second pass. */
function measure(name: string, unitsOfRound: number, round: () => void): void {
  if (!name.includes(args.get("only") ?? "")) return;
  const times = Array.from({ length: 2 * rounds }, () => {
    const startedUs = cpuUs();
    round();
    return (cpuUs() - startedUs) / unitsOfRound;
  });
  const sorted = times.slice(rounds).sort((a, b) => a - b);
  const [median, best] = [sorted[rounds >> 1], sorted[Math.floor(rounds / 10)]];
  console.log(`${name}: ${median.toFixed(2)} µs CPU in the median, ${best.toFixed(2)} in the best tenth`);
}

function measureOption(name: string, optionsOf: (key: string) => EnqueueRequestInit): void {
  const load = new Load(new Engine(options));
  let added = 0;
  measure(name, frame, () => {
    load.items = Array.from({ length: frame }, () => {
      encodeEnqueueRequest(w.reset(), { queue: "mail", payloadJson: payload, ...optionsOf(`key-${added++}`) });
      return w.copy();
    });
    load.cycle(frame, frame);
  });
}

/** Each update finishes one step and starts the next, as a worker's does. */
function runSteps(load: Load): void {
  const updates = load.leased.map((bytes): StepUpdateInit => {
    const { jobId, fence } = new AckBatchItemReader().read(bytes);
    return { jobId, fence };
  });
  for (let step = 0; step <= stepsOfJob && updates.length > 0; step++) {
    const finish = step > 0 ? [{ name: `step-${step - 1}`, run: 1, resultJson: '{"ok":true}' }] : [];
    const start = step < stepsOfJob ? [{ name: `step-${step}`, kind: StepKind.RUN }] : [];
    encodeWriteStepsRequest(w.reset(), { updates: updates.map((update) => ({ ...update, finish, start })) });
    load.apply(Verb.WRITE_STEPS, [w.view()]);
    for (const [i, result] of new WriteStepsResponseReader().read(load.answered).results.entries()) {
      if (result.runCount !== start.length) throw new Error(`step ${step} may not run: ${result.error.message}`);
      updates[i].cursor = result.cursor;
    }
  }
}

measureOption("a plain job", () => ({}));
measureOption("a job with a unique key", (uniqueKey) => ({ uniqueKey }));
measureOption("a job with an idempotency key", (idempotencyKey) => ({ idempotencyKey }));
measureOption("a job with a time limit", () => ({ timeLimitMs: 60_000 }));
measureOption("a job in a group", (key) => ({ flow: { group: key.slice(-1) } }));
measureOption("a job in a sequence", (key) => ({ flow: { sequence: { key } } }));

const workflows = new Load(new Engine(options));
measure("a step", frame * stepsOfJob, () => {
  workflows.cycle(frame, frame);
  runSteps(workflows);
});
