// The clients that run in the background of the combined faults: workflows with every kind of durable step except
// questions, and the jobs of `FlowClients`, which use limits and sequences.
//
// A worker never sends a step again once the cluster has acknowledged it. A lost step is therefore missing at the end, and
// a lost signal, timer, child or slot of a limit leaves a workflow unfinished.
import { isDeepStrictEqual } from "node:util";
import { FlowClients, flowLimit } from "../../../packages/simulator/src/cluster/flow-clients.js";
import type {
  Command,
  Grant,
  Outcome,
  StepUpdate,
  StepUpdateResult,
} from "../../../packages/simulator/src/model/command.js";
import { Rng } from "../../../packages/simulator/src/random.js";

/** What the clients need from a cluster. */
export interface LoadTarget {
  nowMs(): number;
  wait(ms: number): Promise<void>;
  /** Sends a command at most once. Returns undefined if there is no response in time. */
  call(command: Command): Promise<Outcome | undefined>;
  /** Returns the results of a finished job's steps as JSON texts, by name. Steps without a result have an empty text. */
  stepResults(id: string): Promise<Record<string, string>>;
}

interface Workflow {
  /** The ID is undefined until the cluster has acknowledged the job. */
  id?: string;
  /** How many of the workflow's lists of steps the cluster has reported as completed. */
  recorded: number;
  childIds: Set<string>;
  isCompleted: boolean;
}

const unfinishedMax = 4;
const retries = { maxRetries: 1000, retryBackoff: "none" };
const stepsWithResults = ["charge", "ship", "paid", "receipt"];

/** The results of every second workflow are large enough to have their own records in the archive. */
const resultOf = (number: number, step: string): string =>
  JSON.stringify(`${step} of order ${number}.`.padEnd(number % 2 === 0 ? 1100 : 40, "-"));

/** Returns the steps of a workflow in their order. Those of one list run at the same time. */
function stepsOf(number: number): NonNullable<StepUpdate["start"]>[] {
  const waits = [
    { name: "ship", kind: "call", child: { queue: "shipments", payload: `${number}`, ...retries } },
    { name: "paid", kind: "wait", wait: { signals: ["paid"] } },
    { name: "sleep", kind: "sleep", wait: { timeoutMs: 500 } },
  ];
  return [[{ name: "charge", kind: "run" }], waits, [{ name: "receipt", kind: "run" }]];
}

export class CombinedLoad {
  private readonly workflows: Workflow[] = [];
  private readonly flow: FlowClients;
  private readonly rng: Rng;
  /**
   * Its promise is pending while the load is paused, and every client awaits it before sending a request. A waiting client
   * holds no timer, so a test can end the load by pausing it for good.
   */
  private gate = Promise.withResolvers<void>();

  /** The load is paused at first. */
  constructor(
    private readonly target: LoadTarget,
    seed: number,
  ) {
    this.rng = new Rng(seed);
    const world = {
      rng: this.rng,
      sleep: (ms: number) => this.sleep(ms),
      get nowMs() {
        return target.nowMs();
      },
    };
    this.flow = new FlowClients(world, (command) => this.call(command));
    void this.flow.start();
    void this.produce();
    void this.work();
  }

  get completedWorkflows(): number {
    return this.workflows.filter(({ isCompleted }) => isCompleted).length;
  }

  get limitedStarts(): number {
    return this.flow.starts.length;
  }

  /** The results of all steps that the workflows have or will have. */
  get results(): string[] {
    return this.workflows.flatMap((_, number) => stepsWithResults.map((step) => resultOf(number, step)));
  }

  /** The names of the workflows that have not completed, and of the other jobs that have not started. */
  get backlog(): string[] {
    return [
      ...this.workflows.flatMap((one, number) => (one.isCompleted ? [] : `order ${number}`)),
      ...this.flow.backlog,
    ];
  }

  resume(): void {
    this.flow.isProducing = true;
    this.gate.resolve();
  }

  /** Adds no more jobs until `resume`, because new ones could overtake a job with a lower priority for ever. */
  stopProducing(): void {
    this.flow.isProducing = false;
  }

  pause(): void {
    const next = Promise.withResolvers<void>();
    this.gate.resolve(next.promise);
    this.gate = next;
  }

  /** Throws if what the clients have seen breaks a limit, reorders a sequence or repeats a call. */
  checkHistory(): void {
    this.flow.check();
    for (const { id, childIds } of this.workflows)
      if (childIds.size > 1) throw new Error(`One call of ${id} has started several children: ${[...childIds]}`);
  }

