// The page for one job.
import { type Job, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { Ago, StateMark } from "../../components/data.js";
import { ErrorBoundary } from "../../components/error-boundary.js";
import { JsonView } from "../../components/json-view.js";
import { Breadcrumbs, PageHead } from "../../components/page-head.js";
import { Empty, Failed, Loading } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { type Tab, Tabs } from "../../components/tabs.js";
import { Link } from "../../router/link.js";
import { at, navigate } from "../../router/location.js";
import type { PageProps } from "../../router/match.js";
import { jobsWhere } from "../../words/addresses.js";
import { attemptsOf, attemptsText } from "../../words/attempts.js";
import { payloadIs } from "../../words/conditions.js";
import { eventWords } from "../../words/events.js";
import { ifHidden } from "../../words/hidden.js";
import { bytes, exact } from "../../words/numbers.js";
import { stateName } from "../../words/states.js";
import { bothZones, msOf, precise } from "../../words/time.js";
import { rollbackText } from "../../words/workflows.js";
import { StepsPanel } from "../steps/steps-panel.js";
import { useJobActions } from "./actions.js";
import { Attempts } from "./attempts.js";
import { JobFacts } from "./facts.js";
import { Output } from "./output.js";
import { Relations } from "./relations.js";
import { Timeline } from "./timeline.js";
import { useJob, useRun } from "./use-job.js";
import { Why } from "./why.js";

export default function JobPage({ params: { id } }: PageProps) {
  const { job, found, explained, events, hasAllEvents, isDeleted } = useJob(id);
  const { steps, unreadSignals, iterations, error } = useRun(id, job);
  const { buttons, menu } = useJobActions(() => navigate("jobs"));
  return (
    <>
      <PageHead
        title={id}
        heading={<Breadcrumbs to="jobs" parent="Jobs" id={id} />}
        summary={job && <Summary job={job} />}
        call={call(JobService.method.getJob, { jobId: id }, corvo("inspect", id))}
        menu={job && menu(job)}
      >
        {job && buttons(job, steps)}
      </PageHead>
      {job ? (
        <>
          <section className="band beside" aria-label="Status and settings">
            {explained.data ? (
              <Why job={job} explained={explained.data} steps={steps} unreadSignals={unreadSignals} />
            ) : (
              <div className="w4">{explained.error ? <Failed error={explained.error} /> : <Loading />}</div>
            )}
            <ErrorBoundary data={job}>
              <JobFacts job={job} />
            </ErrorBoundary>
          </section>
          {steps.length > 0 || iterations?.length ? (
            <ErrorBoundary data={steps}>
              <StepsPanel job={job} steps={steps} iterations={iterations} events={hasAllEvents ? events : undefined} />
            </ErrorBoundary>
          ) : error && (job.stepCount > 0 || job.agent) ? (
            <Failed error={error} />
          ) : job.stepCount > 0 ? (
            <Loading />
          ) : (
            <Timeline events={events} startsMs={msOf(explained.data?.estimatedStartAt) ?? msOf(job.scheduledAt)} />
          )}
          <Output job={job} />
          <Details job={job} events={events} hasAllEvents={hasAllEvents} />
        </>
      ) : isDeleted ? (
        <Empty title="This job was deleted" />
      ) : found.error ? (
        <Failed error={found.error} retry={() => void found.refetch()} />
      ) : (
        <Loading />
      )}
    </>
  );
}

function Summary({ job }: { job: Job }) {
  const waits = job.state === JobState.PENDING || job.state === JobState.RETRYING || job.state === JobState.SCHEDULED;
  const attempt = job.awaited
    ? "suspended, using no worker"
    : waits
      ? `waiting for attempt ${attemptsText({ ...job, attempt: job.attempt + 1 })}`
      : `attempt ${attemptsText(job)}`;
  // Steps and iterations have attempts of their own.
  const diedEarly =
    job.state === JobState.DEAD && job.attempt > 0 && job.attempt < job.maxRetries && !job.stepCount && !job.agent;
  return (
    <>
      <StateMark state={stateName(job.state)} chip /> <Link to={at("queues", job.queue)}>{job.queue}</Link>{" "}
      <span className="faint">·</span> {rollbackText(job) || attempt}
      {diedEarly && ", discarded without further retries"} <span className="faint">·</span>{" "}
      <span>
        enqueued <Ago since={msOf(job.createdAt)} />
      </span>
    </>
  );
}

function Details({
  job,
  events,
  hasAllEvents,
}: {
  job: Job;
  events: readonly SubscribeEvent[];
  hasAllEvents: boolean;
}) {
  const attempts = attemptsOf(job, events);
  // An attempt that resumes after a suspension has several rows.
  const attemptCount = attempts.filter((_, i) => attempts[i - 1]?.outcome !== "suspended").length;
  const document = (title: string, text: string, empty: string, reason?: string): Tab => ({
    title,
    note: text === "" ? ifHidden(job, title.toLowerCase()) : bytes(new Blob([text]).size),
    content: () =>
      text === "" && !ifHidden(job, title.toLowerCase()) ? (
        <Empty title={empty}>{reason}</Empty>
      ) : (
        <JsonView
          text={text}
          isHidden={text === ""}
          name={`${job.id}-${title.toLowerCase()}`}
          onValue={
            title === "Payload"
              ? {
                  label: "Find jobs with this value",
                  act: (path, value) => navigate(jobsWhere(payloadIs(path, value))),
                }
              : undefined
          }
        />
      ),
  });
  return (
    <section className="band beside" aria-label="Details">
      <div className="w3 flush">
        <Tabs
          label="History"
          tabs={[
            { title: "Attempts", note: attemptCount, content: () => <Attempts job={job} attempts={attempts} /> },
            {
              title: "Events",
              note: hasAllEvents ? events.length : `${events.length}+`,
              content: () => <Events jobId={job.id} events={events} hasAll={hasAllEvents} />,
            },
            { title: "Related jobs", content: () => <Relations job={job} /> },
          ]}
        />
      </div>
      <div className="w3 flush">
        <Tabs
          label="Job data"
          tabs={[
            document("Payload", job.payloadJson, "No payload"),
            document("Result", job.resultJson, "No result", job.resultError),
            document("Checkpoint", job.checkpointJson, "No checkpoint"),
          ]}
        />
      </div>
    </section>
  );
}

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

/** Lists a job's events, newest first. */
function Events({ jobId, events, hasAll }: { jobId: string; events: readonly SubscribeEvent[]; hasAll: boolean }) {
  return (
    <>
      <DataTable
        label="Events"
        layout="t-events"
        columns={columns}
        rows={events.toReversed()}
        idOf={({ seq }) => String(seq)}
      />
      {!hasAll ? (
        <p className="table-note">
          These are the latest {events.length} events. For the others, run{" "}
          <code>corvo event list --job {jobId} --after 0</code>.
        </p>
      ) : (
        events[0]?.type !== "enqueued" && <p className="table-note">The server has no earlier events of this job.</p>
      )}
    </>
  );
}
