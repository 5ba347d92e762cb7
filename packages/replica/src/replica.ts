// Carries every command from its caller through the log to the engine, and the response back to the caller.
//
// `submit` checks that the node can accept a command, `gather` adds it to the next log entry, and `flush` proposes that
// entry to Raft. Once the entry is committed, `applyEntry` passes it to the engine, which produces the responses. Each
// of the other concerns, such as long polls or fairness between clients, has its own file in this package.

import type { Engine } from "@corvo/engine";
import { ConditionWaits, EntryWriter, failpoint, limits, type Refusal, Verb } from "@corvo/protocol";
import type { CommittedEntry, RaftNode } from "@corvo/raft";
import { CallContinuer } from "./call-continuer.js";
import { type Asker, Capacity, logFullRefusal } from "./capacity.js";
import { Batch, type Command, loggedFlags, notLeader, overloaded, type Reply, shuttingDown } from "./commands.js";
import { CronScheduler } from "./cron-scheduler.js";
import { FairShare } from "./fair-share.js";
import { FetchPermits } from "./fetch-permits.js";
import { FetchWaiters } from "./fetch-waiters.js";
import { HandOver } from "./hand-over.js";
import { InFlight } from "./in-flight.js";
import { internalCommand, leadershipBody, type Purge, purgeCommand } from "./internal-commands.js";
import { Leadership } from "./leadership.js";
import { Level } from "./level.js";
import { LogClock } from "./log-clock.js";
import { LongPolls } from "./long-polls.js";
import { LookupSubmitter } from "./lookup-submitter.js";
import { PartialCommands } from "./partial-commands.js";
import { Pauses } from "./pauses.js";
import type { RepairingReader } from "./repairing-reader.js";
import { newCounters, outcomeWaitMs, overlapBytesMin, type ReplicaOptions } from "./replica-options.js";
import { StateHashes } from "./state-hashes.js";
import { Ticker } from "./ticker.js";
import { commandForUndelivered } from "./unreadable-values.js";
import { waitUntil } from "./wait-until.js";

/** An idle leader records the time at intervals that grow from the first to the second of these. */
const idleMsMin = 10_000;
const idleMsMax = 60_000;

/**
 * Executes commands: stamps them with the time, proposes them, applies committed entries, responds to callers and wakes
 * waiting fetches.
 *
 * All commands that arrive in one turn of the event loop become one entry. While an entry is in flight, further
 * commands are collected for the next one. The engine's applied index never exceeds Raft's commit index.
 */
export class Replica {
  readonly counters = newCounters();
  /** Called after an entry with commands has been applied. The server publishes events and metrics from it. */
  onApplied: ((index: number, commands: number, waitedMs: number, applyMs: number) => void) | undefined;
  /** Called when the leader or the nodes have changed, and when this node begins to serve. */
  onMembership: (() => void) | undefined;
  /** Called when this node is no longer the leader. */
  onLeadershipLost: (() => void) | undefined;
  /** Returns the total `memoryBytes` of this node's other shards, which count against the same `memoryBytesMax`. */
  otherShardsMemory: () => number = () => 0;
  readonly level: Level;
  readonly pauses: Pauses;
  readonly waiters: FetchWaiters;
  readonly longPolls: LongPolls;
  private readonly capacity: Capacity;
  private readonly lookups: LookupSubmitter;
  private readonly partialCommands: PartialCommands;
  private readonly clock: LogClock;
  private readonly ticker: Ticker;
  private readonly fairShare = new FairShare();
  private readonly calls: CallContinuer;
  private readonly cronScheduler: CronScheduler | undefined;
  /** The replies for the entry that is being collected, or undefined if no command is waiting to be proposed. */
  private gathering: Batch | undefined;
  /** The encoded form of the entry that is being collected. It has one command for each reply in `gathering`. */
  private readonly entry = new EntryWriter();
  private gatheringSinceMs = 0;
  private readonly inFlight: InFlight;
  readonly handingOver: HandOver;
  /** The index of the latest proposed entry that has one of the `verbsThatStopFetches`. */
  private stopsFetchesIndex = 0;
  private flushPlanned = false;
  private readonly leadership: Leadership;
  /** Whether `drain` has been called, after which no new commands are accepted. */
  private stopping = false;
  /** The error for submitted commands while `close` is in effect. */
  private closed: Refusal | undefined;
  /** Whether a fatal error has stopped the replica. It then applies no entries and sends no replies. */
  private hasFailed = false;
  /** The error for all commands, once `freeze` has been called. */
  frozen: Refusal | undefined;
  private readonly hashes: StateHashes;
  private raft: RaftNode | undefined;
  private membersVersion = 0;
  /** The monotonic times at which this node last began to serve, and last applied an entry. */
  private servesSinceMs = 0;
  private appliedAtMs = 0;
  private readonly waits = new ConditionWaits();

