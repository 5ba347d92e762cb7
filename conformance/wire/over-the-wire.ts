// Checks the whole path from the network to the log against the simulator's model. It sends random calls to a real
// server, replays the server's log on the model, and compares all responses and jobs.
import { isDeepStrictEqual } from "node:util";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { slotJitterMs } from "@corvo/engine";
import {
  BulkGetJobsRequestSchema,
  type BulkGetJobsResponse,
  BulkGetJobsResponseSchema,
} from "@corvo/gen/corvo/v1/job_pb.js";
import { archiveSegmentBytesMax } from "@corvo/storage";
import { recordOf } from "../../packages/simulator/src/job-record.js";
import type { Command, Grant, JobRecord, Outcome } from "../../packages/simulator/src/model/command.js";
import { Model } from "../../packages/simulator/src/model/model.js";
import { waitsFor } from "../../packages/simulator/src/model/workflows.js";
import { same, tolerated } from "../../packages/simulator/src/model-check.js";
import { randomProgram } from "../../packages/simulator/src/program.js";
import { type Past, resolve } from "../../packages/simulator/src/resolve.js";
import type { Step } from "../../packages/simulator/src/spec.js";
import { Subject } from "../../packages/simulator/src/subject.js";
import { decodeCommand, encodeCommand } from "../../packages/simulator/src/wire/commands.js";
import type { TestServer } from "../../server/test/harness.js";
import { BulkCounts, isBulkOf, readTasks } from "./bulk.js";
import { type Answer, Caller, pathOf } from "./caller.js";
import { applyLogged, isServersOwn, type Logged, readLog, withLater } from "./log.js";

/** A fetch that finds no job is aborted after this time. */
const fetchDeadlineMs = 60;
/**
 * A random program moves its clock by days. The server's clock moves by at most this much, so that few schedules fire.
 */
const advanceMsMax = 2000;

interface Called {
  command: Command;
  answer: Answer;
}

export interface Seen {
  calls: number;
  /** The number of calls that caused a command and whose response was compared. */
  compared: number;
  /** The number of entries that the server logged by itself. */
  ticks: number;
  jobs: number;
  outcomes: Map<string, number>;
  /** The verbs that this test cannot send. */
  skipped: Set<string>;
}

export function nothingSeen(): Seen {
  return { calls: 0, compared: 0, ticks: 0, jobs: 0, outcomes: new Map(), skipped: new Set() };
}

/**
 * Runs a random program of the simulator against a server, one call after the other. Then the model executes the
 * server's log, and all responses and all jobs must agree with the model.
 */
export async function runOverTheWire(
  server: TestServer,
  seed: number,
  steps: number,
  seen: Seen,
  model = new Model(),
): Promise<void> {
  const caller = new Caller(server.port);
  const past = new LivePast(server, caller);
  const called: Called[] = [];
  for (const step of randomProgram(seed, steps)) await play(server, step, past, caller, called, seen);
  const before = await past.readAll();
  if (past.seen.length > 0) await past.readAhead();
  const tasks = await readTasks(server, caller);
  caller.close();
  await server.stop();
  compare(model, await readLog(server.dir), called, before, seen);
  same("bulk tasks at the end", tasks, model.bulkTasks());
  seen.jobs += past.seen.length;
}

async function play(
  server: TestServer,
  step: Step,
  past: LivePast,
  caller: Caller,
  called: Called[],
  seen: Seen,
): Promise<void> {
  const { move } = step;
  if ("byMs" in move && move.byMs > 0) await server.advance(Math.min(advanceMsMax, move.byMs));
  await past.refresh();
  for (const spec of step.specs) {
    if (spec.do === "slots" || spec.do === "bulkStep") continue; // the server does both itself
    // All calls have the same caller. `server/test/namespaces.test.ts` tests namespaces.
    const command = withoutRest(resolve({ ...spec, namespace: undefined }, past));
    if (pathOf(command.verb) === undefined) {
      seen.skipped.add(command.verb);
      continue;
    }
    const fetches = command.verb === "fetch" || command.verb === "fetchBatch" || command.verb === "lifecycle";
    const answering = caller.call(command, fetches ? fetchDeadlineMs : 10_000);
    if (fetches) await passDeadline(server, answering, server.whenFetchesWait(), fetchDeadlineMs);
    const answer = await answering;
    if (command.requestId && spec.do !== "again") past.sent.push(command);
    if (!isRememberedBulk({ command, answer }, called)) called.push({ command, answer });
    seen.calls++;
    if ("outcome" in answer) past.learn(answer.outcome);
  }
}

