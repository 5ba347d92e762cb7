// The dialog that shows which steps a retry will run again and which it keeps. The server computes both lists.
import { useQuery } from "@connectrpc/connect-query";
import type { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type PreviewedStep, StepKind, StepService, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { useState } from "react";
import { describeError } from "../../api/errors.js";
import { type RetryChoice, retrySteps } from "../../api/step-calls.js";
import { useAct } from "../../components/act.js";
import { Button } from "../../components/button.js";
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
  const [choice, setChoice] = useState(from);
  const { fromStep, fromStart, keepSteps, force } = choice;
  const { data, error } = useQuery(StepService.method.previewRetry, { jobId, ...choice }, { gcTime: 0, retry: false });
  const call = retrySteps(jobId, seenState, choice);
  const { reason, field } = error === null ? { reason: "", field: "" } : describeError(error);
  const needsChoice = reason === "WRONG_STATE" && field === "from_step";
  const repeated = data?.repeatedSteps ?? [];
  const having = (isCall: boolean, hasNewKey: boolean) =>
    repeated.filter(({ kind, newKey }) => (kind === StepKind.CALL) === isCall && newKey === hasNewKey);
  const isRollingBack = data?.keptSteps.some(({ kind }) => kind === StepKind.ROLLBACK);
  const waitsForChildUndos = isRollingBack && having(true, false).length > 0;
  return (
    <Dialog
      key={needsChoice ? "rejected" : "preview"}
      title={fromStep ? `Retry from “${fromStep}”` : fromStart ? "Retry from the start" : "Retry this job"}
      action={needsChoice ? undefined : "Retry job"}
      guarded={!needsChoice}
      blocked={data || needsChoice ? undefined : "Available when the steps have been loaded"}
      call={needsChoice ? undefined : call}
      onAct={needsChoice ? undefined : () => act(call, { done: retriedText("Job retried") })}
      onClose={onClose}
    >
      {needsChoice ? (
        <>
          <p>
            This job ran more steps after a failure, so it may have undone its earlier work, for example with a refund.
            Start it again from the beginning, or close this dialog and select the step to retry from.
          </p>
          <div className="acts">
            <Button icon="retrying" onClick={() => setChoice({ fromStart: true })}>
              Retry from the start
            </Button>
            <Button onClick={() => setChoice({ keepSteps: true })}>Continue after the recorded steps</Button>
          </div>
        </>
      ) : (
        error && <Failed error={error} />
      )}
      {(force || field === "force" || waitsForChildUndos) && (
        <label className="retry-option">
          <input
            type="checkbox"
            className="check"
            checked={force === true}
            onChange={(event) => setChoice({ ...choice, force: event.target.checked })}
          />
          I have checked that nothing is left to undo{!fromStep && !fromStart && " in its child jobs"}
          {fromStep && ", and that none of the kept steps was undone"}
        </label>
      )}
      {isRollingBack && (
        <p>This retry continues the job’s rollback. It runs the undos that are left, and does not resume the job.</p>
      )}
      {data && repeated.length === 0 && <p>No recorded step will run again.</p>}
      <StepList
        title="Run again with a new key"
        hint="These steps have completed or may have been undone, so their actions will happen again."
        steps={having(false, true)}
      />
      <StepList
        title="Starts a new child"
        hint="A new child runs all of its steps with new keys."
        steps={having(true, true)}
      />
      <StepList title="Run again" steps={having(false, false)} />
      <StepList title="Continues its child" hint="The child keeps its completed steps." steps={having(true, false)} />
      <StepList title="Kept" hint="These steps return their recorded result or error." steps={data?.keptSteps ?? []} />
      {repeated.some(({ name, state }) => name === fromStep && state === StepState.FAILED) &&
        data!.keptSteps.length > 0 && (
          <p>If a later step has undone a kept step, as a refund does, retry from that kept step instead.</p>
        )}
      {fromStep && (
        <label className="retry-option">
          <input
            type="checkbox"
            className="check"
            checked={keepSteps === true}
            onChange={(event) => setChoice({ fromStep, keepSteps: event.target.checked })}
          />
          Keep the steps that followed “{fromStep}”
        </label>
      )}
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
