import type { EventLog } from "@corvo/engine";
import type { UsageAccess } from "../interfaces.js";
import type { ShardEngine } from "../shard.js";
import { requestIdOnly } from "../wire.js";
import type { Caller, Some } from "./host.js";
import type { Link } from "./link.js";
import { engineStatus } from "./status.js";

type Given<Name extends keyof ShardEngine> = ShardEngine[Name] extends (...given: infer P) => unknown ? P : never;
type Found<Name extends keyof ShardEngine> = ShardEngine[Name] extends (...given: never) => infer R ? R : never;

/** What all readers of a shard share in the main thread. */
export interface Copied {
  readonly link: Link;
  readonly events: EventLog;
  /** See `Reads.takeRefilled`. */
  readonly refilled: Set<string>;
}

/** Lists and walks that their readers have left without a word. It acts only after a full collection of this thread. */
const left = new FinalizationRegistry<{ link: Link; number: number }>(({ link, number }) =>
  link.tell("forget", number),
);

/** The reads that need more than a copy of their parameters and of their result. */
class SpecialReads {
  constructor(
    readonly copied: Copied,
    readonly caller: Caller,
  ) {}

  reads({ flags, namespace, queueScope }: Given<"reads">[0]): ShardEngine {
    return threadReads(this.copied, { flags, namespace, queueScope });
  }
  get events(): EventLog {
    return this.copied.events;
  }
  takeRefilled(): string[] {
    const { refilled } = this.copied;
    if (refilled.size === 0) return [];
    const queues = [...refilled];
    refilled.clear();
    return queues;
  }
  remembers(...[verb, namespace, request, hash]: Given<"remembers">): boolean {
    const body = requestIdOnly(request);
    return (
      body.length > 0 && this.copied.link.call("read", undefined, "remembers", [verb, namespace, body, hash]) === true
    );
  }
  quotaOfNewQueue(...[{ flags, namespace, queueScope }, queue]: Given<"quotaOfNewQueue">) {
    const given = [{ flags, namespace, queueScope }, queue];
    return this.copied.link.call("read", undefined, "quotaOfNewQueue", given) as Found<"quotaOfNewQueue">;
  }
  explain(...[id, nowMs]: Given<"explain">) {
    return this.copied.link.call("explain", this.caller, id, nowMs);
  }
  queueActivity(nowMs: number) {
    const { link } = this.copied;
    return listOf(link, () => link.call("queueActivity", this.caller, nowMs)) as Found<"queueActivity">;
  }
  errorGroups(...[max, isWanted]: Given<"errorGroups">) {
    return this.copied.link.call("errorGroups", max, isWanted?.rule);
  }
  spentTodayUsd(...[ofQueue]: Given<"spentTodayUsd">) {
    return this.copied.link.call("spentTodayUsd", ofQueue?.rule);
  }
  oldest(...[visit, queuesMax]: Given<"oldest">): void {
    for (const one of this.copied.link.call("oldest", queuesMax)) visit(...one);
  }
  get measured(): ShardEngine["measured"] {
    const { link } = this.copied;
    const copy = link.call("read", undefined, "measured", []) as ShardEngine["measured"];
    return { ...copy, reset: () => link.call("resetMeasured") };
  }
  usageWalk(...[fromMs, by, ofQueue]: Given<"usageWalk">): UsageAccess {
    const { link } = this.copied;
    const number = link.call("beginUsage", fromMs, by, ofQueue?.rule);
    let ended: Omit<UsageAccess, "step"> | undefined;
    const use = (name: keyof Omit<UsageAccess, "step">) =>
      (ended?.[name] ?? link.call("ofUsage", number, name, [])) as never;
    const walk = {
      step(rows: number): boolean {
        if (ended === undefined && link.call("ofUsage", number, "step", [rows])) {
          ended = { restarts: use("restarts"), totals: use("totals"), groups: use("groups") };
          link.tell("forget", number);
        }
        return ended !== undefined;
      },
      get restarts() {
        return use("restarts");
      },
      get totals() {
        return use("totals");
      },
      get groups() {
        return use("groups");
      },
    };
    left.register(walk, { link, number });
    return walk;
  }
}

