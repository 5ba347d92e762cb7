// One run of a handler that uses steps. It has the loop that conformance/sdks/STEPS.md describes for every SDK: branches
// take turns until none can move, then one update tells the server what has happened and asks what to run.

import { StepAction, StepKind, type StepRecord, type StepUpdateResult } from "@corvo/gen/corvo/v1/step_pb.js";
import { type CorvoError, toCorvoError } from "../core/errors.js";
import { clearTimeout, nextTick, setTimeout } from "../core/real-timers.js";
import { describe } from "../jobs/failure.js";
import { encodeReports } from "../jobs/limit-reports.js";
import type { Verdict } from "../jobs/outcome.js";
import { actionOf } from "./step-backend.js";
import { Interrupted, isOrdinary, Misfit, Mistake, replayError } from "./step-errors.js";
import type { StepFunction } from "./step-function.js";
import type { StepHost } from "./step-host.js";
import { type Finish, hasOutcome, Journal, type Start } from "./step-journal.js";
import { makeWayFor } from "./step-patches.js";
import { Stay, stayRecordsMin } from "./step-stay.js";
import { Branch, Turns } from "./step-turns.js";

/** How long an outcome waits for the next start, with which it would share a commit. */
const outcomeDelayMs = 20;
const turnMsMax = 60_000;
/** A handler that has swallowed this many interruptions is given up as stuck. */
const interruptionsMax = 10_000;

const inputChanged =
  "It was recorded with another input. Build the input from the payload and earlier steps, and generate values such as a random ID or the time in a step.";

/** This fits both an old worker during a deploy, and new code that has broken its jobs. */
const misfitAdvice =
  "This is expected while workers of two versions run. If no worker can continue the job, deploy code that fits its steps, and guard changes with job.patched().";

const release: Verdict = { call: "release", how: {} };
const failure = (thrown: unknown): Verdict => ({ call: "fail", thrown, how: {} });

export class Execution {
  readonly root = new Branch("");
  readonly turns = new Turns(this.root, () => this.wake());
  readonly journal: Journal;
  /** Set once the execution stops. It is reported in place of whatever the handler returns or throws. */
  halt: Verdict | undefined;
  /** True while the server may have ended the lease at our own request, so that its end is not a loss. */
  isLeaving = false;
  /** True once a function has ended. */
  hasRun = false;
  /** The answers of `patched`. */
  readonly patches = new Map<string, boolean>();
  private readonly unreached = new Set<string>();
  private readonly names = new Set<string>();
  /** The functions whose calls are open, and those of them that are running. */
  private readonly functions = new Map<string, StepFunction>();
  private readonly running = new Set<StepFunction>();
  /** True if a function has ended or the server has sent a notice since the loop's last update. */
  private hasNews = false;
  /** The latest update. Only one is in flight at a time, so that replies apply in order. */
  private sending: Promise<void> | undefined;
  private handlerError: unknown;
  /** True once a branch has thrown an ordinary error, which explains unreached records better than other code does. */
  private hasThrown = false;
  private interruptions = 0;
  private isStuck = false;
  private isOver = false;
  private readonly startedMs = performance.now();
  private mayStay = false;
  private stay: Stay | undefined;
  private onWake: (() => void) | undefined;
  private outcomeTimer: NodeJS.Timeout | undefined;
  private graceTimer: NodeJS.Timeout | undefined;

  constructor(readonly host: StepHost) {
    this.journal = new Journal(host, ({ name, finishedVersion }) => {
      this.functions.delete(name);
      this.turns.onOutcome(name, finishedVersion);
    });
  }

  /** True while the handler repeats code that has already run, or runs code that will run again. */
  get isMuted(): boolean {
    return this.unreached.size > 0 || this.interruptions > 0;
  }

  /** Reads the job's records. Never rejects, but may halt the execution. */
  async load(): Promise<void> {
    await this.obey(this.journal.load());
    const records = [...this.journal.records.byName.values()].sort((a, b) => a.createdVersion - b.createdVersion);
    for (const { name, kind } of records) if (kind !== StepKind.PATCH) this.unreached.add(name);
    this.mayStay = records.length >= stayRecordsMin && !this.host.hasTimeLimit;
  }

