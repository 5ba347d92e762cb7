// `corvo event list` and `corvo event tail` list and stream job events.

import type { ListEventsResponse, SubscribeEvent } from "@corvo/gen/corvo/rest-types.js";
import { type ApiResponse, responseOf } from "../core/client.js";
import { type CommandGroup, type CommandSpec, type Flags, flagValue, flagValues } from "../core/command.js";
import { eventsOf, openEvents } from "../core/event-stream.js";
import { exitCodes, Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { jobIds } from "../input/jobs.js";
import { integerFlag, noteUnknownEventType } from "../input/values.js";
import { printList } from "../output/listing.js";
import { limitOf, type PagedListing, printPages } from "../output/pages.js";
import type { Column } from "../output/table.js";
import { plural } from "../text/format.js";
import { elements, encodeObject, objectFields, parseResponse, RawJson, rawFields } from "../text/json.js";

const eventFilterFlags = [
  {
    flags: "--queue <name>",
    description: "include only events from this queue; can be repeated (default: all queues)",
    repeated: true,
  },
  { flags: "--job <id>", description: "include only events for this job; can be repeated", repeated: true },
  {
    flags: "--type <type>",
    description: "include only events of this type, for example failed; can be repeated",
    repeated: true,
  },
  {
    flags: "--after <seq>",
    description: "start after this sequence number; use 0 to start at the oldest available event",
  },
] as const;

const listEvents: CommandSpec = {
  name: "list",
  summary: "list recent events",
  list: true,
  examples: [
    "corvo event list --limit 20",
    "corvo event list --job job_18a3f7c2e41b9a000000000c41",
    "corvo event list --type failed --type dead --limit 3",
  ],
  flags: [
    ...eventFilterFlags,
    {
      flags: "--limit <n>",
      description:
        "maximum number of events to show; you get the most recent events unless you pass --after (default: 100 on a terminal, otherwise all)",
    },
  ],
  notes: [
    'The server keeps the most recent events in memory (65,536 by default), and most of them survive a restart. If you missed events that are no longer available, you see a line with the word "gap".',
  ],
  async run(session, _args, flags) {
    const filter = await readEventFilter(session, flags);
    const after = flagValue(flags, "after");
    if (after !== undefined) integerFlag("--after", after);
    const listing: PagedListing<SubscribeEvent> = {
      rowsField: "events",
      columns: columns(session),
      empty: "No events",
      pageMax: 1000,
      call: (limit, after_seq) => session.client.call("listEvents", { ...filter, limit, after_seq }),
      next: (response) =>
        Number(response.get("next_after_seq")) < Number(response.get("last_seq"))
          ? response.get("next_after_seq")
          : undefined,
      fromFlag: "--after",
    };
    const limit = limitOf(flags) ?? (session.io.stdoutIsTty ? 100 : undefined);
    if (after !== undefined || limit === undefined) return await printPages(session, flags, listing);
    printList(session, await newestEvents(listing, limit, Object.keys(filter).length > 0), listing);
  },
};

/** The newest events: those after a number, or, with a filter, the last matching ones. */
async function newestEvents(
  { call, next }: PagedListing<SubscribeEvent>,
  limit: number,
  filtered: boolean,
): Promise<ApiResponse> {
  const { first_seq, last_seq } = (await call(1, undefined)).body as ListEventsResponse;
  let events: string[] = [];
  for (let from: string | undefined = String(filtered ? 0 : Math.max(first_seq - 1, last_seq - limit)); ;) {
    const response = await call(1000, from);
    const all = objectFields(response.text) ?? new Map<string, string>();
    events = [...events, ...(elements(all.get("events") ?? "[]") ?? [])].slice(-limit);
    from = next(all);
    if (from !== undefined) continue;
    return responseOf(encodeObject({ ...rawFields(response.text), events: events.map((one) => new RawJson(one)) }));
  }
}

const tail: CommandSpec = {
  name: "tail",
  summary: "stream new events",
  examples: [
    "corvo event tail --limit 3",
    "corvo event tail --queue emails.send --type failed --limit 3",
    "corvo event tail --after 0 -o ndjson --limit 3",
  ],
  flags: [
    ...eventFilterFlags,
    { flags: "--limit <n>", description: "exit after this many events (default: no limit)" },
  ],
  notes: [
    "Only new events are shown unless you pass --after. If the connection drops, the command reconnects and continues where it left off.",
  ],
  run: (session, _args, flags) => follow(session, flags),
};

function columns(session: Session): Column<SubscribeEvent>[] {
  return [
    { title: "SEQ", value: (event) => event.seq },
    { title: "TIME", value: (event) => eventTime(session, event) },
    { title: "TYPE", value: (event) => event.type, paint: (shown, event) => paintType(session, event, shown) },
    { title: "JOB", value: (event) => event.job_id },
    { title: "QUEUE", value: (event) => event.queue },
    { title: "INDEX", value: (event) => event.index, wide: true },
    { title: "ACTOR", value: (event) => event.actor, wide: true },
    { title: "DETAILS", value: (event) => details(event), cut: true },
  ];
}

/** Follows the stream until Ctrl-C or `--limit`. Reconnects from the last received number. */
async function follow(session: Session, flags: Flags): Promise<number> {
  const filter = await readEventFilter(session, flags);
  const given = flagValue(flags, "after");
  let after = given === undefined ? undefined : integerFlag("--after", given);
  let left =
    flagValue(flags, "limit") === undefined
      ? Number.POSITIVE_INFINITY
      : integerFlag("--limit", flagValue(flags, "limit")!, 1, 1_000_000);
  const interrupted = session.io.interruption();
  let connected = false;
  for (let failures = 0; !interrupted.aborted;) {
    const position = after === undefined ? { from: "now" } : { last_event_id: after };
    try {
      const stream = await openEvents(session.client, { ...filter, ...position }, interrupted);
      if (failures > 0)
        session.note(`reconnected; continuing ${after === undefined ? "with new events" : `after event ${after}`}`);
      connected = true;
      for await (const { data } of eventsOf(stream)) {
        failures = 0;
        const event = parseResponse(data) as SubscribeEvent;
        after = event.seq;
        printEvent(session, event, data);
        if (--left <= 0) {
          stream.destroy();
          return exitCodes.ok;
        }
      }
    } catch (error) {
      if (interrupted.aborted) break;
      // The server would reject it again.
      if (!(error instanceof Failure) || error.exitCode !== exitCodes.unreachable) throw error;
      if (!connected) throw error;
    }
    if (interrupted.aborted) break;
    session.note("the connection was closed; reconnecting");
    await session.io.sleep(Math.min(5000, 200 * 2 ** failures++), interrupted);
  }
  return exitCodes.interrupted;
}

function printEvent(session: Session, event: SubscribeEvent, data: string): void {
  if (session.item(data)) return;
  if (session.output === "name") return session.line(event.job_id ?? String(event.seq));
  const c = session.colors;
  if (event.type === "gap") {
    const { missed } = event.data as { missed?: number };
    const what = missed === undefined ? "an unknown number of events missed" : `${plural(missed, "event")} missed`;
    return session.line(c.yellow(`— gap: ${what}, up to ${event.seq} —`));
  }
  const more = details(event);
  const words = [
    c.dim(eventTime(session, event)),
    paintType(session, event, event.type.padEnd(10)),
    event.job_id ?? "-",
    event.queue ?? "-",
  ];
  session.line(words.join("  ") + (more === "" ? "" : `  ${more}`));
}

function paintType(session: Session, event: SubscribeEvent, shown: string): string {
  const c = session.colors;
  if (event.type === "failed" || event.type === "dead" || event.type === "expired" || event.type === "parked")
    return c.red(shown);
  if (event.type === "completed") return c.green(shown);
  return event.type === "held" || event.type === "retrying" || event.type === "gap" ? c.yellow(shown) : shown;
}

function details(event: SubscribeEvent): string {
  const parts: string[] = [];
  if (event.attempt) parts.push(`try ${event.attempt}`);
  if (event.worker_id) parts.push(`worker ${event.worker_id}`);
  if (event.reason) parts.push(event.reason.replace(/\s+/g, " "));
  if (event.data !== undefined) parts.push(JSON.stringify(event.data));
  return parts.join("  ");
}

/** Formats an event's time as the time of day on a terminal, and as a full timestamp in a pipe. */
function eventTime(session: Session, event: SubscribeEvent): string {
  const time = new Date(Math.round(event.at_ns / 1e6)).toISOString();
  return session.io.stdoutIsTty ? time.slice(11, 23) : time;
}

async function readEventFilter(session: Session, flags: Flags): Promise<Record<string, string>> {
  const [queues, jobs, types] = ["queue", "job", "type"].map((name) => flagValues(flags, name));
  noteUnknownEventType(
    session,
    types.flatMap((type) => type.split(",")),
  );
  const lists = Object.entries({ queues, job_ids: jobs.length > 0 ? await jobIds(session, jobs) : [], types });
  return Object.fromEntries(
    lists.filter(([, values]) => values.length > 0).map(([name, all]) => [name, all.join(",")]),
  );
}

export const eventGroup: CommandGroup = {
  name: "event",
  summary: "see what happens to jobs and queues",
  subcommands: [listEvents, tail],
};
