// The dialog that shows which steps a retry will run again and which it keeps. The server computes both lists.
import { useQuery } from "@connectrpc/connect-query";
import { type Job, JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { type PreviewedStep, StepKind, StepService, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { useState } from "react";
import { type RetryChoice, retry } from "../../api/job-calls.js";
import { useSession } from "../../api/session.js";
import { useActOnce } from "../../components/act.js";
import { StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { Failed } from "../../components/panel-state.js";
import { at } from "../../router/location.js";
import { retriedText } from "../../words/holds.js";
import { exact } from "../../words/numbers.js";
import { isFinished } from "../../words/states.js";

export const canRetryAsNew = ({ state, stepCount, retriedAs }: Job): boolean =>
  isFinished(state) && stepCount > 0 && retriedAs === "";

/** Returns the permission that the user lacks to repeat a workflow's work, or to override its rollback. */
export function useOverrideNeeds(): string | undefined {
  const session = useSession();
  const { approveJob } = JobService.method;
  return session.may(approveJob) ? undefined : session.needs(approveJob);
}

interface RetryDialogProps {
  /** The retry applies only to the job as it was when the dialog was opened. */
  job: Job;
  /** Where the job starts. By default it continues after its completed steps. */
  from?: RetryChoice;
  onClose(): void;
}

export function RetryDialog({ job, from = {}, onClose }: RetryDialogProps) {
  const act = useActOnce();
  const [seen] = useState(job);
  const { data, error } = useQuery(
    StepService.method.previewRetry,
    { jobId: job.id, ...from },
    { gcTime: 0, retry: false, meta: { keepsRows: true } },
  );
  const call = retry(seen, from);
  return (
    <Dialog
      title={
        from.fromStep
          ? `Retry as a new job from “${from.fromStep}”`
          : from.asNew
            ? "Retry as a new job"
            : "Retry this job"
      }
      action={from.asNew ? "Start new job" : "Retry job"}
      guarded
      blocked={data ? undefined : "Available when the steps have been loaded"}
      call={call}
      onAct={() =>
        act(call, {
          done: retriedText(from.asNew ? "New job enqueued" : "Job retried"),
          link: ({ newJobId }) => (newJobId ? { to: at("jobs", newJobId), text: "View job" } : undefined),
        })
      }
      onClose={onClose}
    >
      {error && <Failed error={error} />}
      {data?.repeatedSteps.length === 0 && <p>No recorded step will run again.</p>}
      <StepList
        title="Run again"
        hint={from.asNew ? "These steps get new keys, so they act again, even if they were not undone." : undefined}
        steps={data?.repeatedSteps ?? []}
      />
      <StepList title="Kept" hint="These steps return their recorded result or error." steps={data?.keptSteps ?? []} />
    </Dialog>
  );
}

const listedMax = 20;
const marks: Partial<Record<StepState, "dead" | "cancelled">> = {
  [StepState.FAILED]: "dead",
  [StepState.CANCELLED]: "cancelled",
};

function StepList({ title, hint, steps }: { title: string; hint?: string; steps: readonly PreviewedStep[] }) {
  const listed = steps.filter(({ kind }) => kind !== StepKind.GROUP);
  if (listed.length === 0) return null;
  return (
    <>
      <p>
        <b>{title}.</b> {hint && <span className="muted">{hint}</span>}
      </p>
      <ul className="repeated-steps" aria-label={title}>
        {listed.slice(0, listedMax).map(({ name, state, undone }) => (
          <li key={name}>
            <StateMark
              state={undone ? "rolling_back" : (marks[state] ?? "completed")}
              word={undone ? `${name} (undone)` : name}
            />
          </li>
        ))}
        {listed.length > listedMax && <li className="muted">and {exact(listed.length - listedMax)} more</li>}
      </ul>
    </>
  );
}
