import { type Job, type JobError, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { type ReactNode, useState } from "react";
import { StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { LongText } from "../../components/long-text.js";
import { Empty } from "../../components/panel-state.js";
import { useWatched } from "../../live/client.js";
import { useNow } from "../../live/pulse.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { withQuery } from "../../router/location.js";
import { count, duration } from "../../words/numbers.js";
import { clock, msOf } from "../../words/time.js";
import { firstLine } from "../../words/why.js";

/** Failed attempts, the latest first, with what they said. */
export function Attempts({ job }: { job: Job }) {
  const now = useNow();
  if (job.errors.length === 0) return <Empty title={job.attempt === 0 ? "No attempt yet" : "No attempt has failed"} />;
  const errors = [...job.errors].reverse();
  return (
    <>
      {job.state === JobState.DEAD && <SameCause jobId={job.id} />}
      {errors.map((error, i) => attempt(error, errors[i - 1], now))}
    </>
  );
}

/** How many others have died of the same cause. */
function SameCause({ jobId }: { jobId: string }) {
  const request = { jobIdPrefix: jobId, limit: 1 };
  const found = useLive(SearchService.method.searchJobs, request, { everyMs: false });
  const id = found.data?.jobs[0]?.errorGroup;
  const group = useWatched("errors")?.find((each) => each.id === id);
  if (group === undefined || group.dead < 2n) return null;
  return (
    <p className="same-cause">
      <Icon name="info" small />
      {count(group.dead - 1n, "other job")} died of this.{" "}
      <Link className="link" to={withQuery("failures", { group: group.id })}>
        Open cause
      </Link>
    </p>
  );
}

function attempt(error: JobError, later: JobError | undefined, now: number): ReactNode {
  const at = msOf(error.createdAt);
  const started = msOf(error.startedAt);
  const ran = started === undefined || at === undefined ? undefined : at - started;
  const isSame = later !== undefined && firstLine(later.error) === firstLine(error.error);
  return (
    <article key={String(error.id)} className="attempt">
      <header>
        <StateMark state="dead" word={`Try ${error.attempt}`} />
        <span className="muted">
          {at !== undefined && clock(at, now)}
          {error.workerId && ` on ${error.workerId}`}
          {error.workerVersion && `, version ${error.workerVersion}`}
          {isSame && ", same error"}
        </span>
        <span className="n">{ran !== undefined && ran >= 0 && duration(ran)}</span>
      </header>
      {!isSame && (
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

const isLibrary = (frame: string): boolean => /node_modules|node:internal|site-packages|\/pkg\/mod\//.test(frame);

/** A stack. Frames of libraries are folded. */
function Trace({ text }: { text: string }) {
  const [all, setAll] = useState(false);
  const frames = text.split("\n");
  const own = frames.filter((frame) => !isLibrary(frame));
  const hidden = own.length > 0 ? frames.length - own.length : 0;
  return (
    <pre className="trace">
      <LongText text={(all || hidden === 0 ? frames : own).join("\n")} />
      {hidden > 0 && !all && (
        <>
          {"\n"}
          <button type="button" onClick={() => setAll(true)}>
            {hidden} {hidden === 1 ? "frame" : "frames"} of libraries
          </button>
        </>
      )}
    </pre>
  );
}