  /** Runs the loop while the handler has the turn. Resolves when the handler's end, or else `halt`, can be reported. */
  async run(): Promise<void> {
    for (;;) {
      await this.takeTurns();
      this.requireReplayed();
      if (this.halt || this.root.hasEnded) break;
      if (this.mayStay) this.stay ??= new Stay(performance.now() - this.startedMs);
      this.halt = this.host.verdictOnStop;
      this.hasNews = false;
      await this.send(true);
      while (!this.halt && !this.turns.canMove && !this.hasNews && this.running.size > 0) await this.woken();
      if (this.stay && this.isIdle && !this.hasNews) await this.pause(this.stay.pauseMs);
    }
    // Only the marks of groups and patches can be left to start.
    await this.send(this.journal.starts.size > 0);
    if (this.halt) await this.stop();
    this.isOver = true;
    const { job, backend, lostBy } = this.host;
    if (!lostBy && (this.halt || this.handlerError)) backend.cache.put(job.id, this.journal.records);
  }

  private async takeTurns(): Promise<void> {
    const { turns } = this;
    while (!this.halt && (turns.holder || turns.giveNext())) {
      const branch = turns.holder!;
      const timer = branch === this.root ? undefined : setTimeout(() => this.onBlocked(branch), turnMsMax);
      while (!this.halt && turns.holder) await this.woken();
      clearTimeout(timer);
      this.stay?.moved();
    }
  }

  /** Ends early if anything happens. */
  private async pause(ms: number): Promise<void> {
    if (ms === 0) return;
    const timer = setTimeout(() => this.wake(), ms);
    await this.woken();
    clearTimeout(timer);
  }

  private onBlocked(branch: Branch): void {
    const message = `The branch "${branch.prefix}" has made no call for ${turnMsMax / 1000} seconds, and no other branch can move meanwhile. Move slow work into a step, and do not wait for another branch.`;
    this.fail(replayError("BRANCH_BLOCKED", message));
    this.startGrace();
    this.turns.release(branch);
  }

  /** Halts with `HISTORY_CHANGED` if a record is unreached. */
  requireReplayed(): void {
    if (this.halt || this.unreached.size === 0) return;
    const [record] = this.unreached;
    const call = [...this.names].find((name) => !this.journal.records.byName.has(name));
    const ending = this.handlerError ? `ended with the error "${describe(this.handlerError).error}"` : "ended";
    const instead = call === undefined ? (this.root.hasEnded ? ending : "went another way") : `called "${call}"`;
    const message = `The job has recorded the step "${record}", but its handler ${instead} instead. ${misfitAdvice}`;
    this.fail(this.hasThrown ? replayError("HISTORY_CHANGED", message) : new Misfit("HISTORY_CHANGED", message));
  }

  /** Lets the running functions end and records them, and then interrupts the branches in turns. */
  private async stop(): Promise<void> {
    while (this.running.size > 0 && this.halt?.call !== "parked") await this.woken();
    await this.send(false);
    this.turns.unblockAll();
    while (!this.root.hasEnded && !this.isStuck) {
      const isMoving = this.turns.holder !== undefined || this.turns.giveNext();
      if (!isMoving && this.halt?.call === "parked") break;
      await this.woken();
    }
    clearTimeout(this.graceTimer);
    await this.sending;
    if (this.isStuck) this.host.giveUp();
  }

  private startGrace(): void {
    const giveUp = () => {
      this.isStuck = true;
      this.wake();
    };
    this.graceTimer ??= setTimeout(giveUp, this.host.backend.stuckGraceMs).unref();
  }

  private woken(): Promise<void> {
    return new Promise((resolve) => (this.onWake = resolve));
  }

  /** The loop goes on when no microtask is left, so a branch that has not awaited its call has shown that by then. */
  private wake(): void {
    const { onWake } = this;
    this.onWake = undefined;
    if (onWake) void Promise.resolve().then(() => nextTick(onWake));
  }

  // What the branches do.

