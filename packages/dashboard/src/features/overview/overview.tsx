// The overview, which is the dashboard's first page.
import type { LiveTotals } from "@corvo/gen/corvo/v1/live_pb.js";
import { type Queue, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { useDeferredValue } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo } from "../../api/shell.js";
import { Chart } from "../../components/chart.js";
import { ConditionList } from "../../components/condition-list.js";
import { PageHead } from "../../components/page-head.js";
import { Failed, Loading, LoadingLive } from "../../components/panel-state.js";
import { paceText } from "../../components/queue-texts.js";
import { RangeMenu, useRange } from "../../components/range.js";
import { Stat } from "../../components/stat.js";
import { usePolled } from "../../live/use-polled.js";
import { useStats } from "../../live/use-stats.js";
import { Link } from "../../router/link.js";
import { jobsWhere } from "../../words/addresses.js";
import { needsAttention, problemsText } from "../../words/cluster.js";
import { amount, count, duration, exact, money, rate } from "../../words/numbers.js";
import { addUp, eachStep, lastStepMs, perMinute, quantile, sumOf } from "../../words/series.js";
import { RecentErrors, RunningLongest, WorstQueues } from "./lists.js";

export default function OverviewPage() {
  const queues = usePolled("queues");
  const totals = usePolled("totals");
  const attention = usePolled("conditions");
  const ofServer = usePolled("serverConditions") ?? [];
  const held = Number(totals?.held ?? 0);
  const omitted = totals?.omittedConditions ?? 0;
  // The numbers are painted first.
  const showsLowerPanels = useDeferredValue(queues !== undefined && attention !== undefined, false);
  if (queues === undefined || attention === undefined)
    return (
      <>
        <PageHead title="Overview" />
        <LoadingLive needs={[StatsService.method.getStats, QueueService.method.listQueues]} />
      </>
    );
  const alerts = [...ofServer, ...attention].filter(needsAttention).sort((a, b) => b.severity - a.severity);
  return (
    <>
      <PageHead
        title="Overview"
        call={call(StatsService.method.getStats, {}, corvo("status"))}
        summary={
          <>
            <b>{problemsText(alerts.length + omitted)}</b>{" "}
            {held > 0 && `${count(held, "job is", "jobs are")} waiting for approval.`}
          </>
        }
      >
        <RangeMenu />
      </PageHead>
      <ConditionList conditions={alerts} />
      {omitted > 0 && (
        <p className="table-note">
          The list leaves out {count(omitted, "problem")} of the same kinds.{" "}
          <Link className="link" to="queues">
            View all queues
          </Link>
        </p>
      )}
      {totals && <Numbers totals={totals} queues={queues} />}
      {showsLowerPanels ? <LowerPanels queues={queues} /> : <Loading />}
    </>
  );
}

function LowerPanels({ queues }: { queues: readonly Queue[] }) {
  return (
    <>
      <Charts />
      <section className="band" aria-label="Queues and jobs">
        <WorstQueues queues={queues} />
        <div className="w2 flush">
          <RecentErrors />
          <RunningLongest />
        </div>
      </section>
    </>
  );
}

function Numbers({ totals, queues }: { totals: LiveTotals; queues: readonly Queue[] }) {
  const waiting = queues.filter((queue) => queue.pending > 0n).length;
  const knowsCost = useSession().mayCall("/corvo.v1.BudgetService/GetUsageSummary");
  return (
    <section className="band stats" aria-label="Current statistics">
      <Stat
        title="Enqueued"
        value={rate(totals.enqueuedPerSecond)}
        unit="/s"
        note={`${exact(totals.active)} ${totals.active === 1n ? "job running" : "jobs running"}`}
      />
      <Stat
        title="Completed"
        value={rate(totals.completedPerSecond)}
        unit="/s"
        note={paceText(totals.completedPerSecond, totals.enqueuedPerSecond, totals.pending)}
      />
      <Stat title="Failed attempts" value={rate(totals.failedPerSecond)} unit="/s" note="in all queues" />
      <Stat
        title="Pending"
        value={amount(totals.pending)}
        note={
          <>
            in {waiting} {waiting === 1 ? "queue" : "queues"},{" "}
            <Link className="whole" to={jobsWhere("state:pending")} aria-label="View pending jobs">
              view
            </Link>
          </>
        }
      />
      <Stat
        title="Wait time (p95)"
        value={totals.waitP95Ms > 0n ? boundText(totals.waitP95Ms, totals.waitP95IsLonger) : undefined}
        note={
          totals.waitMedianMs > 0n
            ? `median ${boundText(totals.waitMedianMs, totals.waitMedianIsLonger)}`
            : "no jobs started recently"
        }
      />
      <Stat
        title="Cost today (UTC)"
        value={knowsCost ? money(totals.spentUsd) : undefined}
        note="reported by workers"
      />
    </section>
  );
}

/** The server knows only a bound of a histogram's bucket, and the buckets for long waits are wide. */
const boundText = (ms: bigint, isLonger: boolean): string => `${isLonger ? ">" : "≤"} ${duration(Number(ms))}`;

function Charts() {
  const range = useRange();
  const { data, failure, isLoading, atMs: now } = useStats(range, "", 30_000);
  if (failure)
    return (
      <section className="band" aria-label={range.label}>
        <div className="w6 flush">
          <Failed error={failure} />
        </div>
      </section>
    );
  const points = data?.points ?? [];
  const perSecond = (of: "enqueued" | "completed") =>
    eachStep(points, now, range, (step) => sumOf(step, (point) => point[of]) / step.seconds);
  const wait = (share: number) =>
    eachStep(points, now, range, (step) =>
      quantile(addUp(step.points.map(({ wait }) => wait)), data?.boundsMs ?? [], share),
    );
  return (
    <section className="band" aria-label={range.label}>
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
      <Chart
        title="Wait time (estimated)"
        isLoading={isLoading}
        endMs={lastStepMs(now, range)}
        stepMs={range.stepMs}
        range={range}
        format={duration}
        lines={[
          { name: "median", tone: "pending", values: wait(0.5) },
          { name: "p95", tone: "active", area: true, values: wait(0.95) },
        ]}
      />
      <Chart
        title="Failed attempts per minute"
        isLoading={isLoading}
        endMs={lastStepMs(now, range)}
        stepMs={range.stepMs}
        range={range}
        format={rate}
        bars
        lines={[
          {
            name: "all queues",
            tone: "retrying",
            values: eachStep(points, now, range, (step) => perMinute(step, ({ failed }) => failed)),
          },
        ]}
      />
    </section>
  );
}
