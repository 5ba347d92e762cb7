// Lets the user try one job before a bulk retry.
import { JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { useState } from "react";
import { retry } from "../../api/job-calls.js";
import { useAct } from "../../components/act.js";
import { Button } from "../../components/button.js";
import { StateMark } from "../../components/data.js";
import { JobLink } from "../../components/job-link.js";
import { useLive } from "../../live/use-live.js";
import { stateName } from "../../words/states.js";
import { firstLine } from "../../words/why.js";

interface CanaryProps {
  jobId: string;
  /** The states in which the preview has found its jobs. */
  states: readonly string[];
  onTried(): void;
}

/** Retries a single job and shows its outcome, so that the user can check a fix before retrying the rest. */
export function Canary({ jobId, states, onTried }: CanaryProps) {
  const act = useAct();
  const [tried, setTried] = useState(false);
  const { data } = useLive(JobService.method.getJob, { jobId }, { everyMs: tried ? 1000 : false });
  const job = data?.job;
  const isAsCounted = job !== undefined && job.state !== JobState.ACTIVE && states.includes(stateName(job.state));
  const blocked = isAsCounted ? undefined : "The job is running, or has changed since it was counted";
  const start = async (): Promise<void> => {
    if (job && (await act(retry(job), { done: "Retrying one job as a test" }))) {
      setTried(true);
      onTried();
    }
  };
  if (!tried)
    return (
      <p className="canary">
        <Button onClick={() => void start()} blocked={job ? blocked : "Loading the job"}>
          Retry one job first
        </Button>
        <JobLink id={jobId} />
      </p>
    );
  const state = job?.state ?? JobState.PENDING;
  const last = job?.errors.at(-1);
  const failed = [JobState.DEAD, JobState.RETRYING, JobState.PARKED].includes(state);
  return (
    <p className="canary" role="status">
      <StateMark state={stateName(state)} /> <JobLink id={jobId} />
      <span className="muted">
        {failed && last
          ? firstLine(last.error)
          : state === JobState.COMPLETED
            ? `${job?.workerId ? `on ${job.workerId}. ` : ""}You can now retry the rest.`
            : "Waiting for the job to finish."}
      </span>
    </p>
  );
}