/** A retried background action without job IDs gets its first response from memory, and adds no command to the log. */
function isRememberedBulk(call: Called, earlier: readonly Called[]): boolean {
  const { command, answer } = call;
  const hasStarted = "outcome" in answer && answer.outcome.kind === "bulkStarted";
  return (
    hasStarted &&
    command.verb === "bulkStart" &&
    command.blocks.length === 0 &&
    earlier.some((one) => isDeepStrictEqual(one, call))
  );
}

/** Moves the server's clock past the deadline of a call if the call begins to wait before it is answered. */
async function passDeadline(
  server: TestServer,
  answer: Promise<unknown>,
  waits: Promise<void>,
  deadlineMs: number,
): Promise<void> {
  if (await Promise.race([answer.then(() => false), waits.then(() => true)])) await server.advance(deadlineMs);
}

/** Removes the options that only REST has. Over RPC, an acknowledgement always has a result. */
function withoutRest(command: Command): Command {
  return "keepAbsentResult" in command ? { ...command, keepAbsentResult: false } : command;
}

/** Tracks the jobs that responses have named, because a random program chooses its jobs by their properties. */
class LivePast implements Past {
  readonly seen: string[] = [];
  readonly sent: Command[] = [];
  private readonly jobs = new Map<string, JobRecord & { holdIds: string[] }>();
  private readonly batches = new Map<string, { id: string; sealed: boolean }>();
  private readonly bulkTasks: { id: string; state: "running" }[] = [];
  readonly model = { state: { jobs: this.jobs, batches: this.batches, bulkTasks: this.bulkTasks } } as unknown as Model;

  /** The highest log index that this session has received. */
  private toldIndex = 0;

  constructor(
    private readonly server: TestServer,
    private readonly caller: Caller,
  ) {}

  get nowMs(): number {
    return this.server.clock.nowMs();
  }

  learn(outcome: Outcome): void {
    if ("logIndex" in outcome) this.toldIndex = Math.max(this.toldIndex, outcome.logIndex);
    if (outcome.kind === "bulkStarted") this.bulkTasks.push({ id: outcome.id, state: "running" });
    const ids = "jobIds" in outcome ? outcome.jobIds : outcome.kind === "enqueued" ? [outcome.jobId] : [];
    for (const id of ids) if (id !== "" && !this.seen.includes(id)) this.seen.push(id);
    if ("batchId" in outcome && outcome.batchId)
      this.batches.set(outcome.batchId, { id: outcome.batchId, sealed: outcome.kind !== "batchCreated" });
  }

  async refresh(): Promise<void> {
    const before = new Map(this.jobs);
    this.jobs.clear();
    for (const job of await this.readAll()) {
      // A program also decides on holds that have ended, so their IDs are kept.
      const ids = [...(before.get(job.id)?.holdIds ?? []), ...job.holds.map((hold) => hold.split(" ")[1])];
      this.jobs.set(job.id, { ...job, holdIds: [...new Set(ids)] });
    }
  }

  async readAll(): Promise<JobRecord[]> {
    if (this.seen.length === 0) return [];
    const answer = await this.read(BigInt(this.toldIndex), 10_000);
    if (typeof answer === "string") throw new Error(`BulkGetJobs: ${answer}`);
    const seenIndex = Number(answer.logIndex);
    if (seenIndex < this.toldIndex)
      throw new Error(
        `read consistency: a read has seen entry ${seenIndex}, and the session was told of ${this.toldIndex} before`,
      );
    this.toldIndex = seenIndex;
    return answer.jobs.map(recordOf);
  }

  /** Checks that a read with a minimum log index never returns older data. */
  async readAhead(): Promise<void> {
    const deadlineMs = 199;
    const answering = this.read(BigInt(this.toldIndex + 1_000), deadlineMs);
    await passDeadline(this.server, answering, this.server.clock.whenTimerIsSet(deadlineMs), deadlineMs);
    const answer = await answering;
    if (typeof answer !== "string")
      throw new Error(
        `read consistency: a read that wants entry ${this.toldIndex + 1_000} was answered at ${answer.logIndex}`,
      );
  }

