// Counts the different holds in the preview of an approval or a rejection, so that a reviewer reads each of them.

import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";

export interface HoldCount {
  hold: Hold;
  count: bigint;
}

const operatorHoldsMax = 20;
const otherHoldsMax = 5;

/** Handlers can give every job its own reason, so the notes of operators have their own room. */
export class HoldCounts {
  private readonly ofOperators = new Map<string, HoldCount>();
  private readonly others = new Map<string, HoldCount>();

  add(hold: Hold): void {
    const isOfOperator = hold.kind === HoldKind.OPERATOR;
    const counts = isOfOperator ? this.ofOperators : this.others;
    const key = JSON.stringify([hold.kind, hold.actor, hold.reason]);
    const counted = counts.get(key);
    if (counted !== undefined) counted.count++;
    else if (counts.size < (isOfOperator ? operatorHoldsMax : otherHoldsMax)) counts.set(key, { hold, count: 1n });
  }

  list(): HoldCount[] {
    return [...this.ofOperators.values(), ...this.others.values()];
  }
}
