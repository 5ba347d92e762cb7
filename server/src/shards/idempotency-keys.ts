import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeCopyKeysCommand,
  encodeKeyEpochCommand,
  type KeyCopyInit,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { type Clock, isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { accessLost, type Command, internalCommand, notLeader, type Reply } from "@corvo/replica";
import { Turn } from "@corvo/transport";
import type { Answer } from "./answers.js";
import { type JobKey, keysIn, keysInNotes } from "./job-keys.js";
import type { Shard } from "./shard.js";

/** A command that has waited longer for others with its keys is refused, so that their timeouts do not add up. */
const patienceMs = 10_000;
/** How often a command is sent if new epochs overtake it. */
const triesMax = 3;
/** After so many keys, other work may run. */
const keysPerLook = 256;

/**
 * An idempotency key belongs to its namespace, but is stored in the shard of its job. Three rules give it one job:
 *
 * 1. Commands with the same key run one after the other, on the node that answers calls and has the state of all shards.
 * 2. If another shard has the key, the shard of the command first gets a copy. It then answers as the only shard would.
 * 3. Commands of a former leader, and those with an unknown outcome, may still be on their way. So this node first begins a new
 *    epoch in all shards. After that, each of these commands is in its state or will be refused.
 */
export class IdempotencyKeys {
  private readonly callers: Line = new Map();
  /** Commands with notes, and for each key the first of `callers`. */
  private readonly running: Line = new Map();
  /** Undefined: a new one must begin. */
  private epoch: number | undefined;
  private beginning: Promise<Refusal | undefined> | undefined;

  constructor(
    private readonly parts: readonly Pick<Replica, "engine" | "serving" | "submit" | "call">[],
    private readonly shards: readonly Pick<Shard, "query">[],
    private readonly clock: Clock,
  ) {}

  /** Executes a command in a shard, at once if it has no keys. */
  submit(shard: number, command: Command, reply: Reply, keys = keysIn(command)): void {
    if (keys.length === 0) return this.parts[shard].submit(command, reply);
    const own = { ...command, body: new Uint8Array(command.body) };
    const untilMs = this.clock.monotonicMs() + patienceMs;
    void inTurn(this.callers, keys, () => this.runAlone(shard, own, keys, untilMs)).then((answer) => {
      if (isRefusal(answer)) reply.refused(answer);
      else reply.answer(answer.bytes, answer.granted);
    });
  }

  /** The same for a command with notes. It passes callers that wait, because the notes of all namespaces wait for it. */
  async bring(shard: number, command: Command, notes: readonly Uint8Array[]): Promise<Uint8Array | Refusal> {
    const keys = keysInNotes(notes);
    if (keys.length === 0) return this.parts[shard].call(command);
    const answer = await this.runAlone(shard, command, keys, this.clock.monotonicMs() + patienceMs);
    return isRefusal(answer) ? answer : answer.bytes;
  }

  private runAlone(shard: number, command: Command, keys: JobKey[], untilMs: number): Promise<Answer> {
    return inTurn(this.running, keys, () => this.runInEpoch(shard, command, keys, untilMs));
  }

  private async runInEpoch(shard: number, command: Command, keys: JobKey[], untilMs: number): Promise<Answer> {
    const { engine } = this.parts[shard];
    for (let tries = 0; tries < triesMax && this.clock.monotonicMs() < untilMs; tries++) {
      const refusal = this.epoch === engine.keyEpoch ? undefined : await (this.beginning ??= this.beginEpoch());
      if (refusal !== undefined) return refusal;
      const keyEpoch = this.epoch;
      if (keyEpoch === undefined) continue;
      const answer = await this.run(shard, { ...command, keyEpoch }, keys);
      if (!isRefusal(answer)) return answer;
      if (answer.reason === "OUTCOME_UNKNOWN" && this.epoch === keyEpoch) this.epoch = undefined;
      if (answer.reason !== "UNAVAILABLE" || engine.keyEpoch === keyEpoch) return answer;
    }
    return notCompared();
  }

  private async run(shard: number, command: Command, keys: readonly JobKey[]): Promise<Answer> {
    const copies: KeyCopyInit[] = [];
    const turn = new Turn(command);
    for (let at = 0; at < keys.length; at += keysPerLook) {
      if (at > 0) await turn.end();
      copies.push(...(await this.copiesFor(shard, keys.slice(at, at + keysPerLook))));
    }
    const refusal = (copies.length > 0 ? await this.copy(shard, command, copies) : undefined) ?? accessLost(command);
    if (refusal !== undefined) return refusal;
    return new Promise((resolve) =>
      this.parts[shard].submit(command, {
        answer: (bytes, granted) => resolve({ bytes: bytes.slice(), granted }),
        refused: resolve,
      }),
    );
  }

  /** The newest use of each key, unless this shard knows it. The shard decides by its own clock whether that has ended. */
  private async copiesFor(shard: number, given: readonly JobKey[]): Promise<KeyCopyInit[]> {
    const keys = given.map(({ namespace, key }) => ({ namespace, key }));
    const results = await Promise.all(this.shards.map((one) => one.query({ keys })));
    return keys.flatMap(({ namespace, key }, at) => {
      const uses = results.map((result) => result.uses[at]);
      const newest = uses.reduce((a, b) => ((b?.untilMs ?? 0) > (a?.untilMs ?? 0) ? b : a), uses[shard]);
      return newest === uses[shard] ? [] : { namespace, name: key, ...newest };
    });
  }

  private async copy(shard: number, { client }: Command, keys: KeyCopyInit[]): Promise<Refusal | undefined> {
    const w = new Writer(1024);
    encodeCopyKeysCommand(w, { keys });
    return obstacleIn([await this.parts[shard].call({ ...internalCommand(Verb.COPY_KEYS, w.copy()), client })]);
  }

  private async beginEpoch(): Promise<Refusal | undefined> {
    const { parts } = this;
    this.epoch = undefined;
    const epoch = Math.max(...parts.map(({ engine }) => engine.keyEpoch)) + 1;
    const w = new Writer(16);
    encodeKeyEpochCommand(w, { epoch });
    const command = internalCommand(Verb.KEY_EPOCH, w.copy());
    // A former leader must not end the epoch of the next one.
    const refusal = obstacleIn(
      await Promise.all(parts.map((part) => (parts[0].serving ? part.call(command) : notLeader()))),
    );
    if (refusal === undefined && parts.every(({ engine }) => engine.keyEpoch === epoch)) this.epoch = epoch;
    this.beginning = undefined;
    return refusal;
  }
}

/** The end of the last command with each key, while it runs or waits. */
type Line = Map<string, Promise<unknown>>;

/** Calls `run` when the commands in the line that have one of these keys have ended. */
function inTurn(line: Line, keys: readonly JobKey[], run: () => Promise<Answer>): Promise<Answer> {
  const before = new Set(keys.flatMap(({ name }) => line.get(name) ?? []));
  const ended = before.size === 0 ? run() : Promise.all(before).then(run);
  for (const { name } of keys) line.set(name, ended);
  return ended.then((answer) => {
    for (const { name } of keys) if (line.get(name) === ended) line.delete(name);
    return answer;
  });
}

/** The first refusal of commands that prepare that of a caller, whose outcome is known: it was not sent. */
function obstacleIn(answers: readonly (Uint8Array | Refusal)[]): Refusal | undefined {
  const refusal = answers.find(isRefusal);
  return refusal?.reason === "OUTCOME_UNKNOWN" ? notCompared() : refusal;
}

function notCompared(): Refusal {
  return refuse("UNAVAILABLE", "the idempotency key cannot be checked in all shards now; try again", {
    retryAfterMs: 100,
  });
}
