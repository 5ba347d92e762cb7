interface Payload {
  chain?: number;
  step?: number;
  batch?: number;
  callback?: boolean;
  /** Of two jobs, the second of which depends on the first. */
  pair?: number;
}

/** What must happen in a run, and what has happened. Throws as soon as something is wrong. */
export class Effects {
  jobs = 0;
  private readonly chains: { queues: readonly string[]; done: number }[] = [];
  private readonly batches: { left: number; callbacks: number }[] = [];
  /** How many jobs of each pair have run. */
  private readonly pairs: number[] = [];
  /** Chains whose next step goes from a shard to a queue of another one, in that order. */
  private readonly onTheWay = new Map<string, number[]>();

  constructor(private readonly shardOf: (queue: string) => number) {}

  /** Returns the payload of each step. */
  chain(queues: readonly string[]): (step: number) => string {
    const chain = this.chains.push({ queues, done: 0 }) - 1;
    return (step) => JSON.stringify({ chain, step });
  }

  batch(members: number): { callback: string; member: string } {
    const batch = this.batches.push({ left: members, callbacks: 0 }) - 1;
    return { callback: JSON.stringify({ batch, callback: true }), member: JSON.stringify({ batch }) };
  }

  /** Returns the payloads of both jobs. */
  pair(): string[] {
    const pair = this.pairs.push(0) - 1;
    return [0, 1].map((step) => JSON.stringify({ pair, step }));
  }

  ran(queue: string, payload: string): void {
    this.jobs++;
    const { chain, step = 0, batch = 0, callback, pair } = JSON.parse(payload) as Payload;
    if (chain !== undefined) this.ranStep(queue, chain, step);
    else if (pair !== undefined) this.ranOfPair(pair, step);
    else if (callback) this.calledBack(batch);
    else this.batches[batch].left--;
  }

  private ranStep(queue: string, number: number, step: number): void {
    const chain = this.chains[number];
    if (step !== chain.done) throw new Error(`step ${step} of chain ${number} ran after ${chain.done} steps`);
    const from = step === 0 ? undefined : this.way(chain.queues[step - 1], queue);
    const next = from?.shift();
    if (next !== undefined && next !== number) throw new Error(`chain ${number} overtook chain ${next} to ${queue}`);
    chain.done++;
    if (chain.done < chain.queues.length) this.way(queue, chain.queues[chain.done])?.push(number);
  }

  private ranOfPair(pair: number, step: number): void {
    const done = this.pairs[pair]++;
    if (step !== done) throw new Error(`job ${step} of pair ${pair} ran after ${done} jobs`);
  }

  private way(from: string, to: string): number[] | undefined {
    const shard = this.shardOf(from);
    if (shard === this.shardOf(to)) return undefined;
    const key = `${shard} ${to}`;
    let way = this.onTheWay.get(key);
    if (way === undefined) this.onTheWay.set(key, (way = []));
    return way;
  }

  private calledBack(number: number): void {
    const batch = this.batches[number];
    if (batch.left !== 0) throw new Error(`batch ${number} ended before ${batch.left} of its jobs`);
    if (++batch.callbacks > 1) throw new Error(`batch ${number} ended twice`);
  }

  assertComplete(): void {
    for (const [number, { queues, done }] of this.chains.entries())
      if (done !== queues.length) throw new Error(`chain ${number} stopped after ${done} of ${queues.length} steps`);
    for (const [pair, done] of this.pairs.entries())
      if (done !== 2) throw new Error(`pair ${pair} stopped after ${done} jobs`);
    for (const [number, { callbacks }] of this.batches.entries())
      if (callbacks !== 1) throw new Error(`batch ${number} never ended`);
  }
}