  private async read(minIndex: bigint, deadlineMs: number): Promise<BulkGetJobsResponse | string> {
    const body = toBinary(
      BulkGetJobsRequestSchema,
      create(BulkGetJobsRequestSchema, { jobIds: this.seen.slice(-1000), minIndex }),
    );
    const { status, bytes } = await this.caller.post("corvo.v1.JobService/BulkGetJobs", body, deadlineMs);
    return status === 200 ? fromBinary(BulkGetJobsResponseSchema, bytes) : `${status} ${Buffer.from(bytes)}`;
  }
}

/** Returns a command as it appears in the log, without absent or repeated fields. */
function asLogged(command: Command): string {
  if (command.verb === "tick" || command.verb === "bulk" || command.verb === "bulkStart") return command.verb;
  return asLoggedCommand(decodeCommand({ ...encodeCommand(command), flags: 0, namespace: "" })!);
}

function compare(
  model: Model,
  log: readonly Logged[],
  called: readonly Called[],
  lastRead: readonly JobRecord[],
  seen: Seen,
): void {
  // Positions in the archive are part of the state, so the limits must be the server's.
  const engine = new Subject(undefined, undefined, { archiveSegmentBytesMax });
  let at = 0;
  let lastMatch = 0;
  let back = 0;
  model.state.jitterMs = slotJitterMs;
  const listings: unknown[] = [];
  const counts = new BulkCounts();
  const undelivered: Grant[] = [];
  const listed = JSON.stringify(lastRead.map((job) => job.id));
  for (const { entry, bytes, term, foreign } of log) {
    if (foreign) {
      engine.skip(entry.index, term);
      continue;
    }
    const answers = applyLogged(engine, entry, bytes, term);
    model.begin(entry.index, entry.clockMs);
    for (const [i, logged] of entry.commands.entries()) {
      const answer = answers[i];
      if (answer === "again") continue;
      const command = withLater(logged, answer);
      const own = isServersOwn(command) || isGivenBack(command, undelivered, called);
      // Released jobs appear again in the response to the same call.
      if (!own && !(command.verb === "bulk" && back > 0)) at = matched(called, at, command, entry.index);
      const expected = model.run(command);
      model.adopt(expected, answer);
      same(
        `engine's answer to command ${i} of entry ${entry.index}, ${JSON.stringify(command)}`,
        tolerated(answer, expected),
        expected,
      );
      if (own) {
        seen.ticks++;
        continue;
      }
      const { answer: given, command: sent } = called[at - 1];
      lastMatch = entry.index;
      if (command.verb === "bulk" && sent.verb === "bulk" && expected.kind === "bulk") {
        counts.add(at - 1, sent, command, expected.outcomes);
        back = command.later?.length ?? 0;
        seen.compared++;
        continue;
      }
      if (!("outcome" in given)) {
        // The deadline passed during the grant, so no client received it.
        if (expected.kind === "fetched") undelivered.push(...(expected.job ? [expected.job] : []));
        else if (expected.kind === "fetchedBatch" || expected.kind === "frame") undelivered.push(...expected.jobs);
        else throw new Error(`the call of ${JSON.stringify(command)} got no answer`);
        continue;
      }
      const outcome = asIfSent(command, sent, given.outcome, expected);
      same(
        `answer over the wire to ${JSON.stringify(command)} (entry ${entry.index})`,
        tolerated(outcome, expected),
        expected,
      );
      const kind = `${command.verb} ${expected.kind}`;
      seen.outcomes.set(kind, (seen.outcomes.get(kind) ?? 0) + 1);
      seen.compared++;
    }
    model.end();
    if (at === called.length || lastMatch > 0) listings.push(listingOf(model, lastRead));
  }
  counts.compare(called);
  for (const { command, answer } of called.slice(at)) absent(command, answer);
  // The last read happened at some time after the last call; entries of the server may come before or after it.
  const read = lastRead.map(comparable);
  if (!listings.some((listing) => isDeepStrictEqual(listing, read)))
    same(`jobs as last read (${listed})`, read, listingOf(model, lastRead));
}

/** Reports whether a command is the server's own release of a job that no client has received. */
function isGivenBack(command: Command, undelivered: readonly Grant[], called: readonly Called[]): boolean {
  return (
    command.verb === "release" &&
    command.unstarted === true &&
    undelivered.some(({ jobId, fence }) => jobId === command.jobId && fence === command.fence) &&
    !called.some((call) => asLogged(call.command) === asLoggedCommand(command))
  );
}

/**
 * Returns the position after the call that caused a command. Any earlier call without a command must have been rejected
 * or must have found nothing.
 */
