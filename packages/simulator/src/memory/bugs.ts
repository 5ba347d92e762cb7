// Bugs that can be planted between the clients and the engine, to prove that the runs with little memory find them. Each
// one rejects commands that the engine would accept, so that their workers send them again.

import type { Command } from "../model/command.js";

export interface MemoryBug {
  /** The message with which the checks report the bug. */
  finding: RegExp;
  /** `fill` is the memory in use, where 1 is the limit. */
  rejects(command: Command, fill: number): boolean;
}

const startsOf = (command: Command) =>
  command.verb === "writeSteps" ? command.updates.flatMap(({ start }) => start ?? []) : [];

export const memoryBugs: Record<string, MemoryBug> = {
  "a child that is rejected like a client's job, while its parent holds a slot": {
    finding: /^stuck: /,
    rejects: (command, fill) => fill >= 0.9 && startsOf(command).some(({ child }) => child),
  },
  "a reserve that ends while a workflow holds a slot": {
    finding: /^stuck: /,
    rejects: (command, fill) => fill >= 1.1 && startsOf(command).length > 0,
  },
};
