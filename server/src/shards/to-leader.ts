import type { ServerHttp2Stream } from "node:http2";
import { commandFlags, EntryReader, EntryWriter, isRefusal, type Refusal, sleep, Verb } from "@corvo/protocol";
import {
  accessLost,
  type Command,
  goOn,
  loggedFlags,
  notLeader,
  outcomeUnknown,
  overloaded,
  type Replica,
  type Reply,
  type Router,
} from "@corvo/replica";
import { clientOf } from "../auth/principal.js";
import { askLeader } from "../cluster/ask-leader.js";
import type { Answer as HttpAnswer } from "../cluster/forward-answer.js";
import type { Membership } from "../cluster/membership.js";
import { type Answer, readAnswers, writeAnswers } from "./answers.js";

const paths = { execute: "/peer/commands", check: "/peer/check" } as const;
/** The client of callers without a key at other nodes, whose addresses this node does not get. */
const withoutKey = "other nodes";
const appliedHeader = "corvo-applied";
/** A command waits so long for a leader, and its answer for this node. */
const patienceMs = 10_000;
const pauseMs = 25;
/** Commands that go to the leader in one request. */
const requestBytesMax = 1024 * 1024;
/** Size of all commands that wait for another node. */
const waitingBytesMax = 128 * 1024 * 1024;

interface Item {
  command: Command;
  way: keyof typeof paths;
  untilMs: number;
  /** A leader was lost that had it, and may have executed it. */
  mayHaveRun: boolean;
  done: (answer: Answer) => void;
}

/** Commands of nodes that change nothing more when they are executed again. */
const repeatableVerbs: ReadonlySet<number> = new Set([
  Verb.BATCH_PART,
  Verb.COPY_KEYS,
  Verb.NOTES,
  Verb.NOTES_DELIVERED,
  Verb.SHARED_SETTINGS,
]);

/** Commands that change access. They were checked against the state of this node, so the next leader must check its caller again. */
const accessVerbs: ReadonlySet<number> = new Set([
  ...[Verb.SET_API_KEY, Verb.DELETE_API_KEY, Verb.AUTH_SECRET, Verb.END_SESSION, Verb.SET_SSO_SETTINGS],
  ...[Verb.SET_ROLE, Verb.DELETE_ROLE, Verb.ASSIGN_ROLE, Verb.UNASSIGN_ROLE],
  ...[Verb.CREATE_NAMESPACE, Verb.DELETE_NAMESPACE, Verb.SET_NAMESPACE_RATE_LIMIT],
]);

/**
 * Executes the commands of one shard on the node that leads it, which may be this one. The answer comes when this node has
 * applied the command, too, so that it can read what it has written. If the leader changes, the next one gets the command,
 * unless the first one may have executed it.
 */
export class ToLeader implements Router {
  private gathering: Item[] = [];
  private waiting: { index: number; resolve: () => void }[] = [];
  /** Number and size of the commands that wait for another node. */
  private readonly sent = { commands: 0, bytes: 0 };

  constructor(
    private readonly membership: Pick<Membership, "clock" | "http" | "whenLeader">,
    private readonly replica: Pick<Replica, "serving" | "execute" | "check"> & {
      engine: Pick<Replica["engine"], "appliedIndex">;
    },
    /** Maximum number of commands that wait for another node. */
    private readonly pendingMax: number,
    /** Tells the followers now how far the log is committed. */
    private readonly announceCommit: () => void = () => {},
  ) {
    for (const way of ["execute", "check"] as const)
      membership.http.on(paths[way], (stream) => {
        stream.on("error", () => {}); // the reader gets it, too
        this.serve(stream, way).catch(() => stream.destroy());
      });
  }

  get pending(): number {
    return this.sent.commands;
  }

  submit(command: Command, reply: Reply): void {
    this.start(command, "execute", (answer) => {
      if (isRefusal(answer)) reply.refused(answer);
      else if (answer.rest === undefined) reply.answer(answer.bytes, answer.granted);
      else goOn(this, answer.bytes, { ...command, body: answer.rest }, reply);
    });
  }

  dryRun(command: Command): Promise<Refusal | undefined> {
    return new Promise((resolve) =>
      this.start(command, "check", (answer) => resolve(isRefusal(answer) ? answer : undefined)),
    );
  }

