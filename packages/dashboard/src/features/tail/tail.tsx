// The page that shows events as they happen.
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { isForbidden } from "../../api/errors.js";
import { corvo } from "../../api/shell.js";
import { Button } from "../../components/button.js";
import { JobId, StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Failed } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { Link } from "../../router/link.js";
import { at, useQueryParameter } from "../../router/location.js";
import { eventWords } from "../../words/events.js";
import { count, exact } from "../../words/numbers.js";
import { bothZones, precise } from "../../words/time.js";
import { useTail } from "./use-tail.js";

export default function TailPage() {
  const [paused, setPaused] = useState(false);
  // No row moves under the pointer.
  const [isPointed, setIsPointed] = useState(false);
  const { events, leftOut, waiting, hasStarted, error, clear } = useTail(paused || isPointed);
  const nothingYet = hasStarted ? "Waiting for events" : "Connecting";
  const [filter, setFilter] = useQueryParameter("q");
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  const shown = events.filter((event) => words.every((word) => textOf(event).includes(word)));
  const waits = `${count(waiting, "new event", "new events")}.`;
  return (
    <>
      <PageHead
        title="Live tail"
        call={call(EventService.method.listEvents, {}, corvo("event", "tail"))}
        summary={
          <>
            <b>
              {paused
                ? `Paused: ${waits}`
                : isPointed
                  ? `Paused while you hover over the list: ${waits}`
                  : "Showing events in real time."}
            </b>{" "}
            {leftOut > 0
              ? `${count(leftOut, "event")} skipped because too many arrived at once.`
              : "No events were skipped."}
          </>
        }
      >
        <label className="field">
          <Icon name="filter" />
          <input
            type="search"
            data-query
            aria-label="Filter"
            placeholder="Queue, type, job or text"
            value={filter}
            onChange={(event) => setFilter(event.target.value, true)}
          />
        </label>
        <Button icon={paused ? "resume" : "pause"} data-key="l" onClick={() => setPaused(!paused)}>
          {paused ? "Resume" : "Pause"}
        </Button>
        <Button icon="trash" label="Clear" onClick={clear} />
      </PageHead>
      <div
        className="tail"
        onPointerMove={({ pointerType }) => setIsPointed(pointerType === "mouse" && shown.length > 0)}
        onPointerLeave={() => setIsPointed(false)}
      >
        {isForbidden(error) ? (
          <Failed error={error} />
        ) : shown.length === 0 ? (
          <Empty title={events.length === 0 ? nothingYet : "No matching events"}>
            {events.length === 0
              ? "An event appears here whenever a job is enqueued, starts, finishes or changes."
              : `Clear the filter to see ${count(events.length, "event")}.`}
          </Empty>
        ) : (
          <DataTable
            label="Events, latest first"
            layout="t-tail"
            columns={columns}
            rows={shown}
            // While events flow, all rows are new several times a second.
            spare={paused || isPointed ? undefined : 0}
            idOf={({ seq }) => String(seq)}
          />
        )}
      </div>
    </>
  );
}

const texts = new WeakMap<SubscribeEvent, string>();

/** Returns the text of an event that the filter searches. */
function textOf(event: SubscribeEvent): string {
  const { type, queue, jobId, workerId, reason } = event;
  if (!texts.has(event)) texts.set(event, `${type} ${queue} ${jobId} ${workerId} ${reason}`.toLowerCase());
  return texts.get(event)!;
}

const columns: Column<SubscribeEvent>[] = [
  {
    title: "Time",
    phone: 4,
    className: "muted",
    cell: ({ atNs }) => {
      const ms = Number(atNs / 1_000_000n);
      return <time title={bothZones(ms)}>{precise(ms)}</time>;
    },
  },
  {
    title: "Event",
    phone: 3,
    cell: (event) => {
      const { title, tone } = eventWords(event);
      return <StateMark state={tone} word={title} />;
    },
  },
  {
    title: "Job",
    phone: 1,
    cell: ({ jobId }) =>
      jobId && (
        <Link to={at("jobs", jobId)}>
          <JobId id={jobId} />
        </Link>
      ),
  },
  { title: "Queue", phone: 2, cell: ({ queue }) => queue && <Link to={at("queues", queue)}>{queue}</Link> },
  { title: "Detail", className: "muted", cell: (event) => eventWords(event).detail },
  { title: "Log index", number: true, low: true, className: "faint", cell: ({ index }) => exact(index) },
];
