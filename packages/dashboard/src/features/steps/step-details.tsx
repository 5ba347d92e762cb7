// Everything that is recorded about the selected step or iteration, and the actions that apply to it.
import type { Iteration } from "@corvo/gen/corvo/v1/agent_pb.js";
import { type Job, JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { useEffect, useRef, useState } from "react";
import { useNow } from "../../api/server-status.js";
import { ActionButton, Button, missingPermission } from "../../components/button.js";
import { StateMark } from "../../components/data.js";
import { type Fact, FactList } from "../../components/fact-list.js";
import { JobLink } from "../../components/job-link.js";
import { JsonView } from "../../components/json-view.js";
import { LongText } from "../../components/long-text.js";
import { duration, exact, money } from "../../words/numbers.js";
import { deadlineOf, kindOf } from "../../words/steps.js";
import { clock } from "../../words/time.js";
import { canRetryAsNew, RetryDialog, useOverrideNeeds } from "./retry-dialog.js";
import type { Row } from "./rows.js";
import { WaitActions } from "./step-actions.js";
import { UndoText } from "./undos.js";

interface StepDetailsProps {
  job: Job;
  row: Row;
  onClose(): void;
}

export function StepDetails({ job, row, onClose }: StepDetailsProps) {
  const { step, iteration, jobId, name, fromMs, toMs } = row;
  const now = useNow();
  const [isRetrying, setRetrying] = useState(false);
  const forbidden = missingPermission(useOverrideNeeds());
  const panel = useRef<HTMLElement>(null);
  useEffect(() => {
    // On a phone the details are below the list, where they would go unnoticed after a tap.
    if (panel.current!.parentElement!.matches(":focus-within, :hover"))
      panel.current!.scrollIntoView({ block: "nearest" });
  }, []);
  const facts: Fact[] = [
    ["Job", jobId !== job.id && <JobLink key="job" id={jobId} step={name} />],
    ...(step ? stepFacts(step, now) : []),
    ["Started", `${clock(fromMs, now)}${step && step.runs > 1 ? `, ran ${exact(step.runs)} times` : ""}`],
    ["Duration", duration((toMs ?? now) - fromMs)],
    ...usageFacts(step?.usage ?? iteration, step?.costEstimated),
  ];
  const documents = { Result: (step ?? iteration)?.resultJson, Checkpoint: iteration?.checkpointJson };
  return (
    <section ref={panel} className="step-details" aria-label={`Details of ${name}`}>
      <div className="cap">
        <h3>{name}</h3>
        <StateMark {...row.status} chip />
        <Button kind="quiet" icon="close" label="Close details" data-key="Escape" onClick={onClose} />
      </div>
      {step?.error && (
        <p className="step-error">
          <LongText text={step.error} />
        </p>
      )}
      <FactList facts={facts} />
      <div className="acts">
        {step && <WaitActions jobId={jobId} step={step} />}
        {step && row.depth === 0 && canRetryAsNew(job) && (
          <ActionButton
            method={JobService.method.retryJob}
            icon="retrying"
            blocked={forbidden}
            onClick={() => setRetrying(true)}
          >
            Retry as new from here
          </ActionButton>
        )}
      </div>
      {Object.entries(documents).map(
        ([title, text]) =>
          (text || (step ?? iteration)?.hiddenFields.includes(title.toLowerCase())) && (
            <div key={title} className="step-document">
              <h3>{title}</h3>
              <JsonView text={text ?? ""} isHidden={!text} name={`${jobId}-${title.toLowerCase()}`} />
            </div>
          ),
      )}
      {isRetrying && (
        <RetryDialog job={job} from={{ asNew: true, fromStep: step?.name }} onClose={() => setRetrying(false)} />
      )}
    </section>
  );
}

function stepFacts(step: StepRecord, nowMs: number): Fact[] {
  const deadlineMs = deadlineOf(step);
  const bond = step.detached ? ", detached" : step.attached ? ", attached" : "";
  return [
    ["Kind", `${kindOf(step)}${bond}${step.irreversible ? ", point of no return" : ""}`],
    ["Key", step.key && <span className="mono">{step.key}</span>],
    ...step.undos.map(
      (undo, i): Fact => [
        step.undos.length > 1 ? `Undo ${i + 1}` : "Undo",
        <>
          {undo.step !== step.name && `${undo.step}: `}
          <UndoText undo={undo} />
        </>,
      ],
    ),
    ["Child job", step.childJobId && <JobLink key="child" id={step.childJobId} />],
    ["Question", step.question],
    ["Waits for", [...step.signals, ...step.children].join(", ")],
    [kindOf(step) === "function" ? "Next attempt" : "Deadline", deadlineMs && clock(deadlineMs, nowMs)],
    ["Completed by", step.signal || step.child],
    ["Skipped because", step.skipReason],
    ["Undoes", step.undoSteps.join(", ")],
    ["Keeps", step.keepSteps.join(", ")],
    ["Answered by", step.actor],
    ["Note", step.note],
    ["Reserved", step.reservedUsd > 0 && money(step.reservedUsd)],
  ];
}

function usageFacts(usage: StepRecord["usage"] | Iteration, isEstimated = false): Fact[] {
  if (usage === undefined) return [];
  const { model, provider, inputTokens, outputTokens, costUsd } = usage;
  return [
    ["Model", model || provider],
    ["Tokens", inputTokens + outputTokens > 0n && `${exact(inputTokens)} in, ${exact(outputTokens)} out`],
    ["Cost", costUsd > 0 && `${money(costUsd)}${isEstimated ? ", estimated because a worker lost its lease" : ""}`],
  ];
}