  constructor(
    readonly engine: Engine,
    /** Reads finished jobs, and has damaged records repaired first. */
    readonly archive: Pick<RepairingReader, "find" | "findEach" | "warm" | "isLost" | "staysLost">,
    private readonly options: ReplicaOptions,
  ) {
    const clock = options.logClock ?? new LogClock(options.clock);
    this.clock = clock;
    this.pauses = new Pauses(options.pauseMsMin);
    this.inFlight = new InFlight(clock);
    this.hashes = new StateHashes(engine, options.stateHashEntries);
    const add = (command: Command, reply: Reply | undefined): void => this.add(command, reply);
    const onConfirmed = (): void => {
      this.servesSinceMs = clock.monotonicMs();
      this.cronScheduler?.start();
      this.calls.propose();
      this.membershipChanged();
    };
    this.level = new Level(engine, options.levels, options.keepsLevel);
    const beforeProposal = (): void => this.level.begin(this.raft as RaftNode);
    this.leadership = new Leadership(engine, clock, { add, beforeProposal, onConfirmed });
    this.handingOver = new HandOver(clock, () => this.isDrained, this.leadership, add);
    this.waiters = new FetchWaiters(clock);
    const permits = options.fetchesInFlightMax ? new FetchPermits(options.fetchesInFlightMax) : undefined;
    this.longPolls = new LongPolls(engine, this.waiters, clock, permits, {
      submit: (command, reply) => this.submit(command, reply),
      propose: (command) => this.proposeRelease(command),
      notServing: () => this.notServing(),
      overloaded: () => {
        this.counters.overloaded++;
        this.counters.overloadedFetches++;
      },
    });
    this.capacity = new Capacity(
      engine,
      options.memoryBytesMax,
      options.diskPressure,
      () => this.otherShardsMemory(),
      options.freeDisk,
    );
    this.lookups = new LookupSubmitter(engine, archive, {
      add,
      notServing: () => this.notServing(),
      fail: (cause) => this.stopNow(cause),
      soon: (run) => clock.soon(run),
    });
    this.partialCommands = new PartialCommands(this.leadership, this.lookups, this.handingOver, this.fairShare);
    this.ticker = new Ticker(
      clock,
      () => this.tick(),
      () => engine.leasing || clock.stepMs() !== 0,
    );
    this.calls = new CallContinuer(
      engine,
      clock,
      () => this.serving,
      this.submit.bind(this),
      () => this.waits.check(),
    );
    if (options.calendar) {
      this.cronScheduler = new CronScheduler(engine, options.calendar, clock, (command, reply) => {
        if (this.serving) add(command, reply);
        else reply.reject(notLeader());
      });
    }
  }

  /** Connects the replica to its Raft node. Call it once, right after that node was created. */
  attach(raft: RaftNode): void {
    this.raft = raft;
    if (this.gathering) this.planFlush();
  }

  /**
   * Whether this node accepts commands, which means that it is the confirmed leader and is neither stopping nor frozen.
   */
  get serving(): boolean {
    return this.leadership.isConfirmed && !this.stopping && !this.hasFailed && this.frozen === undefined;
  }

  /** Returns the error for commands if this node is not serving. */
  private notServing(): Refusal | undefined {
    if (this.serving) return undefined;
    return this.stopping ? shuttingDown() : (this.frozen ?? notLeader());
  }

  /** The number of commands that have no response yet. */
  get pending(): number {
    return (
      this.inFlight.commands + (this.gathering?.commands ?? 0) + this.fairShare.waiting + this.handingOver.commands
    );
  }

