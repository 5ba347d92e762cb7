// The reference model, which implements Corvo's documented behaviour on plain objects. It shares no code with the
// engine, and is written to be easy to read instead of fast.

import { setDepthLimit } from "./admit.js";
import { agentCommands } from "./agent.js";
import { budgetCommands, budgetRecord, isRejected } from "./budgets.js";
import { bulk, bulkTaskRecord, cancelBulkTask, isTemporary, serialOfTask, startBulkTask } from "./bulk.js";
import { changeJob } from "./changes.js";
import type {
  BatchRecord,
  BudgetRecord,
  BulkTaskRecord,
  ChainRecord,
  Command,
  CountsRecord,
  Entry,
  JobRecord,
  Outcome,
  QueueRecord,
  ScheduleQuery,
  ScheduleRecord,
  Verb,
  WorkerRecord,
} from "./command.js";
import { repeated } from "./grant.js";
import { groupCommands, nextJob } from "./groups.js";
import { decisionCommands } from "./holds.js";
import { allKeys, limitCommands, opensMs, refill, stopSaving } from "./limits.js";
import { operatorCommands } from "./operator-verbs.js";
import { scheduleCommands, scheduleRecord, serialOf, temporaryId } from "./schedules.js";
import { setClock } from "./set-clock.js";
import type { Handlers } from "./state.js";
import { State } from "./state.js";
import { jobRecord, queueRecord } from "./state-records.js";
import { failDependents, nextTickMs, tick } from "./tick.js";
import { workerCommands } from "./worker-verbs.js";
import {
  batchRecord,
  chainRecord,
  countsOf,
  createBatch,
  follow,
  followSwept,
  forget,
  sealBatch,
} from "./workflows.js";

const handlers: Handlers = {
  ...workerCommands,
  ...operatorCommands,
  ...decisionCommands,
  ...agentCommands,
  ...budgetCommands,
  ...scheduleCommands,
  ...limitCommands,
  ...groupCommands,
  changeJob,
  createBatch,
  sealBatch,
  setDepthLimit,
  failDependents,
  bulk: (state, command) => bulk(state, command, (single) => dispatch(state, single)),
  bulkStart: startBulkTask,
  bulkCancel: cancelBulkTask,
  tick(state) {
    tick(state);
    return { kind: "silent" };
  },
  leadership(state, { pauseMs }) {
    // The pause cannot be longer than the time since the last entry, whatever the new leader has computed.
    const outageMs = Math.min(pauseMs, state.elapsedMs);
    state.pausedMs += outageMs;
    // Unique periods count an outage. Only the locks of idempotency keys have a queue.
    for (const lock of state.locks.values()) if (lock.untilMs !== undefined && !lock.queue) lock.untilMs -= outageMs;
    return { kind: "silent" };
  },
};

/** The verbs that the model implements. */
export const modelledVerbs = Object.keys(handlers) as Verb[];

function dispatch(state: State, command: Command): Outcome {
  const handle = handlers[command.verb] as ((state: State, command: Command) => Outcome) | undefined;
  if (handle === undefined) throw new Error(`the model does not implement ${command.verb}`);
  return handle(state, command);
}

/** Applies log entries like the engine, and returns its state as records that can be compared with the engine's. */
export class Model {
  readonly state = new State();

  /** Applies an entry, and returns one outcome for each command. */
  apply(entry: Entry): Outcome[] {
    this.begin(entry.index, entry.clockMs, entry.clockStepMs);
    const outcomes = entry.commands.map((command) => this.run(command));
    this.end();
    return outcomes;
  }

  /** Starts an entry. Call `run` for each of its commands, and then `end`. */
  begin(index: number, clockMs: number, clockStepMs = 0): void {
    const { state } = this;
    if (clockStepMs !== 0) setClock(state, clockStepMs);
    const nowMs = Math.max(state.nowMs, clockMs);
    state.elapsedMs = state.index === 0 ? 0 : nowMs - state.nowMs;
    state.index = index;
    state.nowMs = nowMs;
    refill(state);
  }

  end(): void {
    followSwept(this.state);
    stopSaving(this.state);
  }

