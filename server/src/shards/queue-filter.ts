import { readQueueScope } from "@corvo/protocol";

/** The queues of one namespace (`prefix`: what their full names begin with) that are in a scope. */
export interface QueueRule {
  readonly prefix: string;
  readonly queueScope: string;
}

/** Accepts queues by their full names. The thread of a shard cannot get a function, and makes its own from the rule. */
export interface QueueFilter {
  (queue: string): boolean;
  readonly rule: QueueRule;
}

export function queueFilter(rule: QueueRule): QueueFilter {
  const inScope = readQueueScope(rule.queueScope);
  return Object.assign((queue: string) => isQueueOf(rule.prefix, inScope, queue), { rule });
}

/** `queue`: a full name. `inScope` undefined: all queues of the namespace. */
export function isQueueOf(prefix: string, inScope: ((own: string) => boolean) | undefined, queue: string): boolean {
  if (prefix === "" ? queue.includes("::") : !queue.startsWith(prefix)) return false;
  if (prefix !== "" && queue === prefix) return false; // `acme::` is a queue of `default`
  return inScope === undefined || inScope(queue.slice(prefix.length));
}