  /** How long the next timer (of a lease, a retry, a schedule or an expiry) has been overdue. Only a leader runs timers. */
  get timersLagMs(): number {
    return this.serving ? Math.max(0, this.clock.nowMs() - this.engine.nextTimerMs()) : 0;
  }

  /**
   * How long the earliest lease expiry and the earliest scheduled job have been overdue. A value of 0 or less means
   * that nothing is overdue.
   */
  get overdueMs(): { leases: number; scheduled: number } {
    if (!this.serving) return { leases: 0, scheduled: 0 };
    const nowMs = this.clock.nowMs();
    const { leaseMs, scheduledMs } = this.engine.nextDeadlines();
    // A job can be scheduled for a time in the past, so the delay counts from the last entry at the earliest.
    const since = (dueMs: number): number => nowMs - Math.max(dueMs, this.engine.logTimeMs);
    return { leases: since(leaseMs), scheduled: since(scheduledMs) };
  }

  /** The engine's serving time. On the leader, it includes the time since the last entry. */
  get servingMs(): number {
    return this.engine.servingMs + (this.serving ? Math.floor(this.clock.monotonicMs() - this.appliedAtMs) : 0);
  }

  /** Resolves once this node is the leader and accepts commands. */
  whenServing(): Promise<void> {
    return this.serving ? Promise.resolve() : this.leadership.whenConfirmed();
  }

  /** The memory that this replica's state uses, in bytes. It is measured at most once for each entry. */
  get memoryBytes(): number {
    return this.capacity.stateBytes();
  }

  /** The memory of the whole node that this replica compares with `memoryBytesMax`, in bytes. */
  get countedMemoryBytes(): number {
    return this.capacity.countedBytes;
  }

  /** Returns the error for new jobs in a namespace, if there is no room for them (see `Capacity.refusal`). */
  rejectsNewWork(namespace?: string, asker?: Asker): Refusal | undefined {
    return this.frozen ?? this.capacity.refusal(namespace, asker);
  }

  /**
   * Executes a command. `reply` is called exactly once, which happens before this returns if the command is rejected at
   * once.
   */
  submit(command: Command, reply: Reply): void {
    const reason =
      this.level.refusal(command) ??
      this.notServing() ??
      this.closed ??
      logFullRefusal(command, this.options.logRoomBytes?.());
    if (reason !== undefined) return reply.reject(reason);
    // A client's own waiting commands count double, so that one client can fill only half of `pendingMax`.
    const waiting = Math.max(this.pending, 2 * this.fairShare.waitingOf(command.client));
    if (waiting >= this.options.pendingMax) {
      this.counters.overloaded++;
      return reply.reject(overloaded(waiting, this.options.pendingMax));
    }
    this.lookups.submit(command, reply);
  }

  /**
   * Resolves to the error that a command would get now, if any, without executing it. The caller must not change the
   * command's body until then.
   */
  async dryRun(command: Command): Promise<Refusal | undefined> {
    return this.level.refusal(command) ?? this.lookups.dryRun(command, () => this.clock.nowMs());
  }

  /** Executes a command. Resolves to a copy of the response or to a `Refusal`, and never rejects. */
  call(command: Command): Promise<Uint8Array | Refusal> {
    return new Promise((resolve) =>
      this.submit(command, { respond: (bytes) => resolve(bytes.slice()), reject: resolve }),
    );
  }

  /** Executes a fetch that may wait for a job, as `LongPolls.fetch` describes. */
  fetch(...args: Parameters<LongPolls["fetch"]>): void {
    this.longPolls.fetch(...args);
  }

  /** Applies committed entries in order, and responds to the callers. */
  committed(entries: readonly CommittedEntry[]): void {
    if (this.hasFailed) return;
    try {
      for (const entry of entries) this.applyEntry(entry);
    } catch (cause) {
      return this.stopNow(cause);
    }
    this.appliedAtMs = this.clock.monotonicMs();
    this.longPolls.wakeReady();
    if (this.membersVersion !== this.engine.membersVersion) this.membershipChanged();
    if (this.engine.appliedTerm === this.raft?.term) this.leadership.propose();
    if (this.leadership.leads) this.ticker.setDeadline(this.engine.nextTimerMs());
    if (this.serving) this.cronScheduler?.proposeRunTimes();
    this.calls.propose();
    if (this.gathering) this.planFlush();
    else if (this.fairShare.waiting > 0) this.fairShare.next(this.clock.monotonicMs(), this.gather.bind(this));
    this.waits.check();
  }

