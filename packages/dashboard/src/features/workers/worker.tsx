// The page for one worker, with the jobs that it has started, finished and lost.
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { Age, StateMark } from "../../components/data.js";
import { Segments } from "../../components/form.js";
import { JobLink } from "../../components/job-link.js";
import { Breadcrumbs, PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { at, navigate, useQueryParameter, withQuery } from "../../router/location.js";
import type { PageProps } from "../../router/match.js";
import { jobsWhere } from "../../words/addresses.js";
import { inQuotes } from "../../words/conditions.js";
import { eventWords } from "../../words/events.js";
import { WorkerTable } from "./workers.js";

const { listEvents } = EventService.method;

/** The values are types of events. */
const outcomes = [
  { value: "", label: "All" },
  { value: "completed", label: "Completed" },
  { value: "failed", label: "Failed" },
  { value: "reclaimed", label: "Lost" },
];

export default function WorkerPage({ params: { id } }: PageProps) {
  const hosts = usePolled("workers")?.filter((worker) => worker.id === id);
  const [outcome] = useQueryParameter("outcome");
  const [before] = useQueryParameter("before");
  const beforeSeq = /^\d{1,18}$/.test(before) ? BigInt(before) : 0n;
  const request = { workerId: id, types: outcome ? [outcome] : [], newestFirst: true, beforeSeq };
  const history = useLive(listEvents, request, { everyMs: 5000 });
  const here = (query: Record<string, string>): string => withQuery(at("workers", id), query);
  return (
    <>
      <PageHead
        title={id}
        heading={<Breadcrumbs to="workers" parent="Workers" id={id} />}
        call={call(listEvents, request, corvo("worker", "show", id))}
        summary={hosts?.length === 0 ? "This worker is not connected." : undefined}
      >
        <Link className="btn" to={jobsWhere(`worker:${inQuotes(id)} state:active`)}>
          View running jobs
        </Link>
      </PageHead>
      {hosts !== undefined && hosts.length > 0 && <WorkerTable workers={hosts} />}
      <section className="band" aria-label="Recent jobs">
        <div className="w6 flush">
          <div className="cap bar-head">
            <h2>Recent jobs</h2>
            <Segments
              label="Outcome"
              value={outcome}
              choices={outcomes}
              onChoose={(chosen) => navigate(here({ outcome: chosen }))}
            />
          </div>
          <Loaded query={history}>
            {({ events, nextBeforeSeq, firstSeq }) => (
              <>
                {events.length === 0 ? (
                  <Empty title="No such jobs among these events" />
                ) : (
                  <DataTable
                    label="Events of this worker, latest first"
                    layout="t-attempts"
                    columns={columns}
                    rows={events}
                    idOf={({ seq }) => String(seq)}
                  />
                )}
                {nextBeforeSeq > 0n ? (
                  <p className="list-end">
                    <Link to={here({ outcome, before: String(nextBeforeSeq) })}>Show older events</Link>
                  </p>
                ) : (
                  firstSeq > 1n && <p className="list-end">The server no longer has older events.</p>
                )}
              </>
            )}
          </Loaded>
        </div>
      </section>
    </>
  );
}

const columns: Column<SubscribeEvent>[] = [
  { title: "Age", phone: 4, className: "muted", cell: ({ atNs }) => <Age since={Number(atNs / 1_000_000n)} /> },
  {
    title: "Event",
    phone: 3,
    cell: (event) => {
      const { title, tone } = eventWords(event);
      return <StateMark state={tone} word={title} />;
    },
  },
  { title: "Job", phone: 1, cell: ({ jobId }) => <JobLink id={jobId} /> },
  { title: "Queue", phone: 2, cell: ({ queue }) => <Link to={at("queues", queue)}>{queue}</Link> },
  { title: "Reason", className: "muted", cell: ({ reason }) => <span title={reason}>{reason}</span> },
];
