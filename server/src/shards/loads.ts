import { type Clock, repeat } from "@corvo/protocol";
import { Pace } from "../cluster/node-reports.js";

const sampleMs = 1000;

/**
 * The load of each shard, for operators who choose the shard of a new namespace, in events per second over about the last 10 s. Events count work better than commands, of which one can
 * have thousands of jobs. Every node applies every shard, so all see about the same numbers.
 */
export class ShardLoads {
  private readonly paces: Pace[];
  readonly close: () => void;

  constructor(
    private readonly events: readonly { readonly lastSeq: number }[],
    private readonly clock: Clock,
  ) {
    this.paces = events.map(() => new Pace());
    this.close = repeat(clock, sampleMs, () => this.sample());
  }

  get perSecond(): number[] {
    return this.paces.map(({ perSecond }) => Math.round(perSecond * 10) / 10);
  }

  private sample(): void {
    for (const [shard, { lastSeq }] of this.events.entries()) this.paces[shard].seen(lastSeq, this.clock.monotonicMs());
  }
}