  private membershipChanged(): void {
    this.membersVersion = this.engine.membersVersion;
    this.clock.soon(() => this.onMembership?.());
  }

  /** Tells the replica that the leader has changed, and whether this node is the leader now. */
  roleChanged(leads: boolean): void {
    this.membershipChanged();
    if (leads === this.leadership.leads) return;
    if (leads) this.leadership.begin();
    else this.stopServing();
  }

  /**
   * Completes all waiting fetches with an empty response, and keeps later fetches from waiting. It is part of shutdown.
   */
  endLongPolls(): void {
    this.longPolls.end();
  }

  /** Stops accepting commands, and resolves once all pending commands have a response. */
  async drain(): Promise<void> {
    this.stopping = true;
    this.waits.check();
    this.ticker.stop();
    this.endLongPolls();
    await this.whenDrained();
    await waitUntil(this.clock, () => this.isDrained || this.hasFailed, outcomeWaitMs);
    if (!this.hasFailed) this.inFlight.giveUp();
  }

  /** Resolves when no command is left for this node to acknowledge. Unlike `whenIdle`, it also waits on a frozen node. */
  whenDrained(): Promise<void> {
    return this.waits.until(() => this.isDrained || this.hasFailed || !this.leadership.leads);
  }

  private get isDrained(): boolean {
    return this.inFlight.length === 0 && this.gathering === undefined;
  }

  /**
   * Whether every command that this node has accepted was applied. A node that is not serving always counts as idle.
   */
  get isIdle(): boolean {
    return this.isDrained || !this.serving;
  }

  /** Resolves when the children that a retried job continues are back in their queues, or cannot return for now. */
  whenContinued(parentId: string): Promise<void> {
    return this.waits.until(() => !this.calls.isContinuing(parentId));
  }

  whenIdle(): Promise<void> {
    return this.waits.until(() => this.isIdle);
  }

  /**
   * Rejects clients' commands with this error from now on, or accepts them again if it is undefined. Resolves after all
   * earlier commands have been executed.
   */
  async close(refusal: Refusal | undefined): Promise<void> {
    this.closed = refusal;
    if (refusal !== undefined) await this.whenIdle();
  }

  /**
   * Makes this node permanently read-only. The node no longer counts as serving, so its timers, schedules,
   * retention and webhooks stop, and every command is rejected with this error.
   */
  freeze(refusal: Refusal): void {
    this.frozen = refusal;
    this.waiters.wakeAll();
    this.waits.check();
  }

  /**
   * Stops proposing, waits until the entries in flight are committed, and then calls `transfer`. Resolves to false if
   * this node is still the leader when the transfer times out, and then executes the commands that arrived meanwhile.
   */
  async handOver(transfer: () => void): Promise<boolean> {
    if (!this.raft || !this.serving || this.handingOver.isRunning) return false;
    while (this.gathering) this.flush(true);
    return this.handingOver.run(transfer, this.raft.coreTimeoutMs + this.raft.heartbeatMs);
  }

  /** Stops the replica after a fatal error. Pending commands get no response, because their outcome is unknown. */
  stopNow(cause: unknown): void {
    if (this.hasFailed) return;
    this.hasFailed = true;
    this.ticker.stop();
    this.waits.check();
    this.options.onFatal(cause);
  }

  /**
   * Adds a command to the current entry. It waits instead during a transfer of leadership, or if its client has used up
   * its share of the entry.
   */
  private add(command: Command, reply: Reply | undefined): void {
    if (this.handingOver.hold(command, reply)) return;
    if (this.fairShare.admit(command, reply, this.clock.monotonicMs())) this.gather(command, reply);
  }

  /** Writes a command into the entry that is being collected, and starts a new entry if necessary. */
  private gather(command: Command, reply: Reply | undefined): void {
    if (this.gathering && this.isFull(this.gathering, command)) this.flush(true);
    if (!this.gathering) {
      this.gathering = new Batch();
      this.gatheringSinceMs = this.clock.monotonicMs();
      this.entry.start(this.clock.nowMs(), this.level.written);
    }
    this.entry.add(command, loggedFlags(command) | this.capacity.flagsFor(command));
    this.gathering.add(reply, command);
    this.planFlush(command.body.length >= overlapBytesMin);
  }

