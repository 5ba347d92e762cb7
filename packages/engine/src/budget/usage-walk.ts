import { decodeUtf8, namespaceIn } from "@corvo/protocol";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { Grain, grainMs, nameEnd, UsageNumber } from "./ledger.js";

/**
 * How usage is grouped. Queues of a namespace other than `default` have a prefix with its name. Hours and days are in UTC,
 * by their start in RFC 3339.
 */
export type UsageGrouping = "queue" | "model" | "provider" | "namespace" | "hour" | "day";

export interface UsageTotals {
  inputTokens: number;
  outputTokens: number;
  cacheCreationTokens: number;
  cacheReadTokens: number;
  costNanos: number;
  count: number;
}

/** Queue, model and provider follow each other in a key, each with its length first. */
const places = { queue: 0, namespace: 0, model: 1, provider: 2 } as const;

/**
 * Sums the usage ledger in parts, so that it does not block other work. It includes all earlier reports exactly once,
 * and possibly some that are recorded in the meantime. If rows are merged in the meantime, it starts again.
 */
export class UsageWalk {
  totals = noUsage();
  groups = new Map<string, UsageTotals>();
  /** Number of restarts. */
  restarts = 0;
  private last = 0;
  private folds: number;

  constructor(
    private readonly state: State,
    private readonly fromMs: number,
    private readonly by: UsageGrouping | undefined,
    /** Only these queues. Undefined: all. */
    private readonly ofQueue: ((queue: string) => boolean) | undefined,
  ) {
    this.folds = state.usageFolds;
  }

  /** Reads this number of rows. True: it is finished. */
  step(rows: number): boolean {
    if (this.folds !== this.state.usageFolds) this.restart();
    const { entities: e } = this.state;
    let row = this.last === 0 ? e.first(EntityKind.usage) : e.following(e.bySerial(EntityKind.usage, this.last));
    for (let i = 0; i < rows && row !== -1; i++, row = e.following(row)) {
      this.look(row);
      this.last = e.serial(row);
    }
    return row === -1;
  }

  private restart(): void {
    this.restarts++;
    this.folds = this.state.usageFolds;
    this.last = 0;
    this.totals = noUsage();
    this.groups = new Map();
  }

  private look(row: number): void {
    const { entities: e, arena } = this.state;
    const address = e.keyAddress(row);
    const key = arena.memory(address);
    const start = arena.start(address);
    const grain = key[start];
    if (grain === Grain.ever || e.num(row, UsageNumber.startMs) + grainMs[grain] <= this.fromMs) return;
    if (this.ofQueue !== undefined && !this.ofQueue(this.nameOf(key, start + 9, "queue"))) return;
    this.add(this.totals, row);
    if (this.by === undefined) return;
    const { by } = this;
    const isTime = by === "hour" || by === "day";
    const name = isTime ? startOf(e.num(row, UsageNumber.startMs), by) : this.nameOf(key, start + 9, by);
    let totals = this.groups.get(name);
    if (totals === undefined) this.groups.set(name, (totals = noUsage()));
    this.add(totals, row);
  }

  private nameOf(key: Uint8Array, names: number, by: keyof typeof places): string {
    let at = names;
    for (let left: number = places[by]; left > 0; left--) at = nameEnd(key, at);
    const name = decodeUtf8(key.subarray(at + 2, nameEnd(key, at)));
    return by === "namespace" ? namespaceIn(name) || "default" : name;
  }

  private add(to: UsageTotals, row: number): void {
    const { entities: e } = this.state;
    to.inputTokens += e.num(row, UsageNumber.input);
    to.outputTokens += e.num(row, UsageNumber.output);
    to.cacheCreationTokens += e.num(row, UsageNumber.cacheCreation);
    to.cacheReadTokens += e.num(row, UsageNumber.cacheRead);
    to.costNanos += e.num(row, UsageNumber.cost);
    to.count += e.num(row, UsageNumber.count);
  }
}

function startOf(ms: number, by: "hour" | "day"): string {
  const stepMs = grainMs[by === "hour" ? Grain.hour : Grain.day];
  return new Date(Math.floor(ms / stepMs) * stepMs).toISOString().replace(".000", "");
}

function noUsage(): UsageTotals {
  return { inputTokens: 0, outputTokens: 0, cacheCreationTokens: 0, cacheReadTokens: 0, costNanos: 0, count: 0 };
}