  applied(): void {
    if (this.waiting.length === 0) return;
    const { appliedIndex } = this.replica.engine;
    const over = this.waiting.filter(({ index }) => index <= appliedIndex);
    this.waiting = this.waiting.filter(({ index }) => index > appliedIndex);
    for (const { resolve } of over) resolve();
  }

  private start(command: Command, way: Item["way"], done: Item["done"]): void {
    const own = { ...command, body: command.body.slice() };
    const item = {
      command: own,
      way,
      untilMs: this.membership.clock.monotonicMs() + patienceMs,
      mayHaveRun: false,
      done,
    };
    if (accessVerbs.has(command.verb)) void this.perform(own, way).then(done);
    else if (this.replica.serving) void this.executeHere(item);
    else this.send(item);
  }

  private async executeHere(item: Item): Promise<void> {
    if (!settle(item, await this.perform(item.command, item.way))) this.send(item);
  }

  private perform(command: Command, way: Item["way"]): Promise<Answer> {
    if (way === "check")
      return this.replica.check(command).then((refusal) => refusal ?? { bytes: new Uint8Array(0), granted: 0 });
    return new Promise((resolve) =>
      this.replica.execute(command, {
        answer: (bytes, granted) => resolve({ bytes: bytes.slice(), granted }),
        refused: resolve,
      }),
    );
  }

  /** All commands of one turn of the event loop go together. */
  private send(given: Item): void {
    const { sent } = this;
    const { length } = given.command.body;
    if (sent.commands >= this.pendingMax || (sent.bytes > 0 && sent.bytes + length > waitingBytesMax))
      return end(given, overloaded(sent.commands, this.pendingMax));
    sent.commands++;
    sent.bytes += length;
    const done = (answer: Answer): void => {
      sent.commands--;
      sent.bytes -= length;
      given.done(answer);
    };
    if (this.gathering.push({ ...given, done }) > 1) return;
    setImmediate(() => {
      const items = this.gathering;
      this.gathering = [];
      for (const part of requestsOf(items)) void this.deliver(part);
    });
  }

  private async deliver(items: readonly Item[]): Promise<void> {
    for (let left = items; left.length > 0; await sleep(this.membership.clock, pauseMs)) {
      const leftMs = left[0].untilMs - this.membership.clock.monotonicMs();
      const leader = leftMs > 0 ? await this.membership.whenLeader(leftMs) : undefined;
      if (leader === undefined) return left.forEach((item) => void end(item, notLeader()));
      left = left.filter(mayGoOn);
      if (left.length === 0) return;
      if (this.replica.serving) {
        const own = left.map(async (item) => settle(item, await this.perform(item.command, item.way)));
        const settled = await Promise.all(own);
        left = left.filter((_, i) => !settled[i]);
        continue;
      }
      const answers = await this.ask(leader.peerAddress, left);
      left = left.filter((item, i) => !settle(item, isRefusal(answers) ? answers : answers[i]));
    }
  }

  private async ask(address: string, items: readonly Item[]): Promise<Answer[] | Refusal> {
    const entry = new EntryWriter().start(0);
    for (const { command } of items) entry.add(command, loggedFlags(command));
    const headers = { ":method": "POST", ":path": paths[items[0].way] };
    const { signal } = new AbortController();
    const asked = askLeader(this.membership.http, address, headers, entry.finish(), signal);
    const answer = await asked.catch(() => "unsent" as const); // the connection was just ending
    if (answer === "unsent" || answer === "refused" || answer === "oversized") return notLeader();
    const body = answer === "lost" ? undefined : await bodyOf(answer);
    const answers = body && readAnswers(body);
    if (answer === "lost" || answers?.length !== items.length) return outcomeUnknown();
    const index = Number(answer.headers[appliedHeader]);
    await this.whenApplied(index);
    // The next command with the same idempotency key relies on the state of this node.
    if (this.replica.engine.appliedIndex < index)
      for (const [i, { command }] of items.entries()) if (command.keyEpoch) answers[i] = outcomeUnknown();
    // That node stops, and this one goes on.
    return answers.map((one) => (isRefusal(one) && one.reason === "SHUTTING_DOWN" ? notLeader() : one));
  }

  private whenApplied(index: number): Promise<void> {
    if (this.replica.engine.appliedIndex >= index) return Promise.resolve();
    return new Promise((resolve) => {
      const cancelTimer = this.membership.clock.after(patienceMs, resolve);
      this.waiting.push({
        index,
        resolve: () => {
          cancelTimer();
          resolve();
        },
      });
    });
  }

