// The panel in which an operator approves or rejects a held job.

import { useQuery } from "@connectrpc/connect-query";
import { AgentService, type Iteration } from "@corvo/gen/corvo/v1/agent_pb.js";
import { ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type Job, JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { type ReactNode, useEffect, useMemo, useState } from "react";
import { approve, reject } from "../../api/job-calls.js";
import { useNow } from "../../api/server-status.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Age, Ago, Bar, StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { JsonView } from "../../components/json-view.js";
import { LongText } from "../../components/long-text.js";
import { Loaded, Loading } from "../../components/panel-state.js";
import { Stat } from "../../components/stat.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { approvalDeadlineText } from "../../words/approval-deadline.js";
import { approvalRequestText } from "../../words/approval-request.js";
import { money } from "../../words/numbers.js";
import { isOpenQuestion, waitsOnlyForSteps } from "../../words/steps.js";
import { msOf } from "../../words/time.js";
import { holdingResult, type ToolRequest, toolRequestOf } from "../../words/tool-request.js";
import { shown } from "../../words/untrusted.js";
import { StepsPanel } from "../steps/steps-panel.js";
import { noSteps, useSteps } from "../steps/use-steps.js";
import { AnswerBar, QuestionContext } from "./question.js";

const { getJob } = JobService.method;

export interface DecisionProps {
  job: JobSummary;
  /** The job's position in the inbox, starting at 1. */
  place: number;
  total: number;
  /** When the decision is due. */
  dueMs?: number;
  onDecided(): void;
}

/** Shows everything that an operator needs in order to approve or reject one held job. */
export function Decision({ job: summary, place, total, dueMs, onDecided }: DecisionProps) {
  const { id: jobId, queue, createdAt, heldAt, payloadJson } = summary;
  const { question, records, isLoading, next } = useQuestion(jobId, onDecided);
  const job = useLive(getJob, { jobId }, { everyMs: 10_000 });
  const iterations = useLive(AgentService.method.listIterations, { jobId }, { everyMs: 10_000 });
  const steps = iterations.data?.iterations ?? [];
  // biome-ignore lint/correctness/useExhaustiveDependencies: what was read during an earlier hold of the job is out of date
  useEffect(() => {
    void job.refetch();
    void iterations.refetch();
  }, [msOf(heldAt)]);
  const result = holdingResult(summary, steps);
  const request = useMemo(() => toolRequestOf(result), [result]);
  const title = request && summary.holdReason === "" ? toolRequestTitle(request) : approvalRequestText(summary);
  if (isLoading)
    return (
      <article className="decision">
        <Loading />
      </article>
    );
  return (
    <article className="decision" aria-labelledby="ask">
      <header className="page-head">
        <div>
          <Link className="phone back" to="inbox">
            <Icon name="left" />
            Inbox, {place} of {total}
          </Link>
          <h2 id="ask" className="title question">
            {question?.question ?? title}
          </h2>
          <p className="answer">
            <StateMark state="held" chip />
            <Link to={at("queues", queue)}>{queue}</Link>
            <span>
              held <Ago since={msOf(heldAt) ?? msOf(createdAt)} />
            </span>
          </p>
        </div>
        <Link className="btn" to={at("jobs", jobId)}>
          Open job
        </Link>
      </header>
      <Loaded query={job}>
        {({ job: found }) =>
          found &&
          (question ? (
            <QuestionContext job={{ ...found, payloadJson }} step={question} steps={records} />
          ) : (
            <Content job={{ ...found, payloadJson }} request={request} steps={steps} records={records} dueMs={dueMs} />
          ))
        }
      </Loaded>
      {question ? (
        <AnswerBar key={question.name} jobId={jobId} step={question} onDone={next} />
      ) : (
        <DecisionBar jobId={jobId} onDecided={onDecided} />
      )}
    </article>
  );
}

/**
 * Finds the question that is holding a job, if there is one. The question stays the same until `next` is called, so
 * that an answer always applies to the question that the user has read.
 */
function useQuestion(jobId: string, onLast: () => void) {
  const explained = useQuery(ExplainService.method.explainJob, { jobId }, { refetchInterval: 2000, staleTime: 0 });
  const found = useSteps(jobId, 2000);
  const records = (found.data ?? noSteps).steps;
  const [name, setName] = useState<string>();
  const question = records.find((step) => step.name === name);
  const following = records.find((step) => isOpenQuestion(step) && step !== question);
  // A cached explanation can be about an earlier hold of the same job.
  const isLoading = !explained.isFetchedAfterMount || !found.isFetched;
  const isAsking = waitsOnlyForSteps(explained.data);
  if (name === undefined && following && isAsking && !isLoading) setName(following.name);
  const hasOtherHold = explained.data?.state === "held" && !isAsking;
  const next = (): void => (following || hasOtherHold ? setName(following?.name) : onLast());
  return { question, records, next, isLoading };
}

function DecisionBar({ jobId, onDecided }: { jobId: string; onDecided(): void }) {
  const act = useAct();
  const [note, setNote] = useState("");
  const decide = async (done: Promise<boolean>): Promise<void> => {
    if (await done) onDecided();
  };
  return (
    <footer className="decide">
      <label className="field">
        <input
          placeholder="Note (required to reject or send back)"
          aria-label="Note for the agent"
          value={note}
          maxLength={4096}
          onChange={(event) => setNote(event.target.value)}
        />
      </label>
      <ActionButton
        call={reject(jobId, note)}
        className="tall"
        data-key="d"
        blocked={note.trim() === "" ? "Enter the reason in the note first" : undefined}
        onClick={() => void decide(act(reject(jobId, note), { done: "Rejected. The job is now dead" }))}
      >
        Reject<kbd aria-hidden>D</kbd>
      </ActionButton>
      <ActionButton
        call={reject(jobId, note, true)}
        className="tall"
        data-key="s"
        blocked={note.trim() === "" ? "Describe the changes that you want in the note first" : undefined}
        onClick={() => void decide(act(reject(jobId, note, true), { done: "Sent back with your note" }))}
      >
        Send back<kbd aria-hidden>S</kbd>
      </ActionButton>
      <ActionButton
        call={approve(jobId, note)}
        kind="main"
        className="tall"
        data-key="a"
        onClick={() => void decide(act(approve(jobId, note), { done: "Approved. The job will continue" }))}
      >
        Approve<kbd aria-hidden>A</kbd>
      </ActionButton>
    </footer>
  );
}

/** Turns a tool request into a title. For example, `send_email` with 42 becomes `Send email, 42 times`. */
function toolRequestTitle({ tool, times }: ToolRequest): string {
  const words = shown(tool.replaceAll(/[_-]+/g, " ").trim(), 200);
  return `${capital(words)}${times > 1 ? `, ${times} times` : ""}`;
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

interface ContentProps {
  job: Job;
  request: ToolRequest | undefined;
  steps: readonly Iteration[];
  records: readonly StepRecord[];
  dueMs: number | undefined;
}

function Content({ job, request, steps, records, dueMs }: ContentProps) {
  const { agent, costUsd, holdReason } = job;
  const lastCost = steps.findLast((step) => step.costUsd > 0)?.costUsd;
  return (
    <>
      {agent && (
        <section className="band stats" aria-label="Limits">
          <Stat
            title="Cost so far"
            value={money(agent.totalCostUsd || costUsd)}
            unit={agent.maxCostUsd > 0 ? `of ${money(agent.maxCostUsd)}` : undefined}
            note={agent.maxCostUsd > 0 && <Bar share={agent.totalCostUsd / agent.maxCostUsd} />}
          />
          <Stat
            title="Iterations"
            value={agent.iteration}
            unit={agent.maxIterations > 0 ? `of ${agent.maxIterations}` : undefined}
            note={agent.maxIterations > 0 && <Bar share={agent.iteration / agent.maxIterations} />}
          />
          <Stat
            title="Cost if approved"
            value={lastCost && `+ ${money(lastCost)}`}
            note={`estimate for iteration ${agent.iteration + 1}`}
          />
          <Stat
            title="Waiting for"
            value={<Age since={msOf(steps.at(-1)?.createdAt) ?? msOf(job.createdAt)} />}
            note={dueMs && <Due atMs={dueMs} />}
          />
        </section>
      )}
      <section className="ask">
        <div className="cap">
          <h3>{request ? "Requested action" : "Why this job is held"}</h3>
          {request && (
            <span className="mono muted">
              {request.tool}
              {request.times > 1 && ` × ${request.times}`}
            </span>
          )}
        </div>
        <ApprovalRequest request={request}>
          {holdReason || "This job needs approval before it can run."}
        </ApprovalRequest>
      </section>
      <section className="ask">
        <div className="cap">
          <h3>Payload</h3>
        </div>
        <JsonView text={job.payloadJson} name={job.id} />
      </section>
      {steps.length + records.length > 0 && <StepsPanel job={job} steps={records} iterations={steps} />}
    </>
  );
}

function ApprovalRequest({ request, children }: { request: ToolRequest | undefined; children: ReactNode }) {
  if (request === undefined) return <p>{children}</p>;
  return (
    <>
      <dl className="facts">
        {request.facts.map(([name, value], place) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: JSON can have a name twice
          <div key={place}>
            <dt>{name}</dt>
            <dd>
              <LongText text={value} />
            </dd>
          </div>
        ))}
      </dl>
      {request.text !== "" && (
        <blockquote>
          <LongText text={request.text} />
        </blockquote>
      )}
      {request.whole !== undefined && (
        <>
          <p className="tone s-held">Some arguments are not listed above. This is the full request:</p>
          <JsonView text={request.whole} name="request" />
        </>
      )}
    </>
  );
}

/** Shows how much time is left until a policy's deadline for the decision. */
function Due({ atMs }: { atMs: number }) {
  const leftMs = atMs - useNow();
  return <span className={leftMs > 0 ? undefined : "tone s-dead"}>{approvalDeadlineText(leftMs)}</span>;
}
