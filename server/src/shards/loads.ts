// Measures the load of each shard in events per second, which helps operators choose a shard for a new namespace.
// Events reflect the work better than commands do, because one command can affect thousands of jobs. Every node has a
// replica of every shard, so all nodes see about the same numbers.
import { type Clock, repeat } from "@corvo/protocol";
import { RateMeter } from "../cluster/node-reports.js";

const sampleMs = 1000;

/** Samples each shard's event counter once a second, and turns it into a rate. */
export class ShardLoads {
  private readonly paces: RateMeter[];
  readonly close: () => void;

  constructor(
    private readonly events: readonly { readonly lastSeq: number }[],
    private readonly clock: Clock,
  ) {
    this.paces = events.map(() => new RateMeter());
    this.close = repeat(clock, sampleMs, () => this.sample());
  }

  get perSecond(): number[] {
    return this.paces.map(({ perSecond }) => Math.round(perSecond * 10) / 10);
  }

  private sample(): void {
    for (const [shard, { lastSeq }] of this.events.entries()) this.paces[shard].seen(lastSeq, this.clock.monotonicMs());
  }
}
