// Checks Corvo's guarantees from commands and responses alone, such as that a job has only one valid lease and never
// starts early. It uses neither the engine nor the model, so it also finds mistakes that the two have in common.

import { BudgetInvariants } from "./budget-invariants.js";
import { type JobHistory, sendBack, setTime, unknownJob } from "./job-history.js";
import { single } from "./model/bulk.js";
import type {
  AckItem,
  BulkCommand,
  Command,
  FetchFrom,
  Grant,
  HeartbeatUpdate,
  JobRecord,
  NewJob,
  Outcome,
} from "./model/command.js";
import { durationMs } from "./model/duration.js";
import { matches } from "./model/patterns.js";
import { RequestInvariants } from "./request-invariants.js";
import { WorkflowInvariants } from "./workflow-invariants.js";

const attemptsDefault = 3;

/** Observes commands in log order, and throws at the first violation. */
export class Invariants {
  #nowMs = 0;
  /** The namespace of the last caller. */
  #namespace = "";
  #servingMs = 0;
  #lastFence = 0;
  /** Whether a limit has had a circuit breaker, so that an outage may have excused failures. */
  #hasBreaker = false;
  readonly #jobs = new Map<string, JobHistory>();
  readonly #budgets = new BudgetInvariants();
  readonly #requests = new RequestInvariants();
  readonly #workflows = new WorkflowInvariants();
  readonly #queues = new Map<
    string,
    { paused: boolean; max: number; rate: number; windowMs: number; grantsMs: number[] }
  >();
  /** The job that holds each unique key, as far as responses show. `untilMs` is set once the job has completed. */
  readonly #held = new Map<string, { jobId: string; untilMs?: number }>();

  /** The outcomes of the jobs in bulk tasks, by their positions. */
  readonly #bulkOutcomes = new Map<string, string>();

  /** The jobs that a schedule or a sequence cancelled in this entry to make room for a newer job. */
  #cancelled: ReadonlySet<string> = new Set();