  /** Marks a name as used, and returns its record if there is one. Otherwise the start goes out with the next update. */
  claim(start: Start): StepRecord | undefined {
    const { name, kind, fingerprint = "" } = start;
    if (this.names.has(name))
      throw new Mistake("DUPLICATE_STEP", `The name "${name}" is used twice. In a loop, add an ID to the name.`);
    if (kind !== StepKind.PATCH) this.names.add(name);
    makeWayFor(this.journal, name);
    this.unreached.delete(name);
    const record = this.journal.records.byName.get(name);
    if (!record || (kind === StepKind.RUN && !hasOutcome(record))) this.journal.starts.set(name, start);
    if (record && record.kind !== kind) {
      const [before, now] = [record.kind, kind].map((one) => StepKind[one].toLowerCase());
      this.changed(name, `It was recorded with the kind "${before}", but now has the kind "${now}".`);
    } else if (record && record.fingerprint !== fingerprint) this.changed(name, inputChanged);
    return record;
  }

  /** True if `patched` may let the job take new code. */
  get hasReachedAll(): boolean {
    return this.unreached.size === 0;
  }

  addFunction(stepFunction: StepFunction): void {
    this.functions.set(stepFunction.start.name, stepFunction);
  }

  /** Blocks a branch until these steps have outcomes and it has the turn. Rejects if the execution has halted. */
  async block(branch: Branch, names: readonly string[]): Promise<void> {
    const { byName } = this.journal.records;
    const open = this.halt ? [] : names.filter((name) => !hasOutcome(byName.get(name)));
    const version = names.reduce((highest, name) => Math.max(highest, byName.get(name)?.finishedVersion ?? 0), 0);
    await this.turns.block(branch, open, version);
    this.throwIfHalted();
  }

  throwIfHalted(): void {
    if (!this.halt) return;
    this.startGrace();
    this.isStuck ||= ++this.interruptions > interruptionsMax;
    throw new Interrupted(this.halt.call === "suspended");
  }

  /** Call it when a branch has returned, or has thrown `error`. */
  end(branch: Branch, error?: unknown): void {
    branch.hasEnded = true;
    if (branch === this.root) this.handlerError = error;
    this.hasThrown ||= error !== undefined && isOrdinary(error);
    if (branch.openCall !== undefined) {
      const message = `The code that called "${branch.openCall}" has ended without waiting for it. Await every call, and use job.first() instead of Promise.race().`;
      this.park(new Mistake("CALL_NOT_AWAITED", message), branch);
    }
    this.turns.release(branch);
  }

  /** Stores the queued outcomes before a commit. Rejects if the job must not end or enqueue anything now. */
  async beforeCommit(endsJob: boolean): Promise<void> {
    if (endsJob) this.requireReplayed();
    await this.send(false);
    this.throwIfHalted();
  }

  // What halts the execution.

  changed(name: string, difference: string): void {
    const message = `The step "${name}" no longer fits its record. ${difference} ${misfitAdvice}`;
    this.fail(new Misfit("STEP_CHANGED", message));
  }

  private fail(error: unknown): void {
    this.halt ??= failure(error);
    this.wake();
  }

  /** Parks the job, and freezes `branch`, whose calls nobody may be awaiting. */
  park(mistake: Mistake, branch?: Branch): void {
    if (branch) {
      branch.isFrozen = true;
      // Another branch may have made the call with this branch's `job`, and would keep its turn for ever.
      this.turns.release(this.turns.holder ?? branch);
    }
    if (this.halt?.call === "parked" || this.host.lostBy) return;
    if (this.isOver && this.halt?.call !== "suspended") {
      process.emitWarning(`Job ${this.host.job.id} ignored a late call. ${mistake.message}`, "CorvoWarning");
      return;
    }
    this.halt = { call: "parked", thrown: mistake };
    this.abort(mistake);
    this.wake();
    this.sending = Promise.resolve(this.sending).then(() => this.sendPark(mistake));
  }

  /** Aborts the signals of the running functions. */
  abort(reason: CorvoError): void {
    for (const stepFunction of this.running) stepFunction.abort(reason);
  }

  onLeaseLost(): void {
    this.halt ??= release;
    this.wake();
  }

  // What goes to the server, and what comes back.

  /** Call it with the cursor of each heartbeat. */
  onNotice(cursor: string): void {
    if (cursor === this.journal.records.cursor) return;
    this.hasNews = true;
    this.wake();
  }

