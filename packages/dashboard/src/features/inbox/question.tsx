// The part of the inbox in which a user answers a question that a job's step has asked.
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { useState } from "react";
import { useNow } from "../../api/server-status.js";
import { answer } from "../../api/step-calls.js";
import { useAct } from "../../components/act.js";
import { ActionButton, Button } from "../../components/button.js";
import { JsonView } from "../../components/json-view.js";
import { duration } from "../../words/numbers.js";
import { deadlineOf, isOpen, outcomeText } from "../../words/steps.js";
import { clock } from "../../words/time.js";
import { Output } from "../job/output.js";
import { answeredText } from "../steps/step-actions.js";
import { StepsPanel } from "../steps/steps-panel.js";

/** Shows the question's deadline, and the work that led up to the question. */
export function QuestionContext({ job, step, steps }: { job: Job; step: StepRecord; steps: readonly StepRecord[] }) {
  const now = useNow();
  const deadlineMs = deadlineOf(step);
  return (
    <>
      <div className="ask">
        {deadlineMs && isOpen(step) && (
          <p className="tone s-held">
            This question times out in {duration(deadlineMs - now)} ({clock(deadlineMs, now)}).
          </p>
        )}
        <p className="muted">It comes from the step “{step.name}”. The job continues whether you approve or reject.</p>
      </div>
      <StepsPanel job={job} steps={steps} />
      <Output job={job} />
      <section className="ask">
        <div className="cap">
          <h3>Payload</h3>
        </div>
        <JsonView text={job.payloadJson} name={job.id} />
      </section>
    </>
  );
}

export function AnswerBar({ jobId, step, onDone }: { jobId: string; step: StepRecord; onDone(): void }) {
  const act = useAct();
  const [note, setNote] = useState("");
  const answering = (approved: boolean) => {
    const call = answer(jobId, step.name, approved, note);
    return { call, onClick: async () => (await act(call, { done: answeredText(approved) })) && onDone() };
  };
  if (!isOpen(step))
    return (
      <footer className="decide">
        <p>This question is closed ({outcomeText(step, 0)}).</p>
        <Button onClick={onDone}>Next</Button>
      </footer>
    );
  return (
    <footer className="decide">
      <label className="field">
        <input
          placeholder="Note (optional)"
          aria-label="Note for the job"
          value={note}
          maxLength={4096}
          onChange={(event) => setNote(event.target.value)}
        />
      </label>
      <ActionButton {...answering(false)} className="tall" data-key="d">
        Reject<kbd aria-hidden>D</kbd>
      </ActionButton>
      <ActionButton {...answering(true)} kind="main" className="tall" data-key="a">
        Approve<kbd aria-hidden>A</kbd>
      </ActionButton>
    </footer>
  );
}
