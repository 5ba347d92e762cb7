// The part of the inbox that gives the context of a question that a job's step has asked.

import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { useNow } from "../../api/server-status.js";
import { JsonView } from "../../components/json-view.js";
import { duration } from "../../words/numbers.js";
import { deadlineOf, isOpen } from "../../words/steps.js";
import { clock } from "../../words/time.js";
import { Output } from "../job/output.js";
import { StepsPanel } from "../steps/steps-panel.js";

/** Shows the question's deadline, and the work that led up to the question. */
export function QuestionContext({ job, hold, steps }: { job: Job; hold: Hold; steps: readonly StepRecord[] }) {
  const now = useNow();
  const step = steps.find((one) => one.holdId === hold.id && isOpen(one));
  const deadlineMs = step && deadlineOf(step);
  return (
    <>
      <div className="ask">
        {deadlineMs && (
          <p className="tone s-held">
            This question times out in {duration(deadlineMs - now)} ({clock(deadlineMs, now)}).
          </p>
        )}
        <p className="muted">It comes from the step “{hold.step}”. If you reject it, that step fails.</p>
      </div>
      <StepsPanel job={job} steps={steps} />
      <Output job={job} />
      <section className="ask">
        <div className="cap">
          <h3>Payload</h3>
        </div>
        <JsonView text={job.payloadJson} name={job.id} isHidden={job.hiddenFields.includes("payload")} />
      </section>
    </>
  );
}
