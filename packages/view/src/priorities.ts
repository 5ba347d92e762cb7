// Converts between the names and numbers of priorities.

const names = ["critical", "high", "normal"];

/** Returns a priority's name. The three highest have words, and the others are digits. */
export function priorityName(priority: number): string {
  return names[priority] ?? String(priority);
}

/** Returns the priority with this name. An unknown name means normal, as in the engine. */
export function priorityNumber(name: string): number {
  if (/^[3-9]$/.test(name)) return Number(name);
  if (name === "low") return 5;
  return name === "critical" ? 0 : name === "high" ? 1 : 2;
}