  private isFull(batch: Batch, next: Command): boolean {
    return (
      this.entry.bytes + next.body.length > limits.entryBytesMax ||
      batch.commands >= (this.options.entryCommandsMax ?? Number.POSITIVE_INFINITY)
    );
  }

  /**
   * Schedules the entry to be proposed at the end of this turn of the event loop. If the turn's first command is large,
   * it is proposed sooner, so that the disk writes it while the next commands are validated. That happens at most once
   * per turn, so it cannot starve the event loop.
   */
  private planFlush(isLarge = false): void {
    if (this.flushPlanned || !this.raft || !this.mayPropose()) return;
    this.flushPlanned = true;
    if (isLarge) queueMicrotask(() => this.flush(false));
    this.clock.soon(() => {
      this.flushPlanned = false;
      this.flush(false);
    });
  }

  /**
   * Reports whether the collected entry may be proposed now. While another entry is in flight, it must be large to be
   * worth the cost of an extra call into the Raft core and an extra write.
   */
  private mayPropose(): boolean {
    const entriesInFlight = this.inFlight.length;
    return (
      entriesInFlight === 0 ||
      (entriesInFlight < this.options.entriesInFlightMax && this.entry.bytes >= overlapBytesMin)
    );
  }

  /** Lets waiting fetches join the entry that has their jobs, so that storing and leasing a job take a single sync. */
  private addWaitingFetches(): void {
    if (this.waiters.size === 0 || !this.gathering || !this.mayPropose() || !this.serving || this.closed) return;
    // Fetches are authorized against the applied state, so they must not join while a revocation is still in flight.
    if (this.gathering.mayStopFetches || this.engine.appliedIndex < this.stopsFetchesIndex) return;
    // The woken fetches must not be rejected as overloaded, so they may fill only the half of `pendingMax` that one
    // client gets.
    this.longPolls.wakeEarly(this.entry.peek(), this.options.pendingMax / 2 - this.pending);
  }

  /** Proposes the collected entry to Raft. With `force`, it does so however many entries are in flight. */
  private flush(force: boolean): void {
    if (!force) this.addWaitingFetches();
    const batch = this.gathering;
    if (!batch || !this.raft || this.hasFailed || (!force && !this.mayPropose())) return;
    this.gathering = undefined;
    const hash = this.hashes.next(this.raft);
    if (hash !== undefined) {
      this.entry.add(hash);
      batch.add(undefined);
    }
    const stepMs = this.clock.stepMs();
    const nowMs = this.clock.nowMs();
    this.proposePause(this.raft, nowMs);
    const { lowMemoryBytes, usedMemoryBytes } = this.capacity;
    const data = this.entry.finish(nowMs + stepMs, stepMs, lowMemoryBytes, usedMemoryBytes);
    failpoint("propose-before");
    const place = this.raft.propose(data);
    failpoint("propose-after");
    if (place) {
      if (batch.mayStopFetches) this.stopsFetchesIndex = place.index;
      this.clock.step(stepMs);
      if (stepMs !== 0) this.options.onClockStep?.(stepMs);
      this.pauses.lastEntryMs = nowMs + stepMs;
      this.inFlight.push({ index: place.index, batch, term: place.term, sinceMs: this.gatheringSinceMs });
    } else batch.rejectAll(notLeader());
    this.fairShare.next(this.clock.monotonicMs(), (command, reply) => this.gather(command, reply));
    this.waits.check();
  }

  /**
   * Pauses serving time if the leader has stalled since its last entry. The pause gets an entry of its own, because it
   * must be applied before the commands that were collected during the stall.
   */
  private proposePause(raft: RaftNode, nowMs: number): void {
    // An entry in flight may be about to grant a lease. An unconfirmed leader needs no pause, because its LEADERSHIP
    // command has one.
    const mayLease = this.engine.leasing || this.inFlight.length > 0;
    const pauseMs = mayLease && this.leadership.isConfirmed ? this.pauses.before(nowMs) : 0;
    if (pauseMs <= 0) return;
    const entry = new EntryWriter();
    entry.start(nowMs, this.level.written);
    entry.add(internalCommand(Verb.LEADERSHIP, leadershipBody(pauseMs)));
    if (raft.propose(entry.finish())) this.pauses.lastEntryMs = nowMs;
  }

