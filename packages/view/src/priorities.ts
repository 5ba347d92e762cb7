const names = ["critical", "high", "normal"];

/** Name of a priority: the highest have words, the others are digits. */
export function priorityName(priority: number): string {
  return names[priority] ?? String(priority);
}

/** The priority with this name. Everything unknown is normal, as in the engine. */
export function priorityNumber(name: string): number {
  if (/^[3-9]$/.test(name)) return Number(name);
  return name === "critical" ? 0 : name === "high" ? 1 : 2;
}