function* listOf(link: Link, first: () => Some<unknown>): Generator<unknown> {
  let { items, rest } = first();
  const list = { number: rest };
  if (rest !== undefined) left.register(list, { link, number: rest });
  try {
    for (yield* items; rest !== undefined; yield* items) ({ items, rest } = link.call("more", list.number!));
  } finally {
    if (rest !== undefined) link.tell("forget", rest);
  }
}

type Plain = Exclude<keyof ShardEngine, keyof SpecialReads | (typeof engineStatus)[number]>;

/** All other reads, so that the compiler asks for a new one. A list is read in parts. */
const plain: Record<Plain, "method" | "value" | "list"> = {
  allDocuments: "method",
  archiveEnd: "value",
  archivedIterations: "method",
  auditRecords: "method",
  authVersion: "value",
  batch: "method",
  batches: "method",
  briefOfLive: "method",
  budgetHoldsFrom: "method",
  budgets: "method",
  bulkBlock: "method",
  bulkTask: "method",
  bulkTaskOfRequest: "method",
  bulkTasks: "method",
  chain: "method",
  chains: "method",
  children: "method",
  counts: "method",
  dependenciesOfRecord: "method",
  document: "method",
  documents: "method",
  documentsVersion: "value",
  eachQueue: "list",
  eachWorker: "list",
  entities: "method",
  entitiesOf: "method",
  entity: "method",
  errorGroup: "method",
  eventsOf: "method",
  findLive: "method",
  finishedSeq: "method",
  fullQueueNames: "method",
  heldForBudgets: "value",
  heldJobs: "method",
  heldSinceMs: "method",
  holderOfUniqueKey: "method",
  isSweeping: "value",
  jobWithIdempotencyKey: "method",
  jobsAdded: "value",
  jobsInsteadOf: "method",
  knownBatches: "method",
  lastFence: "value",
  leaseOfLive: "method",
  liveFrom: "method",
  liveIterations: "method",
  liveJobs: "value",
  logTimeMs: "value",
  memoryByNamespace: "method",
  memoryOf: "method",
  namespaceName: "method",
  needsArchive: "method",
  oldestPendingMs: "method",
  ownsArchived: "method",
  pendingByPriority: "method",
  pendingTrend: "method",
  policies: "method",
  presenceOf: "method",
  queueNames: "list",
  queueOfLive: "method",
  quotaOfSchedules: "method",
  readArchived: "method",
  readEnded: "method",
  runsAgain: "method",
  schedule: "method",
  schedules: "method",
  seesAll: "value",
  sendsJobs: "method",
  seqOf: "method",
  shareOfSchedules: "method",
  stateBytes: "value",
  stateHash: "value",
  stateOfLive: "method",
  statesOfLive: "method",
  stillWaits: "method",
  takeAuthChanges: "method",
  traceparentOfLive: "method",
  unused: "value",
  waitingFor: "method",
  waitingNotes: "method",
  webhookDeliveries: "method",
  webhookDelivery: "method",
  webhookPending: "method",
  webhooks: "method",
  workerOrder: "method",
  writtenName: "method",
};

for (const name of engineStatus)
  Object.defineProperty(SpecialReads.prototype, name, {
    get(this: SpecialReads) {
      return this.copied.link.status![name];
    },
  });

for (const [name, kind] of Object.entries(plain)) {
  const value = function (this: SpecialReads, ...given: unknown[]): unknown {
    const { link } = this.copied;
    if (kind === "list") return listOf(link, () => link.call("list", this.caller, name, given));
    return link.call("read", this.caller, name, given);
  };
  Object.defineProperty(SpecialReads.prototype, name, kind === "value" ? { get: value } : { value });
}

/** The engine of a shard in another thread, as a caller sees it. See `Link.call` for what a read costs. */
export function threadReads(copied: Copied, caller: Caller): ShardEngine {
  const special: Pick<ShardEngine, Extract<keyof ShardEngine, keyof SpecialReads>> = new SpecialReads(copied, caller);
  return special as ShardEngine;
}
