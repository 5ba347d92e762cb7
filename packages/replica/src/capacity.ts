import type { Engine } from "@corvo/engine";
import { type Refusal, refuse } from "@corvo/protocol";

/** Decides whether disk and memory have room for new jobs. */
export class Capacity {
  private measuredIndex = -1;
  private measuredBytes = 0;

  constructor(
    private readonly engine: Engine,
    private readonly memoryBytesMax: number,
    private readonly diskPressure: () => boolean,
    private readonly memoryElsewhere: () => number = () => 0,
  ) {}

  /** Why a namespace (empty: `default`; undefined: any) cannot add jobs now. Undefined: it can. */
  refusal(namespace?: string): Refusal | undefined {
    if (this.diskPressure())
      return refuse("DISK_FULL", "the data disk is full; new jobs are rejected until there is space", {
        retryAfterMs: 1000,
      });
    const { scarceBytes } = this;
    return scarceBytes === undefined ? undefined : this.engine.memoryRefusal(namespace, scarceBytes);
  }

  /**
   * Free memory for live jobs, in bytes. Undefined: more than this shard uses, so that no namespace can have too much.
   * Negative: they grew beyond the limit.
   */
  get scarceBytes(): number | undefined {
    const used = this.stateBytes();
    const free = Math.min(this.memoryBytesMax - used - this.memoryElsewhere(), this.engine.freeTextBytes);
    return free > used ? undefined : free;
  }

  /** Adding up the tables takes a microsecond, and they change only when an entry is applied. */
  stateBytes(): number {
    if (this.measuredIndex !== this.engine.appliedIndex) {
      this.measuredIndex = this.engine.appliedIndex;
      this.measuredBytes = this.engine.stateBytes;
    }
    return this.measuredBytes;
  }
}
