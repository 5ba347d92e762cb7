// Finds out which jobs a change of a queue's retention would delete, so that a command can ask first.

import type { Retention } from "@corvo/gen/corvo/rest-types.js";
import { retentionLosses } from "@corvo/sdk/where";
import { ServerError } from "../core/failure.js";
import type { Session } from "../core/session.js";

/** Returns undefined if the API key may not read what `read` asks for. */
export function ifAllowed<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((error) =>
    error instanceof ServerError && error.status === 403 ? undefined : Promise.reject(error),
  );
}

export async function defaultRetention(session: Session): Promise<Retention> {
  return (await ifAllowed(session.client.call("getClusterStatus")))?.body.default_retention ?? {};
}

/** Describes the jobs that a queue keeps before a change and not after it. The text is empty if there are none. */
export const lossesOf = (before: Retention, after: Retention, defaults: Retention): string =>
  retentionLosses(inCamelCase(before), inCamelCase(after), inCamelCase(defaults));

function inCamelCase({ completed_ms, dead_ms, cancelled_ms, max_bytes }: Retention) {
  return { completedMs: completed_ms, deadMs: dead_ms, cancelledMs: cancelled_ms, maxBytes: max_bytes };
}
