import { decodeUtf8 } from "@corvo/protocol";
import { addToCount, countOf } from "../state/counts.js";
import { defaultNamespace, isOther } from "../state/namespace-quotas.js";
import { qualifierEnd } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";

/** Numbers of scopes: the first byte of a budget's key, followed by its target. */
export const Scope = { queue: 1, tag: 2, global: 3 } as const;

/**
 * Key of a budget: scope, target. For a budget of a namespace, this number is added to the scope, and the namespace and
 * a zero byte come before the target. It is separate from the budget of the whole server, and both apply.
 */
const ofNamespace = 16;

const encoder = new TextEncoder();
const none = new Uint8Array(0);
const defaultBytes = encoder.encode(defaultNamespace);

/** The key that was built last. */
export const budgetKey = new Uint8Array(1024);

/** Builds a budget's key in `budgetKey`. Returns its length. An empty namespace: the whole server. */
export function makeBudgetKey(
  scope: number,
  target: Uint8Array,
  namespace: Uint8Array = none,
  targetEnd = target.length,
): number {
  let at = 0;
  budgetKey[at++] = namespace.length === 0 ? scope : scope + ofNamespace;
  if (namespace.length > 0) {
    for (let i = 0; i < namespace.length; i++) budgetKey[at++] = namespace[i];
    budgetKey[at++] = 0;
  }
  // A command can build 500,000 keys, and a view for `set` costs more than a short loop.
  for (let i = 0; i < targetEnd && at < budgetKey.length; i++) budgetKey[at++] = target[i];
  return at;
}

/** The row of a budget. -1: none. */
export function findBudget(
  s: State,
  scope: number,
  target: Uint8Array,
  namespace?: Uint8Array,
  targetEnd?: number,
): number {
  return s.entities.find(
    EntityKind.budget,
    noNamespace,
    budgetKey,
    0,
    makeBudgetKey(scope, target, namespace, targetEnd),
  );
}

/** The namespace in the name of a queue. */
export function namespaceOf(queue: Uint8Array): Uint8Array {
  const end = qualifierEnd(queue, 0, queue.length);
  return end === -1 ? defaultBytes : queue.subarray(0, end);
}

export function scopeOfBudget(s: State, budget: number): number {
  return s.entities.keyOf(budget)[0] % ofNamespace;
}

/** Empty: the whole server. */
export function namespaceOfBudget(s: State, budget: number): string {
  const key = s.entities.keyOf(budget);
  return key[0] < ofNamespace ? "" : decodeUtf8(key.subarray(1, key.indexOf(0)));
}

export function targetBytesOf(s: State, budget: number): Uint8Array {
  const key = s.entities.keyOf(budget);
  return key.subarray(key[0] < ofNamespace ? 1 : key.indexOf(0) + 1);
}

export function targetOf(s: State, budget: number): string {
  return decodeUtf8(targetBytesOf(s, budget));
}

/**
 * Keys of settings that count the budgets of one namespace (this text and its name), and of all except `default`. The
 * others belong to the whole server.
 */
const ofOneCount = "budgets of ";
const ofOthersCount = "budgets of others than default";

/** Number of budgets of a namespace, and of all namespaces that share a limit. */
export function countBudgets(s: State, namespace: string): { own: number; ofOthers: number } {
  const ofOthers = countOf(s, ofOthersCount);
  if (namespace !== "") return { own: countOf(s, ofOneCount + namespace), ofOthers };
  return { own: s.entities.count(EntityKind.budget) - ofOthers - countOf(s, ofOneCount + defaultNamespace), ofOthers };
}

/** Call it after a namespace got a new budget or lost one. */
export function budgetsChanged(s: State, namespace: string, by: number): void {
  if (namespace !== "") addToCount(s, ofOneCount + namespace, by);
  if (isOther(namespace)) addToCount(s, ofOthersCount, by);
}
