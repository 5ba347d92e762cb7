// The rows at the top of a job's page that say what the job is waiting for, and which signals it has not read.
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import type { StepRecord, UnreadSignal } from "@corvo/gen/corvo/v1/step_pb.js";
import { useNow } from "../../api/server-status.js";
import { Ago } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { RelatedJob } from "../../components/related-job.js";
import { ifHidden } from "../../words/hidden.js";
import { count, duration } from "../../words/numbers.js";
import { isFinished } from "../../words/states.js";
import { deadlineOf, kindOf, statusOf, waitText } from "../../words/steps.js";
import { bothZones, msOf } from "../../words/time.js";
import { payloadText } from "../../words/why.js";
import { DeleteSignals, WaitActions } from "./step-actions.js";

const rowsMax = 5;

/** Lists open steps, beginning with those that the user can complete. */
export function OpenSteps({ jobId, open }: { jobId: string; open: readonly StepRecord[] }) {
  const rank = (step: StepRecord): number => (step.question !== "" ? 0 : step.signals.length > 0 ? 1 : 2);
  const sorted = open.toSorted((a, b) => rank(a) - rank(b));
  return (
    <>
      {sorted.slice(0, rowsMax).map((step) => (
        <OpenStep key={step.name} jobId={jobId} step={step} />
      ))}
      {open.length > rowsMax && (
        <li className="open-step muted">The timeline has {count(open.length - rowsMax, "more open step")}.</li>
      )}
    </>
  );
}

function OpenStep({ jobId, step }: { jobId: string; step: StepRecord }) {
  const now = useNow();
  const { state } = statusOf(step);
  const deadlineMs = deadlineOf(step);
  return (
    <li className={`open-step s-${state}`}>
      <Icon name={state} className="tone" />
      <div>
        <p className="question">
          <b>{step.name}</b> {step.question ? `asks: ${step.question}` : `is ${waitText(step, now)}`}
        </p>
        {deadlineMs && (
          <time className="t-12 muted" title={bothZones(deadlineMs)}>
            {kindOf(step) === "sleep" ? "Wakes up" : "Times out"} in {duration(deadlineMs - now)}
          </time>
        )}
        {step.childJobId && <RelatedJob id={step.childJobId} />}
      </div>
      <WaitActions jobId={jobId} step={step} />
    </li>
  );
}

/** A signal with a misspelt name is a common reason why a job keeps waiting, so unread signals appear next to the waits. */
export function UnreadSignals({ job, signals }: { job: Job; signals: readonly UnreadSignal[] }) {
  if (signals.length === 0) return null;
  return (
    <li className="open-step">
      <Icon name="signal" className="muted" />
      <details open={signals.some(({ late }) => late)}>
        <summary>
          {count(signals.length, "unread signal")}:{" "}
          {[...new Set(signals.map(({ name }) => name))].slice(0, rowsMax).join(", ")}
        </summary>
        {signals.map(({ name, valueJson, valueOmitted, sentAt, late, hiddenFields }, i) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: signals have no ID, and these lines have no state
          <p key={i} className="muted">
            <b>{name}</b>, sent <Ago since={msOf(sentAt)} />
            {late && ", after its wait had timed out"}:{" "}
            {valueOmitted ? (
              "a large value"
            ) : (
              <code>{ifHidden({ hiddenFields }, "value") ?? payloadText(valueJson)}</code>
            )}
          </p>
        ))}
      </details>
      {!isFinished(job.state) && <DeleteSignals jobId={job.id} signals={signals} />}
    </li>
  );
}
