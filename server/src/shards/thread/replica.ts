import { isRefusal, type Refusal, type Verb } from "@corvo/protocol";
import {
  type Command,
  FetchWaiters,
  type Levels,
  levelRefusal,
  overloaded,
  Polls,
  type ReplicaCounters,
  type Reply,
} from "@corvo/replica";
import { nodeClock } from "../../startup/node-platform.js";
import type { ShardEngine, ShardReplica } from "../shard.js";
import type { Link } from "./link.js";
import { ToShard } from "./messages.js";

/** The replica of a shard in another thread. Fetches wait in this one. */
export class ThreadReplica implements ShardReplica {
  readonly waiters = new FetchWaiters(nodeClock, (queue) => this.link.tell("unwatch", [queue]));
  readonly longPolls: Polls;

  constructor(
    private readonly link: Link,
    readonly engine: ShardEngine,
    private readonly levels: Levels,
    private readonly pendingMax: number,
  ) {
    const attempt = (command: Command, queues: readonly string[], mayBeRepeated: boolean, reply: Reply): void =>
      this.send(ToShard.attempt, command, reply, queues, mayBeRepeated);
    const watch = (queues: readonly string[]): void => link.tell("watch", queues);
    this.longPolls = new Polls({ attempt, watch, lookAgain: watch }, this.waiters, nodeClock);
  }

  submit(command: Command, reply: Reply): void {
    this.send(ToShard.submit, command, reply);
  }

  call(command: Command): Promise<Uint8Array | Refusal> {
    return this.answerTo(ToShard.submit, command);
  }

  async dryRun(command: Command): Promise<Refusal | undefined> {
    const answer = await this.answerTo(ToShard.check, command);
    return isRefusal(answer) ? answer : undefined;
  }

  fetch(...given: Parameters<Polls["fetch"]>): void {
    this.longPolls.fetch(...given);
  }

  endLongPolls(): void {
    this.longPolls.end();
  }

  private answerTo(way: number, command: Command): Promise<Uint8Array | Refusal> {
    return new Promise((resolve) =>
      this.send(way, command, { answer: (bytes) => resolve(bytes.slice()), refused: resolve }),
    );
  }

  private send(...given: Parameters<Link["command"]>): void {
    const [, command, reply] = given;
    const { pending } = this.link;
    // The replica has a limit of its own. This one counts while its thread reads no messages.
    const isFull = pending >= 2 * this.pendingMax + questionsMax;
    const refusal = isFull
      ? overloaded(pending, this.pendingMax)
      : levelRefusal(this.levels, this.engine.level, command);
    if (refusal === undefined) this.link.command(...given);
    else reply.refused(refusal);
  }

  refusesNewWork(namespace?: string): Refusal | undefined {
    return this.link.status!.hasRoom ? undefined : this.use("refusesNewWork", namespace);
  }
  get serving(): boolean {
    return this.link.status!.serving;
  }
  get counters(): ReplicaCounters {
    return this.use("counters");
  }
  get pending(): number {
    return this.use("pending");
  }
  get timersDoneMs(): number {
    return this.use("timersDoneMs");
  }
  get overdueMs(): ShardReplica["overdueMs"] {
    return this.use("overdueMs");
  }
  async whenServing(): Promise<void> {
    await this.link.ask("use", "replica", "whenServing", []);
  }
  async close(refusal: Refusal | undefined): Promise<void> {
    await this.link.ask("use", "replica", "close", [refusal]);
  }
  purge(endedBeforeMs: number): void {
    this.link.tell("use", "replica", "purge", [endedBeforeMs]);
  }
  submitInternal(verb: Verb, body: Uint8Array): void {
    this.link.tell("use", "replica", "submitInternal", [verb, body]);
  }

  private use<T>(name: keyof ShardReplica, ...given: unknown[]): T {
    return this.link.call("use", "replica", name, given) as T;
  }
}

/** Room for searches and other questions, which have limits of their own. */
const questionsMax = 10_000;
