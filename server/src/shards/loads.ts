import { Pace } from "../cluster/node-reports.js";

const sampleMs = 1000;

/**
 * The load of each shard, in events per second over about the last 10 s. Events count work better than commands, of which one can
 * have thousands of jobs. Every node applies every shard, so all see about the same numbers.
 */
export class ShardLoads {
  private readonly paces: Pace[];
  private readonly timer: NodeJS.Timeout;

  constructor(private readonly events: readonly { readonly lastSeq: number }[]) {
    this.paces = events.map(() => new Pace());
    this.timer = setInterval(() => this.sample(), sampleMs);
  }

  get perSecond(): number[] {
    return this.paces.map(({ perSecond }) => Math.round(perSecond * 10) / 10);
  }

  close(): void {
    clearInterval(this.timer);
  }

  private sample(): void {
    for (const [shard, { lastSeq }] of this.events.entries()) this.paces[shard].seen(lastSeq, performance.now());
  }
}
