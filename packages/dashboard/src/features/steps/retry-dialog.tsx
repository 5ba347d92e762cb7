// The dialog that shows which steps a retry will run again and which it keeps. The server computes both lists.
import { useQuery } from "@connectrpc/connect-query";
import type { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type PreviewedStep, StepService, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { useState } from "react";
import { type RetryChoice, retrySteps } from "../../api/step-calls.js";
import { useAct } from "../../components/act.js";
import { StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { Failed } from "../../components/panel-state.js";
import { retriedText } from "../../words/holds.js";
import { exact } from "../../words/numbers.js";

interface RetryDialogProps {
  jobId: string;
  /** The job's state. The retry applies only to the state in which the dialog was opened. */
  state: JobState;
  /** Where the job starts. By default it continues after its completed steps. */
  from?: RetryChoice;
  onClose(): void;
}

export function RetryDialog({ jobId, state, from = {}, onClose }: RetryDialogProps) {
  const act = useAct();
  const [seenState] = useState(state);
  const { data, error } = useQuery(StepService.method.previewRetry, { jobId, ...from }, { gcTime: 0, retry: false });
  const call = retrySteps(jobId, seenState, from);
  return (
    <Dialog
      title={from.fromStep ? `Retry from “${from.fromStep}”` : from.asNew ? "Retry as a new job" : "Retry this job"}
      action="Retry job"
      guarded
      blocked={data ? undefined : "Available when the steps have been loaded"}
      call={call}
      onAct={() => act(call, { done: retriedText("Job retried") })}
      onClose={onClose}
    >
      {error && <Failed error={error} />}
      {data?.repeatedSteps.length === 0 && <p>No recorded step will run again.</p>}
      <StepList title="Run again" steps={data?.repeatedSteps ?? []} />
      <StepList title="Kept" hint="These steps return their recorded result or error." steps={data?.keptSteps ?? []} />
    </Dialog>
  );
}

const listedMax = 8;
const marks: Partial<Record<StepState, "dead" | "cancelled">> = {
  [StepState.FAILED]: "dead",
  [StepState.CANCELLED]: "cancelled",
};

function StepList({ title, hint, steps }: { title: string; hint?: string; steps: readonly PreviewedStep[] }) {
  if (steps.length === 0) return null;
  return (
    <>
      <p>
        <b>{title}.</b> {hint && <span className="muted">{hint}</span>}
      </p>
      <ul className="repeated-steps" aria-label={title}>
        {steps.slice(0, listedMax).map(({ name, state }) => (
          <li key={name}>
            <StateMark state={marks[state] ?? "completed"} word={name} />
          </li>
        ))}
        {steps.length > listedMax && <li className="muted">and {exact(steps.length - listedMax)} more</li>}
      </ul>
    </>
  );
}
