// The overview's lists of unhealthy queues, recent errors and long-running jobs.
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { useState } from "react";
import { useNow } from "../../api/server-status.js";
import { Age, Amount, Slots, StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { Empty, Failed } from "../../components/panel-state.js";
import { type QueueStatus, queueStatus } from "../../components/queue-texts.js";
import { type Column, DataTable, useStableOrder } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { at, withQuery } from "../../router/location.js";
import { jobsWhere } from "../../words/addresses.js";
import { exact } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { CauseText } from "../failures/cause-text.js";

const shown = 8;

interface Row {
  queue: Queue;
  status: QueueStatus;
}

/** The queues that need an operator first. */
export function WorstQueues({ queues }: { queues: readonly Queue[] }) {
  const now = useNow();
  const alerts = usePolled("conditions");
  const worst = queues.map((queue): Row => ({ queue, status: queueStatus(queue, now, alerts) })).sort(worseFirst);
  // Under the pointer, the order stays as it was.
  const [pointed, setPointed] = useState<string>();
  const order = JSON.stringify(worst.slice(0, shown).map(({ queue }) => queue.name));
  const rows = useStableOrder(worst, ({ queue }) => queue.name, pointed ?? order).slice(0, shown);
  if (queues.length === 0)
    return (
      <div className="w4 flush">
        <Empty title="No queues yet" command={`corvo enqueue hello '{"hi":1}'`}>
          Enqueue a job and its queue will appear here.
        </Empty>
      </div>
    );
  return (
    <div className="w4 flush" onPointerEnter={() => setPointed(order)} onPointerLeave={() => setPointed(undefined)}>
      <DataTable
        label="Queues, problems first"
        layout="t-worst"
        columns={columns}
        rows={rows}
        idOf={({ queue }) => queue.name}
      />
      {queues.length > shown && (
        <p className="pad muted">
          Showing {shown} of {exact(queues.length)} queues.{" "}
          <Link className="btn" to="queues">
            View all
          </Link>
        </p>
      )}
    </div>
  );
}

const columns: Column<Row>[] = [
  {
    title: "Queue",
    phone: 1,
    className: "name",
    cell: ({ queue }) => <Link to={at("queues", queue.name)}>{queue.name}</Link>,
  },
  {
    title: "Status",
    phone: 2,
    cell: ({ status: { text, icon, tone } }) =>
      icon ? <StateMark state={tone ?? "pending"} icon={icon} word={text} /> : <span className="faint">{text}</span>,
  },
  { title: "Pending", phone: 3, number: true, cell: ({ queue }) => <Amount value={queue.pending} /> },
  { title: "Oldest", phone: 4, number: true, cell: ({ queue }) => <Age since={msOf(queue.oldestPendingAt)} /> },
  {
    title: "Running",
    number: true,
    cell: ({ queue }) => <Slots used={Number(queue.active)} limit={queue.maxConcurrency} />,
  },
  { title: "Dead", number: true, cell: ({ queue }) => <Amount value={queue.dead} tone="dead" /> },
];

/** The heading of a list that has only its first rows. */
function ViewAll({ title, to }: { title: string; to: string }) {
  return (
    <>
      {title} ·{" "}
      <Link className="link" to={to} aria-label={`View all: ${title}`}>
        View all
      </Link>
    </>
  );
}

/** The most recent errors that left dead jobs. */
export function RecentErrors() {
  const errors = usePolled("errors");
  const all = (errors ?? [])
    .filter((group) => group.dead > 0n)
    .sort((a, b) => (msOf(b.lastAt) ?? 0) - (msOf(a.lastAt) ?? 0));
  const groups = all.slice(0, 4);
  if (errors !== undefined && groups.length === 0) return <p className="pad muted">No jobs have died recently.</p>;
  return (
    <DataTable
      label="Recent errors"
      layout="t-cause"
      idOf={({ id }) => id}
      rows={groups}
      columns={[
        {
          title: "Recent errors",
          head: all.length > groups.length ? <ViewAll title="Recent errors" to="failures?state=all" /> : undefined,
          phone: 1,
          cell: (group) => (
            <Link className="state s-dead" to={withQuery("failures", { group: group.id })}>
              <Icon name="dead" />
              <CauseText group={group} />
            </Link>
          ),
        },
        { title: "Jobs", number: true, phone: 3, cell: ({ dead }) => <Amount value={dead} /> },
        {
          title: "Last seen",
          number: true,
          phone: 4,
          className: "muted",
          cell: ({ lastAt }) => <Age since={msOf(lastAt)} />,
        },
      ]}
    />
  );
}

/** Lists the jobs that have been running longest. */
export function RunningLongest() {
  const request = { state: ["active"], sort: "started_at", order: "asc", limit: 3 };
  const { data, error } = useLive(SearchService.method.searchJobs, request, { everyMs: 15_000 });
  if (data === undefined && error) return <Failed error={error} />;
  if (data?.jobs.length === 0) return <p className="pad muted">No jobs are running.</p>;
  return (
    <DataTable
      label="Longest-running jobs"
      layout="t-death"
      idOf={({ id }) => id}
      rows={data?.jobs ?? []}
      columns={[
        {
          title: "Longest-running jobs",
          head: data?.hasMore ? <ViewAll title="Longest-running jobs" to={jobsWhere("state:active")} /> : undefined,
          phone: 1,
          cell: ({ id, queue, workerId }) => (
            <Link to={at("jobs", id)}>
              <b>{queue}</b> <span className="muted">on {workerId}</span>
            </Link>
          ),
        },
        { title: "Elapsed", number: true, phone: 3, cell: ({ startedAt }) => <Age since={msOf(startedAt)} /> },
      ]}
    />
  );
}

/** Sorts by severity, then by backlog and dead jobs. Busy queues come before idle ones. */
function worseFirst(a: Row, b: Row): number {
  const works = ({ queue }: Row): number => Number(queue.outPerSecond > 0);
  return (
    b.status.rank - a.status.rank ||
    Number(b.queue.pending - a.queue.pending) ||
    Number(b.queue.dead - a.queue.dead) ||
    works(b) - works(a)
  );
}
