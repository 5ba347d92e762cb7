// The list of a job's attempts.

import { type Job, type JobError, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { useMemo, useState } from "react";
import { useNow } from "../../api/server-status.js";
import { StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { LongText } from "../../components/long-text.js";
import { Empty } from "../../components/panel-state.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { withQuery } from "../../router/location.js";
import type { Attempt, Outcome } from "../../words/attempts.js";
import { count, duration } from "../../words/numbers.js";
import type { StateName } from "../../words/states.js";
import { clock } from "../../words/time.js";
import { withoutLibraryFrames } from "../../words/trace.js";
import { firstLine } from "../../words/why.js";
import { failureWords } from "../../words/workflows.js";
import { useGroup } from "../failures/use-groups.js";

/** Lists every attempt with its worker, duration and error, newest first. */
export function Attempts({ job, attempts }: { job: Job; attempts: readonly Attempt[] }) {
  if (attempts.length === 0)
    return (
      <Empty title={job.attempt === 0 ? "This job has not run yet" : "No details about earlier attempts are stored"} />
    );
  const rows = attempts.toReversed();
  return (
    <>
      {job.state === JobState.DEAD && <SameCause jobId={job.id} />}
      {rows.map((attempt, i) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: attempts are only ever appended
        <AttemptRow key={rows.length - i} attempt={attempt} laterError={rows[i - 1]?.error} />
      ))}
    </>
  );
}

/** Links to the error group if other jobs died with the same error. */
function SameCause({ jobId }: { jobId: string }) {
  const request = { jobIdPrefix: jobId, limit: 1 };
  const found = useLive(SearchService.method.searchJobs, request, { everyMs: false });
  const id = found.data?.jobs[0]?.errorGroup;
  const group = useGroup(id ?? "");
  if (!group || group.dead < 2n) return null;
  return (
    <p className="same-cause">
      <Icon name="info" small />
      {count(group.dead - 1n, "other job")} died with the same error.{" "}
      <Link className="link" to={withQuery("failures", { group: group.id })}>
        View error
      </Link>
    </p>
  );
}

const tones: Readonly<Record<Outcome, StateName>> = {
  running: "active",
  completed: "completed",
  failed: "dead",
  cancelled: "cancelled",
  held: "held",
  continued: "completed",
  released: "pending",
  suspended: "waiting",
  ended: "pending",
};

function AttemptRow({ attempt, laterError }: { attempt: Attempt; laterError?: JobError }) {
  const now = useNow();
  const { number, workerId, startedMs, outcome, error } = attempt;
  const endedMs = outcome === "running" ? now : attempt.endedMs;
  const atMs = attempt.endedMs ?? startedMs;
  const isSame =
    error !== undefined && laterError !== undefined && firstLine(laterError.error) === firstLine(error.error);
  return (
    <article className="attempt">
      <header>
        <StateMark
          state={tones[outcome]}
          word={(error && failureWords[error.kind]) ?? `Attempt ${number} ${outcome}`}
        />
        <span className="muted">
          {atMs !== undefined && `${attempt.endedMs === undefined ? "started " : ""}at ${clock(atMs, now)}`}
          {workerId && ` on ${workerId}`}
          {error?.workerVersion && `, version ${error.workerVersion}`}
          {isSame && ", same error"}
        </span>
        <span className="n">{startedMs !== undefined && endedMs !== undefined && duration(endedMs - startedMs)}</span>
      </header>
      {error && !isSame && (
        <>
          <p className="error">
            <LongText text={error.error} />
          </p>
          {error.backtrace !== "" && <Trace text={error.backtrace} />}
        </>
      )}
    </article>
  );
}

/** A stack trace with its library frames collapsed. */
function Trace({ text }: { text: string }) {
  const [all, setAll] = useState(false);
  const { text: own, hidden } = useMemo(() => withoutLibraryFrames(text), [text]);
  return (
    <pre className="trace">
      <LongText text={all ? text : own} />
      {hidden > 0 && !all && (
        <>
          {"\n"}
          <button type="button" onClick={() => setAll(true)}>
            Show {count(hidden, "library frame")}
          </button>
        </>
      )}
    </pre>
  );
}