  /** Applies a committed entry to the engine, and responds to its callers if this node proposed it. */
  private applyEntry(entry: CommittedEntry): void {
    const proposed = this.inFlight.decide(entry.index, entry.term);
    // Raft's own entries, which are empty or change the configuration, only advance the engine's index.
    if (entry.data.length === 0 || entry.type !== 0) {
      if (entry.type !== 0) this.membersVersion = 0;
      return this.engine.skip(entry.index, entry.term);
    }
    this.engine.measured.isLeader = proposed !== undefined;
    if (proposed) {
      failpoint("apply-before");
      const startMs = this.clock.monotonicMs();
      this.hashes.isApplying = true;
      this.engine.apply(entry.data, entry.index, entry.term, this.partialCommands.sinkOf(proposed.batch));
      this.hashes.isApplying = false;
      failpoint("apply-after");
      this.afterFetches();
      const commands = proposed.batch.commands - this.partialCommands.putBack();
      this.counters.appliedCommands += commands;
      this.counters.appliedEntries++;
      const nowMs = this.clock.monotonicMs();
      this.onApplied?.(entry.index, commands, nowMs - proposed.sinceMs, nowMs - startMs);
      return;
    }
    this.engine.apply(entry.data, entry.index, entry.term);
    this.counters.appliedEntries++;
    this.onApplied?.(entry.index, 0, 0, 0);
  }

  /** Ends the leases of jobs whose values could not be read, and loads the values of the next jobs. */
  private afterFetches(): void {
    for (const job of this.engine.takeUndelivered()) {
      this.proposeRelease(commandForUndelivered(job, this.archive));
      this.options.onUndelivered?.(job.problem);
    }
    const ahead = this.engine.takeValuesAhead();
    if (ahead.length > 0) void this.archive.warm(ahead);
  }

  /** This bypasses `add`, so that a transfer of leadership cannot hold it. The job would otherwise lose an attempt. */
  private proposeRelease(command: Command): void {
    if (this.leadership.isConfirmed) this.gather(command, undefined);
  }

  private tick(): void {
    if (!this.serving) return;
    this.counters.ticks++;
    this.add(internalCommand(Verb.TICK), undefined);
  }

  /**
   * Logs a tick if the clock has jumped, or if the log has been idle for a while, because the next leader counts the
   * time after the last entry as an outage. Call it every second. A new leader waits less, so that serving time also
   * advances on a server that restarts often. An unused server has nothing to forget.
   */
  recordTime(): void {
    const waitMs = Math.min(Math.max(this.appliedAtMs - this.servesSinceMs, idleMsMin), idleMsMax);
    const isDue = this.clock.monotonicMs() - this.appliedAtMs >= waitMs && !this.engine.unused;
    if (this.isDrained && (isDue || this.clock.stepMs() !== 0)) this.tick();
  }

  /** Proposes a command that has no caller and needs no reply. It does nothing unless this node is serving. */
  submitInternal(verb: Verb, body: Uint8Array): void {
    if (this.serving) this.add(internalCommand(verb, body), undefined);
  }

  /** Proposes to delete finished jobs, unless that would change nothing. */
  purge(what: Purge): void {
    if (!this.serving) return;
    this.counters.purges++;
    this.counters.lastPurgeMs = this.clock.nowMs();
    const command = purgeCommand(what);
    if (this.engine.wouldPurge(command.body, this.clock.nowMs())) this.add(command, undefined);
  }

  /** Rejects the commands that have not been proposed yet, because this node is no longer the leader. */
  private stopServing(): void {
    this.leadership.end();
    this.ticker.stop();
    this.inFlight.leadershipEnded();
    this.gathering?.rejectAll(notLeader());
    this.gathering = undefined;
    for (const reply of this.fairShare.takeAll()) reply?.reject(notLeader());
    this.handingOver.rejectHeld();
    this.waiters.wakeAll();
    this.onLeadershipLost?.();
    this.waits.check();
  }
}
