import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Column, DataTable } from "../../components/table.js";
import { eventWords } from "../../words/events.js";
import { exact } from "../../words/numbers.js";
import { bothZones, precise } from "../../words/time.js";

const columns: Column<SubscribeEvent>[] = [
  {
    title: "Time",
    className: "muted",
    cell: ({ atNs }) => {
      const ms = Number(atNs / 1_000_000n);
      return <time title={bothZones(ms)}>{precise(ms)}</time>;
    },
  },
  { title: "Event", cell: (event) => eventWords(event).title },
  { title: "Detail", className: "muted", cell: (event) => eventWords(event).detail },
  { title: "Log index", number: true, className: "faint", cell: ({ index }) => exact(index) },
];

/** What happened to a job, the latest first. */
export function Events({ events }: { events: readonly SubscribeEvent[] }) {
  return (
    <DataTable
      label="Events"
      layout="t-events"
      columns={columns}
      rows={events.toReversed()}
      idOf={({ seq }) => String(seq)}
    />
  );
}