  /**
   * Runs a command. A retry gets the first outcome, or an error if its content differs. Errors and empty fetches are
   * not stored.
   */
  run(command: Command): Outcome {
    const { requestId, namespace = "" } = command;
    this.state.namespace = namespace;
    this.state.allNamespaces = command.allNamespaces ?? false;
    if (!requestId) return this.#complete(command);
    // A revision is a form of rejection: both use one RPC and share request IDs.
    const key = JSON.stringify([namespace, command.verb === "revise" ? "reject" : command.verb, requestId.id]);
    const known = this.state.recall(this.state.requests, key);
    if (known && known.hash !== requestId.hash)
      return { kind: "refused", code: "invalid_argument", reason: "REQUEST_ID_REUSED" };
    if (known) return repeated(this.state, known.response);
    const outcome = this.#complete(command);
    const empty =
      outcome.kind === "refused" ||
      (outcome.kind === "fetched" && !outcome.job) ||
      (outcome.kind === "fetchedBatch" && outcome.jobs.length === 0) ||
      idleFrame(command, outcome);
    if (!empty) this.state.requests.set(key, { hash: requestId.hash, response: outcome, atMs: this.state.servingMs });
    return outcome;
  }

  #complete(command: Command): Outcome {
    const outcome = dispatch(this.state, command);
    follow(this.state);
    stopSaving(this.state);
    return outcome;
  }

  /** Returns all jobs in the order of their creation. */
  jobs(): JobRecord[] {
    return [...this.state.jobs.values()].map((job) => jobRecord(this.state, job));
  }

  job(id: string): JobRecord | undefined {
    const job = this.state.jobs.get(id);
    return job && jobRecord(this.state, job);
  }

  /** Returns the queues, sorted by name. */
  queues(): QueueRecord[] {
    return [...this.state.queues.values()]
      .map((queue) => queueRecord(this.state, queue))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  workers(): WorkerRecord[] {
    const order = ({ id, queues }: WorkerRecord) =>
      `${id}\0${queues[0].includes("::") ? queues[0].split("::")[0] : ""}`;
    return [...this.state.workers.values()]
      .map((worker) => ({ ...worker }))
      .sort((a, b) => (order(a) < order(b) ? -1 : 1));
  }

  /** Returns the budgets, sorted by scope and then by target. */
  budgets(): BudgetRecord[] {
    const name = ({ scope, target, namespace }: BudgetRecord) => `${scope}\0${target}\0${namespace}`;
    return this.state.budgets
      .map((budget) => budgetRecord(this.state, budget))
      .sort((a, b) => (name(a) < name(b) ? -1 : 1));
  }

  /** Returns the batches, oldest first. */
  batches(): BatchRecord[] {
    return [...this.state.batches.values()].map(batchRecord);
  }

  chains(): ChainRecord[] {
    return this.state.chains.map(chainRecord);
  }

  families(): Record<string, CountsRecord> {
    return Object.fromEntries(
      [...this.state.families].map(([parentId, { outcomes }]) => [parentId, countsOf(outcomes)]),
    );
  }

  /** Returns the schedules, oldest first. */
  schedules(): ScheduleRecord[] {
    return [...this.state.schedules.values()]
      .sort((a, b) => a.made - b.made)
      .map((schedule) => scheduleRecord(this.state, schedule));
  }

  /** Returns the schedules whose run times the leader must compute, oldest first. */
  scheduleQueries(): ScheduleQuery[] {
    const scheduleQueries = [...this.state.schedules.values()]
      .filter(({ asks }) => asks)
      .sort((a, b) => a.made - b.made);
    return scheduleQueries.map(({ id, revision, content, settledMs, asks }) => {
      return { serial: serialOf(id), revision, cron: content.cron, afterMs: settledMs, late: asks === "passed" };
    });
  }

  /** Returns the bulk tasks, oldest first. */
  bulkTasks(): BulkTaskRecord[] {
    return this.state.bulkTasks.map(bulkTaskRecord);
  }

  /** The engine chooses the IDs of batches, schedules and bulk tasks. The model takes them over from the response. */
  adopt(expected: Outcome, response: Outcome): void {
    if (expected.kind === "schedule" && response.kind === "schedule") return this.#adoptSchedule(expected, response.id);
    if (expected.kind === "bulkStarted" && response.kind === "bulkStarted")
      return this.#adoptBulkTask(expected, response.id);
    if (
      !("batchId" in expected) ||
      !("batchId" in response) ||
      !expected.batchId ||
      !response.batchId ||
      expected.batchId === response.batchId
    )
      return;
    const { batches, jobs } = this.state;
    const batch = batches.get(expected.batchId);
    if (!batch || batches.has(response.batchId) || !/^batch_[0-9a-f]{26}$/.test(response.batchId)) return;
    for (const job of jobs.values()) if (job.batchId === batch.id) job.batchId = response.batchId;
    batches.delete(batch.id);
    batch.id = response.batchId;
    batches.set(batch.id, batch);
    // The same object is remembered for the request ID.
    expected.batchId = response.batchId;
  }

  /** Takes over a task's ID if it is unique and contains the task's start time. */
  #adoptBulkTask(expected: { id: string }, id: string): void {
    const { bulkTasks } = this.state;
    const task = bulkTasks.find((one) => one.id === expected.id);
    if (!task || !isTemporary(task.id) || serialOfTask(id) === 0 || bulkTasks.some((one) => one.id === id)) return;
    if (!id.startsWith(`bulk_${(BigInt(task.createdMs) * 1_000_000n).toString(36)}_`)) return;
    expected.id = task.id = id;
  }

  /**
   * Takes over a schedule's ID if it is unique and contains the schedule's creation time, unless the ID is already
   * known.
   */
  #adoptSchedule(expected: { id: string }, id: string): void {
    const all = [...this.state.schedulesEver];
    const schedule = all.find((one) => temporaryId(one.made) === expected.id);
    if (!schedule) return;
    const createdAt = /^sched_[0-9a-f]{26}$/.test(id) && BigInt(`0x${id.slice(6, 22)}`);
    if (
      serialOf(schedule.id) === 0 &&
      createdAt === BigInt(schedule.createdMs) * 1_000_000n &&
      !all.some((one) => one.id === id)
    )
      schedule.id = id;
    expected.id = schedule.id;
  }

  /** Returns the total usage by queue and model. */
  usage(): Record<string, { count: number; inputTokens: number; nanos: number }> {
    const sums: Record<string, { count: number; inputTokens: number; nanos: number }> = {};
    for (const { queue, model, inputTokens, nanos } of this.state.reports) {
      const sum = (sums[`${queue} ${model}`] ??= { count: 0, inputTokens: 0, nanos: 0 });
      sum.count++;
      sum.inputTokens += inputTokens;
      sum.nanos += nanos;
    }
    return sums;
  }

  /** Reports whether a fetch from these queues would lease a job now. */
  fetchable(queues: readonly string[]): boolean {
    return queues.some((name) => {
      const queue = this.state.queues.get(name);
      return queue !== undefined && !isRejected(this.state, queue.name) && nextJob(this.state, queue) !== undefined;
    });
  }

  /** Returns the log time at which a queue's rate limit allows the next fetch. */
  throttledUntilMs(name: string): number {
    const { nowMs, queues } = this.state;
    const queue = queues.get(name);
    if (!queue || queue.rateLimit === 0) return nowMs;
    const lastOfFull = queue.grantsMs.at(-queue.rateLimit);
    return lastOfFull === undefined ? nowMs : Math.max(nowMs, lastOfFull + queue.rateWindowMs + 1);
  }

  /** Returns the log time of the next tick that changes something, or Infinity. */
  nextTickMs(): number {
    return Math.min(nextTickMs(this.state), ...allKeys(this.state).map((key) => opensMs(this.state, key)));
  }

  /**
   * Removes the jobs that retention has removed in the engine. The model cannot predict them, because it has no
   * cohorts.
   */
  purged(ids: Iterable<string>, endedBeforeMs: number): void {
    for (const id of ids) this.state.jobs.delete(id);
    forget(this.state, endedBeforeMs - this.state.pausedMs);
  }
}

/** Reports whether a frame contained only a fetch and got no job. */
function idleFrame(command: Command, outcome: Outcome): boolean {
  return (
    command.verb === "lifecycle" &&
    outcome.kind === "frame" &&
    outcome.jobs.length + command.acks.length + command.enqueues.length === 0
  );
}
