// Opens and reads the server's streams of server-sent events.

import type { IncomingMessage } from "node:http";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { type Client, queryOf } from "./client.js";
import { exitCodes, Failure } from "./failure.js";

/** Opens the server's stream of job events. `query` has the filters and the position at which to start. */
export function openEvents(client: Client, query: Record<string, unknown>, signal: AbortSignal) {
  return client.stream(`/api/v1/events${queryOf(query)}`, { signal });
}

/**
 * Yields the events of a stream as they arrive. If the connection breaks, it throws with the exit code `unreachable`.
 */
export async function* eventsOf(stream: IncomingMessage): AsyncGenerator<EventSourceMessage> {
  const events: EventSourceMessage[] = [];
  const parser = createParser({ onEvent: (event) => events.push(event) });
  try {
    for await (const chunk of stream.setEncoding("utf8")) {
      parser.feed(chunk as string);
      yield* events.splice(0);
    }
  } catch (error) {
    throw new Failure(exitCodes.unreachable, `the event stream was interrupted: ${(error as Error).message}`, {
      hint: "try again",
    });
  }
}
