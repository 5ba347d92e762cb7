interface Tried {
  attempt: number;
  maxRetries: number;
  agent?: unknown;
}

/** `2 of 3`. Each iteration of an agent is a try, too, but does not count towards the limit. So it is left out where it would mislead. */
export function triesText({ attempt, maxRetries, agent }: Tried, of = "of"): string {
  const limit = Math.max(1, maxRetries);
  return agent !== undefined || attempt > limit ? String(attempt) : `${attempt} ${of} ${limit}`;
}
