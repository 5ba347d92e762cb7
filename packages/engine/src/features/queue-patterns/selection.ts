// Chooses the queues for the fetches of workers that have patterns or several queues. This happens on the leader before a
// fetch is logged, so the log gets an ordinary fetch that names only a few queues. Nothing here is replicated.
//
// The queues share the workers by start-time fair queuing. Each job moves its queue's virtual time forward by the inverse
// of the queue's weight, and the queue with the earliest time goes first.

import { limits, namespaceIn, type Refusal, readQueuePattern } from "@corvo/protocol";
import { always } from "../../core/hooks.js";
import { patternRefusal } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { Queue } from "../../core/tables/queues.js";
import { isOther, type Tenant, tenantName } from "../../core/tenant.js";

/** A valid `QueueSet`. Its queues have their full names, and the caller may access them. */
export interface QueueSetSpec {
  readonly selectors: readonly Selector[];
  readonly strict: boolean;
}

interface Selector {
  readonly queue: string;
  readonly pattern: string;
  readonly weight: number;
  readonly exclude?: boolean;
  /** An encoded `JobDefaults`. */
  readonly jobDefaults?: Uint8Array;
}

/** The queues for one fetch, in order. */
export interface QueueChoice {
  readonly queues: readonly string[];
  /** The encoded `JobDefaults` of each queue, if it has any. */
  readonly jobDefaults: readonly (Uint8Array | undefined)[];
  /** Call it once, when the fetch has ended. `leased` has the number of jobs from each queue, by the name in the response. */
  finish(leased: ReadonlyMap<string, number>): void;
}

interface Rule {
  /** A lower rank always goes first. Ranks differ only in a strict order. */
  readonly rank: number;
  readonly weight: number;
  readonly exclude?: boolean;
  readonly jobDefaults?: Uint8Array;
}

interface Member extends Rule {
  readonly name: string;
  virtualTime: number;
  /** How many of the queue's jobs are expected to go to fetches that are still in flight. */
  claimed: number;
}

/** One of the queues that a fetch names. */
interface Claim {
  readonly member: Member;
  /** The jobs that the fetch is expected to get from it. */
  readonly jobs: number;
  /** The queue's time when it was chosen. Concurrent fetches move it on, which must cost the other queues nothing. */
  readonly virtualTime: number;
}

/** A fetch names this many more queues than it seems to need, because other workers may take jobs first. */
const spareQueues = 4;
const askedEveryMs = 1000;
/** The most queues for which a selection has a `list`. */
const listedQueuesMax = 16;

const byTurn = (a: Member, b: Member): number => a.rank - b.rank || a.virtualTime - b.virtualTime;

export function selectQueues(s: State, tenant: Tenant, set: QueueSetSpec): QueueSelection | Refusal {
  for (const { pattern } of set.selectors) {
    const refusal = pattern === "" ? undefined : patternRefusal(tenant, pattern, "read");
    if (refusal !== undefined) return refusal;
  }
  return new QueueSelection(s, tenant, set);
}

