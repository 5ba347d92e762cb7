import { decodeUtf8 } from "@corvo/protocol";
import { tagWorkOfStep } from "../limits.js";
import { addToCount, countOf } from "../state/counts.js";
import { type TagKeys, tagKeyHash, tagsOf } from "../state/job-tags.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import {
  budgetKey,
  findBudget,
  namespaceOf,
  namespaceOfBudget,
  Scope,
  scopeOfBudget,
  targetBytesOf,
} from "./budget-keys.js";

/** Key of the setting with the number of budgets for tags. */
const tagBudgetsKey = "tag-budgets";
const encoder = new TextEncoder();
/** The target of a tag's budget is its key, one of these, and its value. */
const separators = [...encoder.encode(":=")];
/** The target that is being searched. A key has no more of it. */
const target = new Uint8Array(budgetKey.length);

/** Call it when a budget for a tag is added or removed. Tags are read only if there are any. */
export function countTagBudgets(s: State, by: number): void {
  addToCount(s, tagBudgetsKey, by);
  s.budgetTagKeys = undefined;
}

/** Budgets for the tags of a job: first those of the whole server, then those of its namespace. */
export function tagBudgets(s: State, row: number): readonly number[] {
  if (s.memo.tagBudgets === undefined && countOf(s, tagBudgetsKey) <= 0) return [];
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
    const nameEnd = putTarget(name, 0);
    const end = putTarget(value, nameEnd + 1);
    for (const between of separators) {
      target[nameEnd] = between;
      const first = findBudget(s, Scope.tag, target, undefined, end);
      const second = findBudget(s, Scope.tag, target, namespace, end);
      if (first !== -1) ofServer.push(first);
      if (second !== -1) own.push(second);
    }
  }
  return own.length === 0 ? ofServer : ofServer.concat(own);
}

/** Writes text to `target`, as far as it fits, and returns its end. `encode` would take most of the time of a short tag. */
function putTarget(text: string, start: number): number {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 127) return putEncoded(encoder.encode(text), start);
    target[start + i] = code;
  }
  return start + text.length;
}

function putEncoded(bytes: Uint8Array, start: number): number {
  for (let i = 0; i < bytes.length; i++) target[start + i] = bytes[i];
  return start + bytes.length;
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
