// The page for one queue.
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import type { Worker } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { type Queue, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type GetStatsResponse, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { ActionButton } from "../../components/button.js";
import { Chart } from "../../components/chart.js";
import { Age, Slots, StateMark } from "../../components/data.js";
import { HeatChart } from "../../components/heat-chart.js";
import { PageHead } from "../../components/page-head.js";
import { Pager } from "../../components/pager.js";
import { Empty, Failed, Loaded, LoadingLive } from "../../components/panel-state.js";
import { queueStatus, queuesOf, workerKey } from "../../components/queue-texts.js";
import { RangeMenu, useRange } from "../../components/range.js";
import { Stat } from "../../components/stat.js";
import { type Column, DataTable } from "../../components/table.js";
import { type Tab, Tabs } from "../../components/tabs.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";
import { type Stats, useStats } from "../../live/use-stats.js";
import { Link } from "../../router/link.js";
import { at, navigate, useQueryParameter, withQuery } from "../../router/location.js";
import type { PageProps } from "../../router/match.js";
import { jobsWhere, queueSettings } from "../../words/addresses.js";
import { inQuotes } from "../../words/conditions.js";
import { amount, count, duration, exact, rate } from "../../words/numbers.js";
import { addUp, eachStep, lastStepMs, quantileText, type Range, sumOf } from "../../words/series.js";
import { msOf } from "../../words/time.js";
import { auditColumns } from "../audit/columns.js";
import { EnqueueDialog } from "../enqueue/enqueue-dialog.js";
import { queueJobColumns } from "../jobs/columns.js";
import { NewJobsButton } from "../jobs/list.js";
import { useJobs } from "../jobs/use-jobs.js";
import { useQueueActions } from "./actions.js";
import * as calls from "./calls.js";
import { AppliedLimits, BusiestGroups, Demand } from "./flow-control.js";
import { Limits } from "./limits.js";
import { Storage } from "./storage.js";

export default function QueuePage({ params: { name } }: PageProps) {
  const queues = usePolled("queues");
  const workers = usePolled("workers");
  const [adds, setAdds] = useState(false);
  const showsSettings = useQueryParameter("tab")[0] === "settings";
  const now = useNow();
  const { menu, pause, resumeItem, dialog } = useQueueActions(() => navigate("queues"));
  const queue = queues?.find((each) => each.name === name);
  const own = workers?.filter((worker) => queuesOf(worker).includes(name));
  const heading = (
    <div className="crumbs">
      <Link className="back" to="queues">
        Queues
      </Link>
      <h1>{name}</h1>
    </div>
  );
  return (
    <>
      <PageHead
        title={name}
        heading={heading}
        summary={queue && <Summary queue={queue} now={now} />}
        call={call(StatsService.method.getStats, { queue: name }, corvo("list", ...flag("queue", name)))}
        menu={queue && menu(queue).slice(1)}
      >
        {queue && (
          <>
            {!showsSettings && <RangeMenu />}
            {queue.paused ? (
              <ActionButton call={resumeItem(queue).call} kind="main" icon="resume" onClick={resumeItem(queue).act}>
                {resumeItem(queue).label}
              </ActionButton>
            ) : (
              <ActionButton call={calls.pause(name)} icon="pause" onClick={() => pause(name)}>
                Pause
              </ActionButton>
            )}
            <ActionButton method={WorkerService.method.enqueue} icon="plus" onClick={() => setAdds(true)}>
              Add job
            </ActionButton>
          </>
        )}
      </PageHead>
      {queue ? (
        <>
          <nav className="tabs" aria-label="Queue">
            <Link to={at("queues", name)} aria-current={showsSettings ? undefined : "page"}>
              Activity
            </Link>
            <Link to={queueSettings(name)} aria-current={showsSettings ? "page" : undefined}>
              Settings
            </Link>
          </nav>
          {showsSettings ? <Settings queue={queue} /> : <Activity queue={queue} workers={own} />}
        </>
      ) : queues ? (
        <Empty title="Queue not found">A queue is created when its first job is enqueued.</Empty>
      ) : (
        <LoadingLive needs={[QueueService.method.listQueues]} />
      )}
      {dialog}
      {adds && <EnqueueDialog queue={name} onClose={() => setAdds(false)} />}
    </>
  );
}

function Summary({ queue, now }: { queue: Queue; now: number }) {
  const { text } = queueStatus(queue, now, usePolled("conditions"));
  const first = text.charAt(0).toUpperCase() + text.slice(1);
  return (
    <>
      <b>{first}.</b>{" "}
      {queue.pending === 0n ? "No jobs are pending." : `${count(queue.pending, "job is", "jobs are")} pending.`}{" "}
      {queue.waiting > 0n && (
        <Link className="link" to={withQuery("workflows", { queue: queue.name })}>
          {count(queue.waiting, "job is", "jobs are")} waiting at a step.
        </Link>
      )}
    </>
  );
}

function Settings({ queue }: { queue: Queue }) {
  return (
    <>
      <section className="band" aria-label="Queue limits">
        <div className="w2 limits">
          <div className="cap">
            <h2>Limits</h2>
            <span className="t-12 muted">0 means no limit</span>
          </div>
          <Limits queue={queue} />
        </div>
        <p className="w4 muted">
          These limits apply to the whole queue. Limits for each customer, and limits that several queues share, are
          under{" "}
          <Link className="link" to="limits">
            Limits
          </Link>
          .
        </p>
      </section>
      <Storage queue={queue} />
    </>
  );
}

function Activity({ queue, workers }: { queue: Queue; workers: readonly Worker[] | undefined }) {
  const range = useRange();
  const session = useSession();
  const stats = useStats(range, queue.name, 5000);
  const slots = workers?.reduce((sum, worker) => (worker.offline ? sum : sum + worker.slots), 0) ?? 0;
  return (
    <>
      <Numbers queue={queue} stats={stats.isLoading ? undefined : stats.data} slots={slots} />
      <section className="band" aria-label="Jobs and limits">
        <div className="w4 flush">
          <Tabs
            label="Jobs"
            tabs={[
              { title: "Running and pending", note: amount(queue.active + queue.pending), states: "active,pending" },
              { title: "Retrying", note: amount(queue.retrying), states: "retrying" },
              { title: "Scheduled", note: amount(queue.scheduled), states: "scheduled" },
              { title: "Waiting", note: amount(queue.waiting), states: "waiting" },
              { title: "Held", note: amount(queue.held), states: "held" },
              { title: "Rolling back", note: amount(queue.rollingBack), states: "rolling_back" },
              { title: "Parked", note: amount(queue.parked), states: "parked" },
              { title: "Dead", note: amount(queue.dead), states: "dead" },
              { title: "Completed", note: amount(queue.completed), states: "completed" },
              { title: "Cancelled", note: amount(queue.cancelled), states: "cancelled" },
            ]
              .map(
                ({ states, ...tab }): Tab => ({
                  ...tab,
                  content: () => <JobsIn key={states} queue={queue.name} states={states} />,
                }),
              )
              .concat(
                session.may(AuthService.method.listAuditLogs)
                  ? [{ title: "Audit log", content: () => <Changes queue={queue.name} /> }]
                  : [],
              )}
          />
        </div>
        <AppliedLimits queue={queue} />
      </section>
      <BusiestGroups queue={queue.name} />
      <section className="band" aria-label={range.label}>
        {stats.failure ? (
          <div className="w4 flush">
            <Failed error={stats.failure} />
          </div>
        ) : (
          <Charts stats={stats} range={range} />
        )}
        <div className="w2 flush">
          <Demand queue={queue.name} />
          {workers && <Workers workers={workers} />}
        </div>
      </section>
      <WorkflowChart queue={queue} stats={stats} range={range} />
    </>
  );
}

interface NumbersProps {
  queue: Queue;
  stats?: GetStatsResponse;
  slots: number;
}

function Numbers({ queue, stats, slots }: NumbersProps) {
  const oldest = msOf(queue.oldestPendingAt);
  return (
    <section className="band stats" aria-label="Current statistics">
      <Stat
        title="Pending"
        value={exact(queue.pending)}
        note={
          oldest === undefined ? (
            "no jobs ready to run"
          ) : (
            <>
              oldest <Age since={oldest} />
            </>
          )
        }
      />
      <Stat
        title="Running"
        value={exact(queue.active)}
        unit={queue.maxConcurrency > 0 ? `of ${exact(queue.maxConcurrency)}` : undefined}
        note={`${count(queue.workers, "worker")}${slots > 0 ? ` with ${count(slots, "slot")}` : ""}`}
      />
      <Stat title="Enqueued" value={rate(queue.inPerSecond)} unit="/s" note="new jobs" />
      <Stat title="Started" value={rate(queue.outPerSecond)} unit="/s" note="including retries" />
      <RunTime stats={stats} />
      <Stat
        title="Dead"
        value={exact(queue.dead)}
        note={
          queue.dead > 0n ? (
            <Link to={jobsWhere(`state:dead queue:${inQuotes(queue.name)}`)}>View dead jobs</Link>
          ) : (
            "none"
          )
        }
      />
    </section>
  );
}

/** Without completed jobs or without the search index, only the buckets of the histogram are known. */
function RunTime({ stats }: { stats?: GetStatsResponse }) {
  const title = "Run time (median)";
  if (stats?.runTimes?.jobs) {
    const { jobs, medianMs, p95Ms } = stats.runTimes;
    const note = `p95 ${duration(Number(p95Ms))}, last ${count(jobs, "job")}`;
    return <Stat title={title} value={duration(Number(medianMs))} note={note} />;
  }
  const runs = addUp(stats?.points.map(({ run }) => run) ?? []);
  const [median, p95] = [0.5, 0.95].map((share) => quantileText(runs, stats?.boundsMs ?? [], share));
  return <Stat title={title} value={median} note={p95 && `p95 ${p95}`} />;
}

function Charts({ stats: { data: stats, atMs: now, isLoading }, range }: { stats: Stats; range: Range }) {
  const points = stats?.points ?? [];
  const perSecond = (of: "enqueued" | "completed") =>
    eachStep(points, now, range, (step) => sumOf(step, (point) => point[of]) / step.seconds);
  const runs = eachStep(points, now, range, (step) => addUp(step.points.map(({ run }) => run)));
  const bounds = stats?.boundsMs ?? [];
  const median = quantileText(addUp(runs), bounds, 0.5);
  return (
    <>
      <Chart
        title="Jobs per second"
        isLoading={isLoading}
        endMs={lastStepMs(now, range)}
        stepMs={range.stepMs}
        range={range}
        format={rate}
        lines={[
          { name: "enqueued", tone: "pending", dashed: true, values: perSecond("enqueued") },
          { name: "completed", tone: "completed", values: perSecond("completed") },
        ]}
      />
      <HeatChart
        title="Run time"
        isLoading={isLoading}
        histograms={runs}
        boundsMs={bounds}
        summary={median === undefined ? "no jobs have finished" : `the median is ${median}`}
        endMs={lastStepMs(now, range)}
        stepMs={range.stepMs}
        range={range}
      />
    </>
  );
}

/** Shows how many workflows were in each of their three states. A queue without workflows has no such chart. */
function WorkflowChart({
  queue,
  stats: { data, atMs: now, isLoading },
  range,
}: {
  queue: Queue;
  stats: Stats;
  range: Range;
}) {
  const points = data?.points ?? [];
  if ([...points, queue].every(({ waiting, rollingBack, parked }) => waiting + rollingBack + parked === 0n))
    return null;
  const jobs = (of: "waiting" | "rollingBack" | "parked") => {
    // An interval ends with the count with which the next one starts. The server leaves out quiet intervals.
    const starts = eachStep(points, now, range, ({ points: [first] }) => first && Number(first[of]));
    const values = [...starts.slice(1), range.toMs === undefined ? Number(queue[of]) : undefined];
    for (let i = values.length - 2; i >= 0; i--) values[i] ??= values[i + 1];
    return values;
  };
  return (
    <section className="band" aria-label="Workflows">
      <Chart
        title="Workflows"
        isLoading={isLoading}
        wide
        endMs={lastStepMs(now, range)}
        stepMs={range.stepMs}
        range={range}
        format={amount}
        lines={[
          { name: "waiting", tone: "waiting", dashed: true, values: jobs("waiting") },
          { name: "rolling back", tone: "rolling_back", values: jobs("rollingBack") },
          { name: "parked", tone: "parked", area: true, values: jobs("parked") },
        ]}
      />
    </section>
  );
}

function JobsIn({ queue, states }: { queue: string; states: string }) {
  const query = `queue:${inQuotes(queue)} state:${states}`;
  const found = useJobs({ queue, state: states.split(",") }, query);
  const { list, jobs } = found;
  return (
    <div className="job-list">
      <NewJobsButton found={found} />
      <Loaded query={{ ...list, data: jobs }}>
        {(rows) =>
          rows.length === 0 ? (
            <Empty title={states === "active,pending" ? "No running or pending jobs" : "No jobs in this state"} />
          ) : (
            <>
              <DataTable
                label="Jobs"
                layout="t-qjobs"
                columns={queueJobColumns}
                rows={rows.slice(0, 20)}
                onDrawn={found.onDrawn}
                idOf={({ job }) => job.id}
                rowClass={({ gone }) => (gone ? "gone" : "")}
              />
              {rows.length > 20 && (
                <p className="list-end">
                  <Link to={jobsWhere(query)}>Show all</Link>
                </p>
              )}
            </>
          )
        }
      </Loaded>
    </div>
  );
}

const changesShown = 20;

/** Shows who changed the queue, and how. */
function Changes({ queue }: { queue: string }) {
  const [offset, setOffset] = useState(0);
  const request = { subject: queue, offset, limit: changesShown };
  const logs = useLive(AuthService.method.listAuditLogs, request, { everyMs: 10_000 });
  return (
    <Loaded query={logs}>
      {({ auditLogs, total }) =>
        auditLogs.length === 0 && offset === 0 ? (
          <Empty title="No audit log entries" />
        ) : (
          <>
            <DataTable
              label="Audit log, newest first"
              layout="t-qaudit"
              columns={auditColumns.filter(({ title }) => title !== "Namespace")}
              rows={auditLogs}
              idOf={({ id }) => String(id)}
            />
            <Pager
              offset={offset}
              rows={auditLogs.length}
              total={Number(total)}
              pageSize={changesShown}
              onTurn={setOffset}
            />
          </>
        )
      }
    </Loaded>
  );
}

const workerColumns: Column<Worker>[] = [
  {
    title: "Worker",
    phone: 1,
    cell: ({ id }) => (
      <Link to={at("workers", id)} title={id}>
        <b>{id}</b>
      </Link>
    ),
  },
  { title: "Version", phone: 2, className: "muted", cell: ({ version }) => version || "–" },
  {
    title: "Running",
    number: true,
    phone: 3,
    cell: ({ offline, active, slots }) =>
      offline ? (
        <StateMark state="dead" icon="offline" word="offline" />
      ) : (
        <Slots used={Number(active)} limit={slots} unlimited="" />
      ),
  },
];

function Workers({ workers }: { workers: readonly Worker[] }) {
  if (workers.length === 0) return <Empty title="No workers">No worker is fetching jobs from this queue.</Empty>;
  return <DataTable label="Workers" layout="t-qworkers" columns={workerColumns} rows={workers} idOf={workerKey} />;
}
