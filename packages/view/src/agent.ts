/** Limits and progress of an agent job. */
export interface AgentFacts {
  /** 0: no limit. */
  maxIterations: number;
  /** In US dollars. 0: no limit. */
  maxCostUsd: number;
  /** 0 and 1: the first. */
  iteration: number;
  /** In US dollars. */
  totalCostUsd: number;
}

/** As the table has them. */
export function agentText({ maxIterations, maxCostUsd, iteration, totalCostUsd }: AgentFacts): string {
  return [maxIterations, maxCostUsd, iteration, totalCostUsd].join(" ");
}

export function agentFacts(text: string): AgentFacts {
  const [maxIterations, maxCostUsd, iteration, totalCostUsd] = text.split(" ").map(Number);
  return { maxIterations, maxCostUsd, iteration: Math.max(1, iteration), totalCostUsd };
}
