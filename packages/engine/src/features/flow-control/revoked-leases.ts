// A revoked lease keeps the units that its job was using, because the handler is still running. The job's own ticket
// returns them as usual, so the lease takes them a second time. It names its keys, which can be deleted in the meantime.

import { create } from "@bufbuild/protobuf";
import { type HeldUnits, HeldUnitsSchema, type RevokedLease } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { schedulerFlag } from "../../core/tables/queues.js";
import { none } from "./columns.js";
import { refreshKey } from "./keys.js";
import { schedulerOf } from "./scheduler.js";
import { type FlowState, flowOf } from "./state.js";

export function keepUnits(s: State, row: number, lease: RevokedLease): void {
  const scheduler = schedulerOf(s.queueOfJob(row));
  if (scheduler === undefined) return;
  const flow = flowOf(s);
  const { keys, uses } = flow;
  const keep = (key: number, cost: number): void => {
    lease.units.push(create(HeldUnitsSchema, { limit: keys.owner.get(key), key: encodeUtf8(keys.name(key)), cost }));
    addUnits(flow, key, cost);
  };
  if (s.jobs.hasFlag(row, schedulerFlag))
    for (const use of flow.usesOf(flow.ticketOf(row))) keep(uses.key.get(use), uses.cost.get(use));
  for (const limit of scheduler.sharedLimitsOf(row)) keep(limit.sharedKey, 1);
}

export function returnUnits(s: State, _seq: number, lease: RevokedLease): void {
  for (const units of lease.units) {
    const key = keyOfUnits(flowOf(s), units);
    if (key !== none) addUnits(flowOf(s), key, -units.cost);
  }
}

/** Returns the key that a lease has taken units from, or `none` if its limit was deleted. */
export function keyOfUnits(flow: FlowState, { limit, key }: HeldUnits): number {
  return flow.keys.find(limit, key);
}

function addUnits(flow: FlowState, key: number, units: number): void {
  flow.limitOf(key).unitsUsed += units;
  flow.keys.unitsUsed.set(key, flow.keys.unitsUsed.get(key) + units);
  refreshKey(flow, key);
}