  /** Throws if a completed workflow lacks a step, or if a result has changed. */
  async checkSteps(): Promise<void> {
    for (const [number, { id, isCompleted }] of this.workflows.entries()) {
      if (!isCompleted || id === undefined) continue;
      const { sleep, ...found } = await this.target.stepResults(id);
      const expected = Object.fromEntries(stepsWithResults.map((step) => [step, resultOf(number, step)]));
      if (sleep === undefined || !isDeepStrictEqual(found, expected))
        throw new Error(`Steps of order ${number} (${id}) are lost or altered: ${JSON.stringify({ sleep, ...found })}`);
    }
  }

  private async sleep(ms: number): Promise<void> {
    await this.target.wait(ms);
    await this.gate.promise;
  }

  private async call(command: Command): Promise<Outcome | undefined> {
    await this.gate.promise;
    return await this.target.call(command);
  }

  /** Retries a command under a request ID until it is executed, or rejected because its lease has ended. */
  private async send(id: string, command: Command): Promise<Outcome> {
    for (; ; await this.sleep(200)) {
      const outcome = await this.call({ ...command, requestId: { id, hash: id } });
      if (outcome && (outcome.kind !== "refused" || ["STALE_FENCE", "WRONG_STATE"].includes(outcome.reason)))
        return outcome;
    }
  }

  private async produce(): Promise<void> {
    await this.send("limit", { ...flowLimit, name: "orders", queues: ["orders"] });
    for (; ; await this.sleep(400))
      if (this.flow.isProducing && this.workflows.length - this.completedWorkflows < unfinishedMax)
        void this.startWorkflow();
  }

  private async startWorkflow(): Promise<void> {
    const workflow: Workflow = { recorded: 0, childIds: new Set(), isCompleted: false };
    const number = this.workflows.push(workflow) - 1;
    const flow = { group: "", limits: [{ name: "orders", key: "shop", cost: 1 }] };
    const job = { queue: "orders", payload: `${number}`, flow, ...retries };
    const outcome = await this.send(`order ${number}`, { verb: "enqueue", job });
    if (outcome.kind !== "enqueued") return;
    workflow.id = outcome.jobId;
    // The signal arrives before or after the step that waits for it.
    await this.sleep(this.rng.pick([0, 2000]));
    await this.send(`paid ${number}`, {
      verb: "signal",
      jobId: workflow.id,
      name: "paid",
      value: resultOf(number, "paid"),
    });
  }

  private async work(): Promise<void> {
    const from = { queues: ["shipments", "orders"], workerId: "order worker", hostname: "host", leaseDuration: 3 };
    for (; ; await this.sleep(300)) {
      const outcome = await this.call({ verb: "fetchBatch", count: unfinishedMax, ...from });
      for (const job of outcome?.kind === "fetchedBatch" ? outcome.jobs : []) void this.execute(job);
    }
  }

  private async execute({ jobId, fence, queue, payload }: Grant): Promise<void> {
    const number = Number(payload);
    const workflow = this.workflows[number];
    const ack = (result: string) => this.send(`ack ${jobId} ${fence}`, { verb: "ack", jobId, fence, result });
    if (queue === "shipments") {
      workflow.childIds.add(jobId);
      await ack(resultOf(number, "ship"));
      return;
    }
    let cursor = "";
    const records = new Map<string, StepUpdateResult["steps"][number]>();
    for (const [at, steps] of stepsOf(number).entries()) {
      if (at < workflow.recorded) continue;
      const open = () => steps.filter(({ name }) => records.get(name!)?.state !== "completed");
      for (let finish: StepUpdate["finish"] = []; open().length > 0;) {
        const rest = finish.length > 0 ? { finish } : { start: open(), suspend: { count: open().length } };
        const outcome = await this.call({ verb: "writeSteps", updates: [{ jobId, fence, cursor, ...rest }] });
        const result = outcome?.kind === "stepsWritten" ? outcome.results[0] : undefined;
        if (result?.action !== "") return;
        cursor = result.cursor;
        for (const record of result.steps) records.set(record.name, record);
        finish = result.run.map((name) => ({ name, run: records.get(name)!.runs, result: resultOf(number, name) }));
      }
      workflow.recorded = Math.max(workflow.recorded, at + 1);
    }
    if ((await ack("{}")).kind === "acked") workflow.isCompleted = true;
  }
}