/** The queues of one queue set, by their full names. Workers with the same set and the same access share a selection. */
export class QueueSelection {
  /**
   * All queues of a set that has only a few names and no pattern. Each fetch names them all, so it also gets the jobs
   * that become available while it is on its way to the log. Apart from its order, it is a fetch with a list of queues.
   */
  readonly list: readonly string[] | undefined;
  private readonly listed: readonly Member[] | undefined;
  private readonly byName = new Map<string, Rule>();
  /** The longest pattern comes first. */
  private readonly byPattern: (Rule & { pattern: string; matches(name: string): boolean })[] = [];
  private readonly prefix: string;
  /** The selected queues that exist. Those with a serial above `lastSerial` have not been looked at yet. */
  private queues: Queue[] = [];
  private readonly members = new WeakMap<Queue, Member>();
  private lastSerial = 0;
  /** For each rank, the latest virtual time at which a queue was chosen and delivered jobs. */
  private readonly virtualNow: number[] = [];
  private askedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly s: State,
    private readonly tenant: Tenant,
    { selectors, strict }: QueueSetSpec,
  ) {
    const namespace = tenantName(s, tenant);
    this.prefix = isOther(namespace) ? `${namespace}::` : "";
    for (const [i, { queue, pattern, weight, exclude, jobDefaults }] of selectors.entries()) {
      const rule = { rank: strict ? i : 0, weight: weight || 1, exclude, jobDefaults };
      this.virtualNow[rule.rank] = 0;
      if (pattern !== "") this.byPattern.push({ ...rule, pattern, matches: readQueuePattern(pattern) });
      else if (!this.byName.has(queue)) this.byName.set(queue, rule);
    }
    this.byPattern.sort((a, b) => [...b.pattern].length - [...a.pattern].length);
    const named = [...this.byName.keys()].filter((name) => this.includes(name));
    if (named.length <= listedQueuesMax && this.patterns.length === 0) {
      this.list = named;
      this.listed = named.map((name) => this.newMember(name));
    } else this.addNewQueues();
  }

  get patterns(): string[] {
    return this.byPattern.filter(({ exclude }) => !exclude).map(({ pattern }) => pattern);
  }

  /** The number of existing queues that the selection keeps track of. */
  get size(): number {
    return this.queues.length;
  }

  /** Returns the named queues, and the existing queues that match a pattern. */
  names(): string[] {
    this.addNewQueues();
    const matched = this.queues.filter(({ name, destroyed }) => !destroyed && !this.byName.has(name));
    const named = [...this.byName.keys()].filter((name) => this.includes(name));
    return [...named, ...matched.map(({ name }) => name)];
  }

  includes(name: string): boolean {
    const rule = this.ruleFor(name);
    return rule !== undefined && !rule.exclude;
  }

  /** Returns the queues that have pending jobs, even if a limit holds those jobs back. */
  backlogged(): string[] {
    return this.withJobs().map(({ name }) => name);
  }

  /** Chooses queues for a fetch of `count` jobs. `arriving` counts the jobs that the fetch's own log entry will add. */
  choose(count: number, clockMs: number, arriving?: ReadonlyMap<string, number>): QueueChoice {
    const claims =
      this.listed?.toSorted(byTurn).map((member) => ({ member, jobs: 0, virtualTime: member.virtualTime })) ??
      this.claim(count, clockMs, arriving);
    return {
      queues: claims.map(({ member }) => member.name),
      jobDefaults: claims.map(({ member }) => member.jobDefaults),
      finish: (leased) => this.charge(claims, leased),
    };
  }

  /** Finds the first queues in line that have jobs, and reserves `count` of those jobs until the fetch has ended. */
  private claim(count: number, clockMs: number, arriving?: ReadonlyMap<string, number>): Claim[] {
    const { s } = this;
    const nowMs = Math.max(clockMs, s.logTimeMs);
    const jobs = new Map<Member, number>();
    for (const queue of this.withJobs()) {
      queue.askedMs = nowMs;
      const grantable = queue.grantable(nowMs);
      if (grantable > 0 && !s.hooks.blocksQueue.first(always, s, queue, nowMs))
        jobs.set(this.memberOf(queue), grantable);
    }
    for (const [name, added] of arriving ?? []) {
      if (!this.includes(name)) continue;
      const queue = s.queues.byName.get(name);
      const member = queue ? this.memberOf(queue) : this.newMember(name);
      jobs.set(member, (jobs.get(member) ?? 0) + added);
    }
    this.markAsked(nowMs);

    const line = [...jobs].map(([member, all]) => ({ member, free: Math.max(0, all - member.claimed) }));
    line.sort((a, b) => byTurn(a.member, b.member));
    // The fetches in flight will probably empty some queues, so only the first few of those are worth naming.
    const claims: Claim[] = [];
    let [left, spares] = [count, spareQueues];
    for (const { member, free } of line) {
      const claim = Math.min(left, free);
      if (claim === 0 && spares-- <= 0) continue;
      member.claimed += claim;
      left -= claim;
      if (claims.push({ member, jobs: claim, virtualTime: member.virtualTime }) === limits.fetchQueuesMax) break;
    }
    return claims;
  }

  private charge(claims: readonly Claim[], leased: ReadonlyMap<string, number>): void {
    const { virtualNow } = this;
    // The fetch has passed over or emptied all queues before the last one that delivered. They start from that one's
    // time, so that they cannot save up their share.
    for (const { member, jobs: claimed, virtualTime } of claims.toReversed()) {
      member.claimed -= claimed;
      const jobs = leased.get(member.name.slice(this.prefix.length));
      if (jobs === undefined) continue;
      virtualNow[member.rank] = Math.max(virtualNow[member.rank], virtualTime);
      member.virtualTime = Math.max(member.virtualTime, virtualNow[member.rank]) + jobs / member.weight;
    }
  }

  private ruleFor(name: string): Rule | undefined {
    const rule = this.byName.get(name);
    if (rule !== undefined || this.byPattern.length === 0) return rule;
    if (this.prefix === "" ? namespaceIn(name) !== "" : !name.startsWith(this.prefix) || name === this.prefix)
      return undefined;
    const own = name.slice(this.prefix.length);
    return this.tenant.inScope?.(own) === false ? undefined : this.byPattern.find(({ matches }) => matches(own));
  }

  private memberOf(queue: Queue): Member {
    let member = this.members.get(queue);
    if (member === undefined) this.members.set(queue, (member = this.newMember(queue.name)));
    return member;
  }

  /** A new queue starts one job late. Otherwise an endless series of new queues would stop the virtual time. */
  private newMember(name: string): Member {
    const { rank, weight, jobDefaults } = this.ruleFor(name)!;
    return { name, rank, weight, jobDefaults, virtualTime: this.virtualNow[rank] + 1 / weight, claimed: 0 };
  }

  private withJobs(): Queue[] {
    this.addNewQueues();
    const found: Queue[] = [];
    for (const queue of this.queues) {
      if (!queue.mayHaveJobs) continue;
      if (queue.destroyed || queue.pending === 0) queue.mayHaveJobs = false;
      else if (!queue.isPaused) found.push(queue);
    }
    return found;
  }

  private addNewQueues(): void {
    const { bySerial, lastSerial } = this.s.queues;
    const known = this.lastSerial;
    if (known === lastSerial) return;
    this.lastSerial = lastSerial;
    const created = lastSerial - known;
    const candidates =
      created < bySerial.size
        ? Array.from({ length: created }, (_, i) => bySerial.get(known + i + 1))
        : bySerial.values();
    for (const queue of candidates)
      if (queue && queue.serial > known && this.includes(queue.name)) this.queues.push(queue);
  }

  /** Records that the empty queues have a worker too, and forgets the deleted ones. */
  private markAsked(nowMs: number): void {
    if (Math.abs(nowMs - this.askedMs) < askedEveryMs) return;
    this.askedMs = nowMs;
    this.queues = this.queues.filter(({ destroyed }) => !destroyed);
    for (const queue of this.queues) queue.askedMs = nowMs;
  }
}
