import { decodeUtf8 } from "@corvo/protocol";
import { tagWorkOfStep } from "../limits.js";
import { addToCount, countOf } from "../state/counts.js";
import { type TagKeys, tagKeyHash, tagsOf } from "../state/job-tags.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { findBudget, namespaceOf, namespaceOfBudget, Scope, scopeOfBudget, targetBytesOf } from "./budget-keys.js";

/** Key of the setting with the number of budgets for tags. */
const tagBudgetsKey = "tag-budgets";
const encoder = new TextEncoder();

/** Call it when a budget for a tag is added or removed. Tags are read only if there are any. */
export function countTagBudgets(s: State, by: number): void {
  addToCount(s, tagBudgetsKey, by);
  s.budgetTagKeys = undefined;
}

/** Budgets for the tags of a job: first those of the whole server, then those of its namespace. */
export function tagBudgets(s: State, row: number): readonly number[] {
  if (countOf(s, tagBudgetsKey) <= 0) return [];
  const known = (s.memo.tagBudgets ??= new Map<number, number[]>());
  const seq = s.jobs.seq(row);
  const budgets = known.get(seq) ?? findTagBudgets(s, row);
  known.set(seq, budgets);
  s.memo.tagWork += budgets.length * tagWorkOfStep;
  return budgets;
}

function findTagBudgets(s: State, row: number): number[] {
  const namespace = namespaceOf(s.queues.of(s.jobs.queue(row)).nameBytes);
  const keys = keysFor(s, decodeUtf8(namespace));
  if (keys.size === 0) return [];
  const ofServer: number[] = [];
  const own: number[] = [];
  for (const [name, value] of tagsOf(s, row, keys)) {
    for (const between of [":", "="]) {
      const target = encoder.encode(name + between + value);
      ofServer.push(findBudget(s, Scope.tag, target));
      own.push(findBudget(s, Scope.tag, target, namespace));
    }
  }
  return [...ofServer, ...own].filter((budget) => budget !== -1);
}

/** `tagKeyHash` of the budgets that apply to a namespace: its own and those of the whole server. */
function keysFor(s: State, namespace: string): TagKeys {
  s.budgetTagKeys ??= keysByOwner(s);
  const ofServer = s.budgetTagKeys.get("")!;
  const own = s.budgetTagKeys.get(namespace);
  if (own === undefined || ofServer.size === 0) return own ?? ofServer;
  return { size: own.size + ofServer.size, has: (hash) => own.has(hash) || ofServer.has(hash) };
}

function keysByOwner(s: State): Map<string, Set<number>> {
  const keys = new Map([["", new Set<number>()]]);
  for (let row = s.entities.first(EntityKind.budget); row !== -1; row = s.entities.following(row)) {
    if (scopeOfBudget(s, row) !== Scope.tag) continue;
    const owner = namespaceOfBudget(s, row);
    keys.set(owner, (keys.get(owner) ?? new Set<number>()).add(tagKeyHash(targetBytesOf(s, row))));
  }
  return keys;
}