  /** Sends the queued outcomes, and with `goesOn` also the starts. Never rejects, but may halt the execution. */
  private send(goesOn: boolean): Promise<void> {
    this.sending = Promise.resolve(this.sending).then(() => this.sendNow(goesOn));
    return this.sending;
  }

  private async sendNow(goesOn: boolean): Promise<void> {
    const { journal, host } = this;
    clearTimeout(this.outcomeTimer);
    this.outcomeTimer = undefined;
    if (!goesOn && journal.finishes.length === 0) return;
    await host.flushReports();
    const starts = goesOn ? [...journal.starts.values()] : [];
    do {
      if (this.halt) starts.length = 0;
      if (host.lostBy || this.isLeaving || this.halt?.call === "parked") return;
      if (this.halt && journal.finishes.length === 0) return;
      this.isLeaving = goesOn && this.isIdle && !this.stay?.pauseMs;
      const suspend = this.isLeaving
        ? { count: this.turns.outcomesNeeded, limits: encodeReports(host.limitReports) }
        : undefined;
      if (!(await this.obey(journal.send(starts, { suspend })))) return;
    } while (starts.length > 0 || (!goesOn && journal.finishes.length > 0));
  }

  /** True if nothing but the server can move the job on. */
  private get isIdle(): boolean {
    if (this.halt || this.root.hasEnded || this.running.size > 0 || this.turns.canMove) return false;
    return !this.journal.finishes.some(({ name }) => this.functions.has(name));
  }

  /** Does what the reply to an update says, and returns false if the update was rejected. */
  private async obey(request: Promise<StepUpdateResult | undefined>): Promise<boolean> {
    let action = StepAction.UNSPECIFIED;
    let error: CorvoError | undefined;
    try {
      const reply = await request;
      action = reply?.action ?? action;
      if (action !== StepAction.LEASE_LOST) for (const name of reply?.run ?? []) this.launch(name);
    } catch (thrown) {
      error = toCorvoError(thrown);
      action = actionOf(error);
    }
    this.isLeaving = action === StepAction.SUSPENDED;
    if (action === StepAction.SUSPENDED) this.halt ??= { call: "suspended" };
    else if (action === StepAction.PARK) this.park(new Mistake("INVALID_STEP", error?.message ?? ""));
    else if (action !== StepAction.UNSPECIFIED) this.halt ??= this.host.verdictOnStop ?? release;
    else if (error) this.fail(error);
    if (action === StepAction.LEASE_LOST) this.host.lose();
    this.wake();
    return !error && action !== StepAction.LEASE_LOST;
  }

  private async sendPark(mistake: Mistake): Promise<void> {
    const { journal, host } = this;
    const ending = { park: describe(mistake).error };
    await host.flushReports();
    this.isLeaving = true;
    try {
      await journal.write({ ...ending, finish: journal.finishes }).catch(() => journal.write(ending));
    } catch {
      // A final failure without a reason parks a workflow too.
      this.halt = { call: "fail", thrown: mistake, how: { final: true } };
    }
  }

  private launch(name: string): void {
    const stepFunction = this.functions.get(name);
    if (!stepFunction || this.host.lostBy || this.halt?.call === "parked") return;
    this.journal.starts.delete(name);
    this.running.add(stepFunction);
    void stepFunction.run(this.journal.records.byName.get(name)!).then((ending) => {
      this.running.delete(stepFunction);
      if (ending instanceof Mistake) this.park(ending);
      else this.addOutcome(stepFunction, ending);
      this.wake();
    });
  }

  private addOutcome({ start, resultJson }: StepFunction, finish: Finish): void {
    if (this.isOver) return;
    this.journal.finishes.push(finish);
    this.hasRun = true;
    this.hasNews = true;
    this.outcomeTimer ??= setTimeout(() => this.send(false), outcomeDelayMs);
    if (resultJson === undefined) this.journal.starts.set(start.name, start);
    else if (start.branch === "") {
      // No other branch exists, so the handler need not wait for the outcome's number.
      this.functions.delete(start.name);
      this.turns.onOutcome(start.name, 0);
    }
  }
}
