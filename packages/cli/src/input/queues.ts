// Helpers for commands that take a queue name. They list queues and catch likely typos, which would otherwise create a
// new queue.

import type { Queue } from "@corvo/gen/corvo/rest-types.js";
import { closest } from "@corvo/sdk/where";
import { exitCodes, Failure, ServerError, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";

export async function listQueues(session: Session, pattern?: string): Promise<Queue[]> {
  return (await session.client.call("listQueues", { pattern })).body;
}

/** Returns the names of all queues, or undefined if the API key may not list them. */
async function queueNames(session: Session): Promise<string[] | undefined> {
  try {
    return (await listQueues(session)).map((queue) => queue.name);
  } catch (error) {
    if (error instanceof ServerError && error.exitCode === exitCodes.notAllowed) return undefined;
    throw error;
  }
}

/**
 * Returns the existing queue that the user probably meant. Returns undefined if the named queue exists, no name is
 * similar, or the API key may not list queues.
 */
export async function closestQueue(session: Session, name: string): Promise<string | undefined> {
  const names = (await queueNames(session)) ?? [];
  return names.includes(name) ? undefined : closest(name, names);
}

/** The server takes `*` literally, so a worker or a setting with a pattern would never see a job. */
export function rejectWildcard(queue: string): void {
  if (!queue.includes("*")) return;
  throw usageFailure(
    `queue "${queue}" contains "*", but wildcards are not supported in a name`,
    "list each queue by its full name, or use --pattern if the command has it",
  );
}

/**
 * A queue is created when it is first named, so a typing error would create one. On a terminal, a name similar to an
 * existing queue needs confirmation. Scripts and `-y` skip this, and get only the server's warning.
 */
export async function guardQueueName(session: Session, name: string, again: string): Promise<void> {
  if (!session.canAsk) return;
  const suggestion = await closestQueue(session, name);
  if (suggestion === undefined) return;
  throw new Failure(exitCodes.notFound, `no queue “${name}” on ${session.client.server}`, {
    hint: `did you mean “${suggestion}”?   ·   list queues: corvo queue list   ·   use the new name anyway: ${again} -y`,
  });
}