  /** Starts a new entry. `pausedMs` is for how long no server was running since the last entry. */
  begin(clockMs: number, pausedMs: number, clockStepMs = 0): void {
    if (clockStepMs !== 0) this.#setClock(clockStepMs);
    const nowMs = Math.max(this.#nowMs, clockMs);
    this.#servingMs += nowMs - this.#nowMs - pausedMs;
    this.#nowMs = nowMs;
  }

  /** Shifts the times that measure durations. Points in time that a client gave stay unchanged. */
  #setClock(ms: number): void {
    // A job that is already due stays due.
    for (const job of this.#jobs.values()) if (job.dueMs <= this.#nowMs) job.dueMs = 0;
    this.#nowMs += ms;
    for (const one of this.#held.values()) if (one.untilMs !== undefined) one.untilMs += ms;
    for (const queue of this.#queues.values()) queue.grantsMs = queue.grantsMs.map((at) => at + ms);
    for (const job of this.#jobs.values())
      for (const due of ["dueMs", "heldDueMs"] as const)
        if ((job.attempt > 0 || job.delayed) && job[due] !== 0) job[due] += ms;
  }

  /**
   * Records the jobs that schedules added in this entry, and those whose events show a cancellation.
   * An added job is undefined if it is already deleted.
   */
  bySchedules(added: readonly { id: string; job: JobRecord | undefined }[], cancelled: readonly string[]): void {
    for (const id of this.#cancelled) {
      const job = this.#jobs.get(id);
      if (job) Object.assign(job, { active: false, maybe: true });
    }
    this.#cancelled = new Set(cancelled);
    for (const { id, job } of added) {
      assert(!this.#jobs.has(id), `integrity: ${id} was created twice`);
      this.#workflows.bySchedule(id, job);
      this.#jobs.set(id, { ...unknownJob, tags: job?.tags ?? "" });
    }
  }

  observe(command: Command, outcome: Outcome): void {
    this.#namespace = command.namespace ?? "";
    for (const { jobId } of reportsIn(command)) if (this.#jobs.has(jobId)) this.#job(jobId).revokedIn = undefined;
    if (this.#requests.isReplay(command, outcome, this.#servingMs) || outcome.kind === "refused") return;
    this.#hasBreaker ||= command.verb === "putLimit" && command.breaker;
    switch (command.verb) {
      case "enqueue":
        if (outcome.kind === "enqueued") this.#added(command.job, outcome.jobId, outcome.status);
        break;
      case "enqueueBatch":
        if (outcome.kind !== "enqueuedBatch") break;
        if (outcome.batchId && command.batch) this.#workflows.batch(outcome.batchId, command.batch, true);
        this.#addedAll(command.jobs, outcome, outcome.batchId);
        break;
      case "createBatch":
        if (outcome.kind === "batchCreated") this.#workflows.batch(outcome.batchId, command, false);
        break;
      case "sealBatch":
        this.#workflows.sealed(command.batchId);
        break;
      case "fetch":
        if (outcome.kind === "fetched" && outcome.job) this.#granted(outcome.job, command);
        break;
      case "fetchBatch":
        if (outcome.kind === "fetchedBatch") for (const grant of outcome.jobs) this.#granted(grant, command);
        break;
      case "lifecycle":
        if (outcome.kind !== "frame") break;
        this.#completedAll(command.acks, outcome.ackStatuses);
        for (const grant of outcome.jobs) this.#granted(grant, command);
        this.#addedAll(command.enqueues, outcome);
        break;
      case "ack":
        if (outcome.kind === "acked") this.#acknowledged(command, outcome.agent?.state ?? "completed");
        break;
      case "ackBatch":
        if (outcome.kind === "ackedBatch") this.#completedAll(command.items, outcome.statuses);
        break;
      case "fail":
        this.#failed(command.jobId, command.fence ?? 0, outcome, command.final ?? false);
        break;
      case "commit":
        if (outcome.kind !== "stepped") break;
        this.#addedAll(command.jobs, outcome);
        if (command.keep) {
          // Unlike a heartbeat, a commit renews a short lease only by its own length.
          const leaseDuration = this.#job(command.jobId).leaseMs / 1000;
          this.#renewed(command.jobId, { fence: command.fence, leaseDuration }, false);
        } else this.#acknowledged({ jobId: command.jobId, fence: command.fence }, "completed");
        break;
      case "release":
        sendBack(this.#lease(command.jobId, command.fence ?? 0), command, this.#nowMs);
        if (command.cancel) this.#operated({ verb: "cancel", jobId: command.jobId });
        break;
      case "replay":
        if (outcome.kind === "enqueued") {
          const { queue, tags } = this.#jobs.get(command.jobId)!;
          this.#added({ queue, tags }, outcome.jobId, outcome.status);
        }
        break;
      case "changeJob":
        if (outcome.kind === "done") setTime(this.#job(outcome.fields!.jobId as string), command, this.#nowMs);
        break;
      case "putSchedule":
        this.#requests.scheduled(command.job);
        break;
      case "runSchedule":
        if (outcome.kind === "scheduleRun")
          assert(
            this.#jobs.has(outcome.jobId),
            `integrity: ${outcome.jobId} was added by hand, but no event reported it`,
          );
        break;
      case "heartbeat":
        if (outcome.kind !== "extended") break;
        for (const [jobId, { reason, stop, budgetExceeded }] of Object.entries(outcome.jobs)) {
          if (reason === "") this.#renewed(jobId, command.jobs[jobId], budgetExceeded);
          else if (stop) this.#extend(this.#job(jobId), command.jobs[jobId]);
        }
        break;
      case "bulk":
        if (outcome.kind !== "bulk") break;
        for (const [i, word] of outcome.outcomes.entries()) {
          if (word !== "again" && this.#isFirstOutcome(command, i, word) && word === "done")
            this.#operated(single(command, command.jobIds[i]));
        }
        break;
      default:
        this.#operated(command);
        break;
    }
  }

  /** Reports whether a task's job gets its first outcome, and checks that a later outcome is the same. */
  #isFirstOutcome({ of, jobIds }: BulkCommand, i: number, word: string): boolean {
    if (!of) return true;
    const place = `${of.serial}/${of.block}/${of.places[i]}`;
    const known = this.#bulkOutcomes.get(place);
    this.#bulkOutcomes.set(place, word);
    assert(known === undefined || known === word, `a bulk task reports ${word} for ${jobIds[i]}, but ${known} before`);
    return known === undefined;
  }

  #addedAll(
    jobs: readonly NewJob[],
    { jobIds, statuses }: { jobIds: readonly string[]; statuses: readonly string[] },
    batch?: string,
  ): void {
    const ids = [...jobIds];
    for (const [i, job] of jobs.entries()) {
      if (statuses[i] === "refused") continue;
      const jobId = ids.shift() ?? "";
      if (this.#requests.isKnownItem(this.#namespace, job, jobId, this.#servingMs)) continue;
      this.#added(job, jobId, statuses[i], batch);
    }
  }

  #added(given: NewJob, jobId: string, status: string, batch?: string): void {
    if (this.#requests.isRepeated(given, jobId, this.#servingMs, this.#jobs)) return;
    if (status === "merged")
      return assert(this.#jobs.has(jobId), `integrity: a request was merged into the unknown ${jobId}`);
    // A later request of the sequence can make such a job due earlier.
    const merges = ["replace", "collect"].includes(given.flow?.sequence?.mode ?? "");
    const { queue, uniqueKey, uniquePeriod, maxRetries, scheduledAtMs, delayMs, tags } = given;
    const key = uniqueKey ? `${queue} ${uniqueKey}` : undefined;
    const holder = key ? this.#held.get(key) : undefined;
    if (status === "duplicate") {
      const held = holder !== undefined && this.#nowMs < (holder.untilMs ?? Infinity);
      return assert(
        held && holder.jobId === jobId,
        `unique keys: ${jobId} should hold key ${key}, which ${held ? `${holder.jobId} has` : "is free"}`,
      );
    }
    assert(!holder || !this.#has(holder), `unique keys: ${jobId} was added although ${holder?.jobId} has its key`);
    assert(!this.#jobs.has(jobId), `integrity: ${jobId} was created twice`);
    this.#workflows.added(jobId, given, batch);
    const keyMs = Math.max(0, uniquePeriod ?? 0) * 1_000;
    this.#jobs.set(jobId, {
      ...unknownJob,
      queue,
      key,
      keyMs,
      tags: tags ?? "",
      // Without a number from the producer, a lease tells it.
      max: maxRetries === undefined ? 0 : Math.max(1, maxRetries),
      dueMs: scheduledAtMs ?? (delayMs && !merges ? this.#nowMs + delayMs : 0),
      delayed: scheduledAtMs === undefined,
    });
    if (key) this.#held.set(key, { jobId });
  }

  /** Reports whether a job certainly holds its key, because it is unfinished or its unique period has not ended. */
  #has({ jobId, untilMs }: { jobId: string; untilMs?: number }): boolean {
    const job = this.#jobs.get(jobId);
    if (job?.mayLackKey) return false;
    if (untilMs !== undefined) return this.#nowMs < untilMs;
    return job?.active === true && !job.maybe && job.leaseEndsMs >= this.#servingMs && !this.#cancelled.has(jobId);
  }

  /** Releases the key of a job that failed, was cancelled or was deleted. */
  #releaseKey(jobId: string): void {
    const { key } = this.#jobs.get(jobId) ?? unknownJob;
    if (key && this.#held.get(key)?.jobId === jobId) this.#held.delete(key);
  }

  /** A job that no client added must be one that the server may have added. Its queue and options are unknown until it is leased. */
  #job(jobId: string, grant?: Grant): JobHistory {
    const known = this.#jobs.get(jobId);
    if (known) return known;
    const leased = (id: string): boolean => {
      const one = this.#jobs.get(id);
      return one?.active === true && one.leaseEndsMs >= this.#servingMs;
    };
    this.#workflows.follower(jobId, grant, leased);
    const job = { ...unknownJob };
    this.#jobs.set(jobId, job);
    return job;
  }

  #granted(grant: Grant, { queues: asked, stopGraceMs: graceMs = 30_000 }: FetchFrom): void {
    const { jobId, fence, attempt } = grant;
    const job = this.#job(jobId, grant);
    job.queue ||= grant.queue;
    // The server's default is not final, because a later fetch can still bring a worker's defaults.
    if (grant.maxRetries !== attemptsDefault) job.max ||= Math.max(1, grant.maxRetries);
    this.#workflows.granted(jobId);
    assert(
      asked.includes(grant.queue) && job.queue === grant.queue,
      `routing: ${jobId} of ${job.queue} was leased from ${grant.queue} by a fetch of ${asked}`,
    );
    assert(!job.done, `finality: ${jobId} was leased after it had ended`);
    assert(!job.needsDecision, `P11: ${jobId} was leased although it needs a decision`);
    assert(fence > this.#lastFence, `leases: fence ${fence} after fence ${this.#lastFence}`);
    assert(
      !job.active || job.leaseEndsMs < this.#servingMs || this.#cancelled.has(jobId),
      `leases: ${jobId} was leased while it was leased`,
    );
    assert(!job.revokedIn || job.leaseEndsMs < this.#servingMs, `leases: ${jobId} was leased before it had stopped`);
    if (job.anew && attempt === 1) job.attempt = job.before = 0;
    assert(attempt === job.attempt + 1, `attempts: ${jobId}: attempt ${attempt} after ${job.attempt}`);
    // A job that is held after its last attempt starts at the first attempt again.
    job.anew = grant.flow?.sequence?.holdOnFailure ?? false;
    assert(job.dueMs <= this.#nowMs, `attempts: ${jobId} was leased at ${this.#nowMs}, before ${job.dueMs}`);
    const queue = this.#queue(grant.queue);
    assert(!queue.paused, `pausing: ${jobId} was leased from the paused queue ${grant.queue}`);
    this.#lastFence = fence;
    const leaseMs = grant.leaseDuration * 1_000;
    const timeoutMs = Math.ceil(durationMs(grant.agent?.iterationTimeout ?? "") ?? 0) || Infinity;
    const graceEndsMs = this.#servingMs + Math.min(timeoutMs, grant.timeLimitMs ?? Infinity) + graceMs;
    this.#budgets.granted(grant, job, this.#nowMs);
    Object.assign(job, {
      active: true,
      maybe: false,
      approved: false,
      heldDueMs: 0,
      attempt,
      fence,
      leaseMs,
      graceMs,
      graceEndsMs,
      revokedIn: undefined,
      leaseEndsMs: Math.min(this.#servingMs + leaseMs, graceEndsMs),
    });
    // An expired lease may still count as active until the next tick, so only certain ones are counted.
    const superseded = new Set([...this.#cancelled].map((id) => this.#jobs.get(id)));
    const sure = [...this.#jobs.values()].filter(
      (one) =>
        one.leaseEndsMs >= this.#servingMs &&
        (one.revokedIn === grant.queue || (one.queue === grant.queue && one.active && !superseded.has(one))),
    );
    assert(
      queue.max === 0 || sure.length <= queue.max,
      `concurrency limit: ${sure.length} active jobs in ${grant.queue}, limit ${queue.max}`,
    );
    if (queue.rate === 0) return;
    queue.grantsMs.push(this.#nowMs);
    const recent = queue.grantsMs.filter((at) => at >= this.#nowMs - queue.windowMs).length;
    assert(
      recent <= queue.rate,
      `rate limit: ${recent} fetches of ${grant.queue} in ${queue.windowMs} ms, limit ${queue.rate}`,
    );
  }

  #lease(jobId: string, fence: number): JobHistory {
    const job = this.#jobs.get(jobId);
    assert(job !== undefined, `integrity: ${jobId} was acknowledged but never created`);
    assert(job.active || job.maybe, `finality: ${jobId} was acknowledged without a lease`);
    assert(
      fence === 0 || fence === job.fence,
      `fencing: ${jobId}: fence ${fence} was accepted, the lease has ${job.fence}`,
    );
    return job;
  }

  #completedAll(items: readonly AckItem[], statuses: readonly string[]): void {
    const states: Record<string, string> = { acked: "completed", continued: "pending", held: "held" };
    for (const [i, item] of items.entries()) if (states[statuses[i]]) this.#acknowledged(item, states[statuses[i]]);
  }

  #acknowledged({ jobId, fence, usage }: AckItem, state: string): void {
    const job = this.#lease(jobId, fence ?? 0);
    this.#budgets.reported(job, usage, this.#nowMs);
    if (state !== "completed")
      return void Object.assign(job, {
        active: false,
        needsDecision: state === "held",
        before: job.attempt,
        heldDueMs: 0,
        dueMs: state === "held" ? Infinity : 0,
      });
    Object.assign(job, { active: false, done: true });
    this.#workflows.completed(jobId);
    if (job.keyMs === 0) this.#releaseKey(jobId);
    else if (job.key && this.#held.get(job.key)?.jobId === jobId)
      this.#held.set(job.key, { jobId, untilMs: this.#nowMs + job.keyMs });
  }

  #failed(jobId: string, fence: number, outcome: Outcome, final: boolean): void {
    const job = this.#lease(jobId, fence);
    if (outcome.kind !== "failed") return;
    const max = job.max || attemptsDefault;
    const dead = outcome.status === "dead";
    const isLast = dead || outcome.status === "held";
    const mayBeExcused = this.#hasBreaker && !isLast && !final && max > 1;
    assert(
      mayBeExcused || isLast === (final || job.attempt - job.before >= max),
      `attempts: ${jobId} is ${outcome.status} after attempt ${job.attempt} of ${max}`,
    );
    assert(isLast || (outcome.nextAttemptMs ?? 0) >= this.#nowMs, `attempts: ${jobId}: next attempt in the past`);
    Object.assign(job, { active: false, done: dead, dueMs: outcome.nextAttemptMs ?? 0 });
    if (dead) this.#releaseKey(jobId);
  }

  #renewed(jobId: string, update: HeartbeatUpdate, budgetExceeded: boolean): void {
    const { fence, usage } = update;
    const job = this.#lease(jobId, fence ?? 0);
    this.#budgets.reported(job, usage, this.#nowMs);
    if (budgetExceeded) Object.assign(job, { active: false, maybe: true, dueMs: 0 });
    this.#extend(job, update);
  }

  #extend(job: JobHistory, { leaseDuration }: HeartbeatUpdate): void {
    const leaseMs = leaseDuration ? leaseDuration * 1_000 : Math.max(60_000, job.leaseMs);
    job.leaseEndsMs = Math.min(this.#servingMs + leaseMs, job.graceEndsMs);
  }

  /** Records a successful command of an operator. */
  #operated(command: Command): void {
    if ("jobId" in command) {
      const job = this.#job(command.jobId);
      if (
        job.active &&
        ["cancel", "hold", "retry", "delete"].includes(command.verb) &&
        !this.#cancelled.has(command.jobId)
      ) {
        job.revokedIn = job.queue;
        job.graceEndsMs = Math.min(job.graceEndsMs, this.#servingMs + job.graceMs);
        job.leaseEndsMs = Math.min(job.leaseEndsMs, job.graceEndsMs);
      }
      if (command.verb === "retry" || command.verb === "requeue") {
        this.#workflows.again(command.jobId);
        if (job.key) this.#held.set(job.key, { jobId: command.jobId });
      }
      if (command.verb === "cancel" || command.verb === "reject" || command.verb === "delete")
        this.#releaseKey(command.jobId);
      job.mayBeDeleted ||= command.verb === "delete";
      job.maybe &&= command.verb === "move";
      if (["hold", "reject", "approve", "revise"].includes(command.verb))
        job.needsDecision = command.verb === "hold" || command.verb === "reject";
      // Only a finished job restarts at attempt 0. The next lease shows whether it had ended by itself.
      if (command.verb === "retry")
        Object.assign(job, { anew: true, active: false, done: false, dueMs: 0, heldDueMs: 0 });
      else if (command.verb === "requeue") Object.assign(job, { before: 0, done: false, dueMs: 0, heldDueMs: 0 });
      else if (command.verb === "replay") return;
      else if (command.verb === "revise") Object.assign(job, { before: job.attempt, dueMs: job.heldDueMs });
      else if (command.verb === "cancel" || command.verb === "reject" || command.verb === "delete")
        Object.assign(job, { active: false, done: true });
      else if (command.verb === "hold") Object.assign(job, { active: false, heldDueMs: job.dueMs, dueMs: Infinity });
      else if (command.verb === "approve") Object.assign(job, { dueMs: job.heldDueMs, approved: true });
      else if (command.verb === "move") job.queue = command.queue;
      return;
    }
    if (command.verb === "setBudget" || command.verb === "deleteBudget") return this.#budgets.changed(command);
    if (command.verb === "clearQueue" || command.verb === "destroyQueue")
      for (const job of this.#jobs.values()) job.mayBeDeleted ||= job.queue === command.name;
    if (command.verb === "clearQueues" || command.verb === "destroyQueues")
      for (const job of this.#jobs.values()) job.mayBeDeleted ||= matches(command, job.queue);
    if (command.verb === "pauseQueue" || command.verb === "drainQueue") this.#queue(command.name).paused = true;
    else if (command.verb === "resumeQueue") this.#queue(command.name).paused = false;
    else if (command.verb === "setConcurrency") this.#queue(command.name).max = Math.max(0, command.max);
    else if (command.verb === "setThrottle") {
      const queue = this.#queue(command.name);
      const grantsMs = queue.grantsMs.filter((at) => at >= this.#nowMs - queue.windowMs);
      Object.assign(queue, { rate: command.rate, windowMs: command.windowMs, grantsMs });
    } else if (command.verb === "removeThrottle")
      Object.assign(this.#queue(command.name), { rate: 0, windowMs: 0, grantsMs: [] });
    else if (command.verb === "destroyQueue" || command.verb === "destroyQueues") {
      const isDeleted = (queue: string) => ("name" in command ? queue === command.name : matches(command, queue));
      for (const queue of this.#queues.keys()) if (isDeleted(queue)) this.#queues.delete(queue);
      for (const job of this.#jobs.values())
        if (isDeleted(job.queue)) Object.assign(job, { active: false, done: true });
      for (const job of this.#jobs.values()) if (job.revokedIn && isDeleted(job.revokedIn)) job.revokedIn = undefined;
      // The keys of the queue are removed with it. A job that was moved elsewhere takes its key again only if it is
      // retried after the queue has been created again.
      for (const job of this.#jobs.values()) if (job.key && isDeleted(job.key.split(" ")[0])) job.mayLackKey = true;
      for (const key of this.#held.keys()) if (isDeleted(key.split(" ")[0])) this.#held.delete(key);
    }
  }

  #queue(name: string) {
    let queue = this.#queues.get(name);
    if (!queue) {
      queue = { paused: false, max: 0, rate: 0, windowMs: 0, grantsMs: [] };
      this.#queues.set(name, queue);
    }
    return queue;
  }
}

/** Returns the outcomes that a command reports. Each of them can end a revoked lease. */
function reportsIn(command: Command): readonly { jobId: string }[] {
  if (command.verb === "ackBatch") return command.items;
  if (command.verb === "lifecycle") return command.acks;
  return "jobId" in command && ["ack", "fail", "release", "commit"].includes(command.verb) ? [command] : [];
}

function assert(holds: boolean, breach: string): asserts holds {
  if (!holds) throw new Error(breach);
}
