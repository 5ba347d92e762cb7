// The panel in which an operator approves or rejects a held job.

import { useQuery } from "@connectrpc/connect-query";
import { AgentService, type Iteration } from "@corvo/gen/corvo/v1/agent_pb.js";
import { type Job, JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { useNow } from "../../api/server-status.js";
import { Age, Ago, Bar, StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { JsonView } from "../../components/json-view.js";
import { Loaded, Loading } from "../../components/panel-state.js";
import { Stat } from "../../components/stat.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { approvalDeadlineText } from "../../words/approval-deadline.js";
import { approvalRequestText, decidedName, holdingResult } from "../../words/approval-request.js";
import { holdText, isQuestion } from "../../words/holds.js";
import { money } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { StepsPanel } from "../steps/steps-panel.js";
import { noSteps, useSteps } from "../steps/use-steps.js";
import { DecisionBar } from "./decision-bar.js";
import { QuestionContext } from "./question.js";

const { getJob } = JobService.method;

export interface DecisionProps {
  job: JobSummary;
  /** The link that leads back to the list on a phone. */
  back: { to: string; text: string };
  /** When the decision is due. */
  dueMs?: number;
  onDecided(): void;
}

/** Shows everything that an operator needs in order to decide on a job's first hold. Use that hold's ID as the key. */
export function Decision({ job: summary, back, dueMs, onDecided }: DecisionProps) {
  const { id: jobId, queue, createdAt, heldAt, holds } = summary;
  const [hold, ...otherHolds] = holds;
  // What was read during an earlier hold of the job is out of date.
  const fresh = { refetchInterval: 10_000, staleTime: 0 };
  const job = useQuery(getJob, { jobId }, fresh);
  const iterations = useQuery(AgentService.method.listIterations, { jobId }, fresh);
  const recorded = useSteps(jobId, 2000);
  const records = (recorded.data ?? noSteps).steps;
  const steps = iterations.data?.iterations ?? [];
  // A summary has no large payload, and the job may have had another one during an earlier hold.
  const payloadJson = summary.payloadOmitted ? (job.data?.job?.payloadJson ?? "") : summary.payloadJson;
  const awaitsPayload = summary.payloadOmitted && !job.isFetchedAfterMount;
  if (!iterations.isFetchedAfterMount || !recorded.isFetched || awaitsPayload)
    return (
      <article className="decision">
        <Loading />
      </article>
    );
  return (
    <article className="decision" aria-labelledby="ask">
      <header className="page-head">
        <div>
          <Link className="phone back" to={back.to}>
            <Icon name="left" />
            {back.text}
          </Link>
          <h2 id="ask" className="title question">
            {isQuestion(hold) ? hold.reason : approvalRequestText(summary)}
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
      {otherHolds.length > 0 && (
        <section className="ask">
          <div className="cap">
            <h3>Other holds, which your decision does not approve</h3>
          </div>
          {otherHolds.map((other) => (
            <p key={other.id} className="question">
              {holdText(other)}
            </p>
          ))}
        </section>
      )}
      <Loaded query={job}>
        {({ job: found }) =>
          found &&
          (isQuestion(hold) ? (
            <QuestionContext job={{ ...found, payloadJson }} hold={hold} steps={records} />
          ) : (
            <Content
              job={{ ...found, payloadJson, holds }}
              result={holdingResult(summary, steps)}
              steps={steps}
              records={records}
              dueMs={dueMs}
            />
          ))
        }
      </Loaded>
      {job.data && <DecisionBar jobId={jobId} hold={hold} name={decidedName(summary)} onDecided={onDecided} />}
    </article>
  );
}

interface ContentProps {
  job: Job;
  /** The result with which the agent has asked for approval, if any. */
  result: string;
  steps: readonly Iteration[];
  records: readonly StepRecord[];
  dueMs: number | undefined;
}

function Content({ job, result, steps, records, dueMs }: ContentProps) {
  const { agent, costUsd, holds } = job;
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
          <h3>Why this job is held</h3>
        </div>
        <p className="question">{holdText(holds[0])}</p>
      </section>
      {result !== "" && (
        <section className="ask">
          <div className="cap">
            <h3>Result of the last iteration</h3>
          </div>
          <JsonView text={result} name="result" />
        </section>
      )}
      <section className="ask">
        <div className="cap">
          <h3>Payload</h3>
        </div>
        <JsonView text={job.payloadJson} name={job.id} isHidden={job.hiddenFields.includes("payload")} />
      </section>
      {steps.length + records.length > 0 && <StepsPanel job={job} steps={records} iterations={steps} />}
    </>
  );
}

/** Shows how much time is left until a policy's deadline for the decision. */
function Due({ atMs }: { atMs: number }) {
  const leftMs = atMs - useNow();
  return <span className={leftMs > 0 ? undefined : "tone s-dead"}>{approvalDeadlineText(leftMs)}</span>;
}
