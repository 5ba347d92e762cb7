import type { ConfState, RaftCore } from "./contract.js";
import { Holds } from "./holds.js";
import type { ResolvedOptions } from "./options.js";

/** Number of applied entries after which a core without peers removes them. */
const aloneEntriesMax = 1000;

/** The entries in the core's memory: tells the core which are applied, and makes it remove old ones. */
export class CoreLog {
  readonly holds: Holds;
  /** Number of applied batches that the core does not know as applied. */
  unreported = 0;

  constructor(
    private readonly core: Pick<RaftCore, "applied" | "compact">,
    private readonly options: Pick<ResolvedOptions, "coreEntriesKept" | "entriesHeldMax">,
    /** Last index that the core knows as applied. The host may have applied more. */
    private applied: number,
    /** The core has removed the entries up to this index. Invariant: the log contains everything after it. */
    public floor: number,
  ) {
    this.holds = new Holds(options.entriesHeldMax);
  }

  /** The core has returned everything up to `applied` as committed, and the host has applied it. */
  report(applied: number, conf: ConfState, isAlone: boolean): void {
    for (; this.unreported > 0; this.unreported--) this.core.applied();
    this.applied = applied;
    const kept = isAlone ? 0 : this.options.coreEntriesKept;
    if (applied - this.floor >= (isAlone ? aloneEntriesMax : 2 * kept)) this.forget(applied - kept, conf);
  }

  /**
   * Makes the core remove entries, possibly newer ones than the host's snapshots contain. A member that needs older
   * entries is then offered a snapshot of at least the applied index, which the host cuts on request.
   */
  forget(through: number, conf: ConfState): void {
    const floor = this.holds.limit(Math.min(through, this.applied), this.applied);
    if (floor <= this.floor) return;
    this.core.compact(this.applied, conf, floor);
    this.floor = floor;
  }

  /** A snapshot has replaced the log. */
  resetTo(index: number): void {
    this.applied = index;
    this.floor = index;
  }
}
