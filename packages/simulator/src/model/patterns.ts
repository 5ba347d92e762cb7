// Patterns of queues, in the model.

/** A pattern with the namespace of the caller that used it. An empty namespace means `default`. */
export interface Pattern {
  pattern: string;
  namespace?: string;
}

/** Reports whether the queue with this full name matches. */
export function matches({ pattern, namespace }: Pattern, queue: string): boolean {
  const [owner, name] = queue.includes("::") ? queue.split("::") : ["default", queue];
  const source = pattern.replace(/[^\w*]/g, "\\$&").replaceAll("*", ".*");
  return owner === (namespace || "default") && new RegExp(`^${source}$`).test(name);
}
