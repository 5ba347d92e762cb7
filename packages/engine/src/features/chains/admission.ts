// Decides whether a caller may start or join a chain. A job that joins a chain can advance or end it, so a key with a
// queue scope must have all queues of that chain in its scope.

import { ChainFactsReader } from "@corvo/gen/corvo/internal/v1/batch_fast.js";
import { ChainReader, type EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isServerChainId, quoted, type Refusal, refuse } from "@corvo/protocol";
import { perCommand, perEntry } from "../../core/feature.js";
import { tagWorkOfStep } from "../../core/limits.js";
import { findNamedUnchecked, nameRefusal } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { writtenNameFor } from "../../core/tenant.js";
import { type ChainRow, chainTable, onExitStep, stepQueues } from "./tables.js";

/** One command may join existing chains with this many steps in total. Comparing a step with a scope takes up to 4 µs. */
export const joinedStepsMax = 30_000;

/** Whether all steps of a chain are in a scope, by the scope's text and the chain's serial. */
const comparedChains = perEntry(() => new Map<string, Map<number, { isInScope: boolean; steps: number }>>());
/** The chains that the command has joined. Those from `ownSerial` on were created by the command itself. */
const joinedChains = perCommand((s) => ({ ownSerial: s.entities.nextSerial, serials: new Set<number>(), steps: 0 }));

export function namedChain(s: State, r: EnqueueRequestReader, tenant = s.tenant): ChainRow | undefined {
  return findNamedUnchecked(s, chainTable, r.chainIdBytes, tenant);
}

export function stepQueueField(number: number): string {
  return `chain.${number >= 0 ? `steps[${number}]` : number === onExitStep ? "on_exit" : "on_failure"}.queue`;
}

export function chainRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  const refusal = stepsRefusal(s, r.chainBytes);
  if (refusal !== undefined || s.tenant.inScope === undefined) return refusal;
  const joined = joinedChains(s);
  const chain = namedChain(s, r);
  if (chain === undefined) return newIdRefusal(s, r.chainId);
  // Each chain counts once, so a job that was accepted is accepted again when its command adds it.
  const counts = chain.serial < joined.ownSerial && !joined.serials.has(chain.serial);
  if (counts && joined.steps >= joinedStepsMax) {
    const message = `The chains that these jobs join have more than ${joinedStepsMax} steps in total, which is the limit for an API key with a queue scope. Send fewer jobs per request.`;
    return refuse("TOO_LARGE", message, { field: "chain_id" });
  }
  const { isInScope, steps } = compareWithScope(s, chain);
  if (counts) {
    joined.serials.add(chain.serial);
    joined.steps += steps;
    s.work.featureWork += steps * tagWorkOfStep;
  }
  if (isInScope) return undefined;
  const message =
    "The chain has steps in queues that are outside the key's queue scope. Use a key that may access all queues of the chain.";
  return refuse("FORBIDDEN", message, { field: "chain_id" });
}

/** Whoever uses an ID first can stop any later chain with that ID, so a scoped key may use only IDs in its scope. */
function newIdRefusal(s: State, id: string): Refusal | undefined {
  const { tenant } = s;
  const own = writtenNameFor(s, tenant, tenant.namespace, id);
  // Such a chain could be joined by a text that names another chain wherever this one does not exist.
  const repeatsNamespace = writtenNameFor(s, tenant, tenant.namespace, own) !== own;
  if (id === "" || (tenant.inScope?.(own) && !isServerChainId(own) && !repeatsNamespace)) return undefined;
  return refuse(
    "FORBIDDEN",
    `The chain ID ${quoted(own)} is outside the key's queue scope. Choose an ID that matches the scope, or omit "chain_id" to let the server choose one.`,
    { field: "chain_id" },
  );
}

function compareWithScope(s: State, chain: ChainRow): { isInScope: boolean; steps: number } {
  const known = comparedChains(s).get(s.tenant.queueScope) ?? new Map();
  comparedChains(s).set(s.tenant.queueScope, known);
  if (!known.has(chain.serial)) {
    const { chainBytes } = chain.read(new ChainFactsReader());
    const isInScope = stepsRefusal(s, chainBytes) === undefined;
    known.set(chain.serial, { isInScope, steps: new ChainReader().read(chainBytes).stepsCount });
  }
  return known.get(chain.serial);
}

function stepsRefusal(s: State, chain: Uint8Array): Refusal | undefined {
  for (const { number, queue } of stepQueues(chain)) {
    const refusal = nameRefusal(s, queue, stepQueueField(number));
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}