  /** Executes the commands of another node. */
  private async serve(stream: ServerHttp2Stream, way: Item["way"]): Promise<void> {
    const parts: Buffer[] = [];
    for await (const part of stream as AsyncIterable<Buffer>) parts.push(part);
    const answers = await Promise.all(commandsIn(Buffer.concat(parts)).map((one) => this.performPart(one, way)));
    this.announceCommit(); // the other node answers its callers when it has applied their commands
    stream.respond({ ":status": 200, [appliedHeader]: String(this.replica.engine.appliedIndex) });
    stream.end(writeAnswers(answers));
  }

  /** Only the node that has the caller knows whether it still has its access. So that one gets the items that are left. */
  private async performPart(command: Command, way: Item["way"]): Promise<Answer> {
    let rest: Uint8Array | undefined;
    const takeRest = (body: Uint8Array): void => {
      rest = body;
    };
    const answer = await this.perform({ ...command, takeRest }, way);
    return isRefusal(answer) ? answer : { ...answer, rest };
  }
}

/** False: its caller has lost its access while it waited, so it was refused. */
function mayGoOn({ command, mayHaveRun, done }: Item): boolean {
  const refusal = accessLost(command);
  if (refusal !== undefined) done(mayHaveRun ? outcomeUnknown() : refusal);
  return refusal === undefined;
}

/** False: the next leader can execute it, so it has no answer yet. */
function settle(item: Item, answer: Answer): boolean {
  const { command, way } = item;
  if (isRefusal(answer)) {
    const isUnknown = answer.reason === "OUTCOME_UNKNOWN";
    if (isUnknown && way === "execute") item.mayHaveRun = true;
    // The log remembers a command with a request ID.
    const mayRepeat = way === "check" || command.requestHash !== undefined || repeatableVerbs.has(command.verb);
    if (answer.reason === "NOT_LEADER" || (isUnknown && mayRepeat && command.mayGoOn?.() !== false)) return false;
  }
  end(item, answer);
  return true;
}

/** Refusals of commands that did not get into the log. They say nothing about an earlier leader. */
const beforeLog: ReadonlySet<string> = new Set(["NOT_LEADER", "OVERLOADED", "SHUTTING_DOWN"]);

function end({ command, mayHaveRun, done }: Item, answer: Answer): void {
  // After any refusal, an earlier try can still arrive and take its idempotency keys.
  done(
    mayHaveRun && isRefusal(answer) && (beforeLog.has(answer.reason) || command.keyEpoch) ? outcomeUnknown() : answer,
  );
}

function* requestsOf(items: readonly Item[]): Generator<Item[]> {
  let part: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    const isFull = bytes > 0 && bytes + item.command.body.length > requestBytesMax;
    if (part.length > 0 && (isFull || item.way !== part[0].way)) {
      yield part;
      part = [];
      bytes = 0;
    }
    part.push(item);
    bytes += item.command.body.length;
  }
  if (part.length > 0) yield part;
}

function commandsIn(entry: Buffer): Command[] {
  const reader = new EntryReader().read(entry);
  return Array.from({ length: reader.count }, (_, i) => {
    const c = reader.command(i);
    const text = (start: number, end: number): string => entry.toString("utf8", start, end);
    const principal = text(c.principalStart, c.principalEnd);
    const namespace = text(c.namespaceStart, c.namespaceEnd);
    return {
      verb: c.verb,
      flags: c.flags & ~commandFlags.mayWait,
      namespace,
      principal,
      client: clientOf(namespace, principal) ?? ((c.flags & commandFlags.mayWait) === 0 ? undefined : withoutKey),
      queueScope: text(c.queueScopeStart, c.queueScopeEnd),
      keyEpoch: c.keyEpoch,
      requestHash:
        c.requestHashEnd > c.requestHashStart ? entry.subarray(c.requestHashStart, c.requestHashEnd) : undefined,
      body: entry.subarray(c.bodyStart, c.bodyEnd),
    };
  });
}

/** Undefined: the leader was lost in the middle of it. */
async function bodyOf({ parts, rest }: HttpAnswer): Promise<Buffer | undefined> {
  const all = [...parts];
  try {
    if (rest !== undefined) for await (const part of rest as AsyncIterable<Buffer>) all.push(part);
  } catch {
    return undefined;
  }
  return Buffer.concat(all);
}
