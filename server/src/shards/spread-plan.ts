/** Added to the load of each shard, in events per second. So idle shards spread by their number, and small loads move nothing. */
const idleLoad = 100;
/** The leader of the first shard answers all calls. That counts as this part of the load of all shards: an estimate. */
const answeringShare = 0.5;
/** After a move, the node that gets the shard has at most this part of what the other one had. So the way back needs a large change. */
const loadAfterShareMax = 0.8;
/** A shard with less than this part of the mean load stays: its move would relieve no node. */
const meanShareMin = 0.25;
/** So many plans in a row must want a move. */
const plansInRow = 3;
/** A shard stays for a time after a move or a failed try. The time doubles with each, until the shard has stayed for `forgetMs`. */
const firstStayMs = 20_000;
const stayMsMax = 5 * 60_000;
const forgetMs = 10 * 60_000;

/** The cluster at one moment. */
export interface Layout {
  /** The name of its leader, and its events per second. */
  shards: readonly { leader: string; load: number }[];
  /** Names of the nodes that may get a shard. */
  takers: readonly string[];
}

export interface Move {
  shard: number;
  to: string;
}

/**
 * The move that evens out the loads of the nodes most. Undefined: none is worth it. The first shard never moves, because calls
 * would have to follow it. Each move lowers the sum of the squares of the nodes' loads, so with steady loads the moves end.
 */
export function bestMove({ shards, takers }: Layout, mayMove = (_shard: number) => true): Move | undefined {
  const weights = shards.map(({ load }) => load + idleLoad);
  const total = weights.reduce((sum, weight) => sum + weight);
  const loadOf = (node: string): number =>
    weights.reduce(
      (sum, weight, shard) => (shards[shard].leader === node ? sum + weight : sum),
      shards[0].leader === node ? answeringShare * total : 0,
    );
  let best: { move: Move; gain: number } | undefined;
  for (const [shard, weight] of weights.entries()) {
    if (shard === 0 || weight < (meanShareMin * total) / shards.length || !mayMove(shard)) continue;
    const before = loadOf(shards[shard].leader);
    for (const to of takers.toSorted()) {
      const after = loadOf(to) + weight;
      const gain = weight * (before - after);
      if (after <= loadAfterShareMax * before && gain > (best?.gain ?? 0)) best = { move: { shard, to }, gain };
    }
  }
  return best?.move;
}

/** Decides when to move: only for a reason that lasts, and each shard less and less often. */
export class SpreadPlan {
  /** Number of plans in a row that wanted a move. */
  private wanted = 0;
  private readonly stays = new Map<number, { sinceMs: number; ms: number }>();

  /** Call it every second. `layout` undefined: nothing may move now. */
  next(layout: Layout | undefined, nowMs: number): Move | undefined {
    const move = layout && bestMove(layout, (shard) => !this.mustStay(shard, nowMs));
    this.wanted = move === undefined ? 0 : this.wanted + 1;
    if (this.wanted < plansInRow) return undefined;
    this.wanted = 0;
    return move;
  }

  /** The shard has moved, or its commands have waited in vain for that. */
  tried(shard: number, nowMs: number): void {
    const last = this.stays.get(shard);
    const isAgain = last !== undefined && nowMs - last.sinceMs < forgetMs;
    this.stays.set(shard, { sinceMs: nowMs, ms: isAgain ? Math.min(2 * last.ms, stayMsMax) : firstStayMs });
  }

  private mustStay(shard: number, nowMs: number): boolean {
    const stay = this.stays.get(shard);
    return stay !== undefined && nowMs - stay.sinceMs < stay.ms;
  }
}
