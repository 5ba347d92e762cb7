// The bar that shows how far an unfinished job has come.
import { type Job, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { Bar } from "../../components/data.js";
import { ifHidden } from "../../words/hidden.js";
import { progressOf } from "../../words/progress.js";
import { stateName } from "../../words/states.js";
import { shown } from "../../words/untrusted.js";

export function JobProgress({ job }: { job: Job }) {
  const hidden = ifHidden(job, "progress");
  if ((job.progressJson === "" && !hidden) || job.state === JobState.COMPLETED) return null;
  const { percent, text } = hidden ? { percent: undefined, text: hidden } : progressOf(job.progressJson);
  return (
    <div className="job-progress">
      <p>
        <span className="muted">{job.state === JobState.ACTIVE ? "Progress" : "Last reported progress"}</span>{" "}
        <span className={percent === undefined ? "mono" : undefined}>{shown(text, 300)}</span>
      </p>
      {percent !== undefined && (
        <div role="progressbar" aria-label="Progress" aria-valuenow={Math.floor(percent)}>
          <Bar share={percent / 100} tone={stateName(job.state)} />
        </div>
      )}
    </div>
  );
}