function matched(called: readonly Called[], from: number, command: Command, index: number): number {
  const wanted = asLoggedCommand(command);
  const bulk = command.verb === "bulk" || command.verb === "bulkStart" ? command : undefined;
  for (let at = from; at < called.length; at++) {
    const sent = called[at].command;
    if (sent.verb === "lifecycle" && command.verb === "lifecycle" && sent.correlation === command.correlation)
      return at + 1;
    if (bulk ? isBulkOf(sent, bulk) : asLogged(sent) === wanted) return at + 1;
    absent(called[at].command, called[at].answer);
  }
  throw new Error(`entry ${index} has a command that nobody sent: ${JSON.stringify(command)}`);
}

/**
 * Validation removes invalid items from a frame before it is logged, and reports `refused` for them. The other items
 * get the same response as without them.
 */
function asIfSent(logged: Command, sent: Command, answer: Outcome, expected: Outcome): Outcome {
  // A rejected frame gets a response frame with the reason.
  if (
    answer.kind === "frame" &&
    expected.kind === "refused" &&
    answer.error !== "" &&
    answer.acked + answer.jobs.length + answer.jobIds.length === 0
  )
    return expected;
  if (logged.verb !== "lifecycle" || sent.verb !== "lifecycle" || answer.kind !== "frame" || expected.kind !== "frame")
    return answer;
  const plain = decodeCommand(encodeCommand(sent))!;
  if (plain.verb !== "lifecycle") return answer;
  const acks = dropped(plain.acks, logged.acks);
  const jobs = dropped(plain.enqueues, logged.enqueues);
  const without = <T extends string>(statuses: T[], places: ReadonlySet<number>): T[] => {
    for (const place of places)
      if (statuses[place] !== "refused")
        throw new Error(
          `item ${place} of ${JSON.stringify(sent)} is not in the log, and was answered with ${statuses[place]}`,
        );
    return statuses.filter((_, i) => !places.has(i));
  };
  const repaired = acks.size > 0 || jobs.size > 0 || sent.fetchCount !== logged.fetchCount;
  if (repaired && answer.error === "")
    throw new Error(`parts of ${JSON.stringify(sent)} were refused without an error`);
  return {
    ...answer,
    ackStatuses: without(answer.ackStatuses, acks),
    statuses: without(answer.statuses, jobs),
    error: repaired ? expected.error : answer.error,
  };
}

/** Returns the positions of the items that were sent but not logged. Both lists must have the same order. */
function dropped(sent: readonly unknown[], logged: readonly unknown[]): Set<number> {
  const places = new Set<number>();
  let at = 0;
  for (const [i, item] of sent.entries()) {
    if (at < logged.length && JSON.stringify(item) === JSON.stringify(logged[at])) at++;
    else places.add(i);
  }
  return places;
}

/** Removes the fields that the server adds: the caller's rights, and its own limit on open batches. */
function asLoggedCommand({ requestId, ...command }: Command): string {
  return JSON.stringify([{ ...command, allNamespaces: undefined, openMax: undefined }, requestId?.id ?? ""]);
}

/** Checks that a call without a command in the log was reported to the client as having had no effect. */
function absent(command: Command, answer: Answer): void {
  if (!("outcome" in answer)) return;
  const { outcome } = answer;
  const empty =
    outcome.kind === "refused" ||
    (outcome.kind === "fetched" && !outcome.job) ||
    (outcome.kind === "fetchedBatch" && outcome.jobs.length === 0) ||
    (outcome.kind === "frame" &&
      outcome.jobs.length === 0 &&
      outcome.acked === 0 &&
      outcome.jobIds.every((id) => id === "")) ||
    (outcome.kind === "extended" && Object.values(outcome.jobs).every(({ status }) => status === "cancel")) ||
    (outcome.kind === "ackedBatch" && outcome.acked === 0);
  if (!empty)
    throw new Error(`${JSON.stringify(command)} was answered with ${JSON.stringify(outcome)} and is not in the log`);
}

function listingOf(model: Model, as: readonly JobRecord[]): unknown[] {
  return as.map(({ id }) => {
    const record = model.job(id);
    // The API lists a job's unmet dependencies, but not that it waits for the end of its earlier lease.
    return comparable(record?.waits ? { ...record, waits: waitsFor(model.state.jobs.get(id)!) } : record);
  });
}

/** Returns a record without undefined values, so that it can be compared. */
function comparable(record: JobRecord | undefined): unknown {
  if (record === undefined) return null;
  // Records over RPC do not contain iterations.
  return JSON.parse(JSON.stringify({ ...record, iterations: [] }));
}
