// The panel that explains why a job is not running.
import {
  ExplainReasonCode as Code,
  type ExplainJobResponse,
  type ExplainReason,
  RemedyAction,
  type RootCause,
} from "@corvo/gen/corvo/v1/explain_pb.js";
import { type Job, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { remedyCommand } from "@corvo/sdk/where";
import { chosenNamespace } from "../../api/namespace.js";
import { useNow } from "../../api/server-status.js";
import { useAct } from "../../components/act.js";
import { ActionButton, Button } from "../../components/button.js";
import { copyText } from "../../components/copy.js";
import { Icon } from "../../components/icon.js";
import { JobLink } from "../../components/job-link.js";
import { RootCauseContext } from "../../components/related-job.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { limitAt } from "../../words/addresses.js";
import { keyName } from "../../words/flow.js";
import { holdText, isQuestion } from "../../words/holds.js";
import { dueIn, exact, rate } from "../../words/numbers.js";
import { isOpen, kindOf, suspensionText } from "../../words/steps.js";
import { clock, msOf, withLocalTimes } from "../../words/time.js";
import { shown } from "../../words/untrusted.js";
import { firstLine, reasonText } from "../../words/why.js";
import { rollbackText } from "../../words/workflows.js";
import { probeKey, resumeKey } from "../limits/calls.js";
import { resume } from "../queue/calls.js";
import { OpenSteps, UnreadSignals } from "../steps/open-steps.js";
import type { JobSteps } from "../steps/use-steps.js";
import { JobProgress } from "./progress.js";
import { RelatedJobs } from "./relations.js";

interface WhyProps extends Omit<JobSteps, "cursor"> {
  job: Job;
  explained: ExplainJobResponse;
}

/** Explains why a job is in its current state, and what would change that. */
export function Why({ job, explained, steps, unreadSignals }: WhyProps) {
  const now = useNow();
  const { reasons, place, pending, ratePerSecond, estimatedStartAt, queue, rootCause } = explained;
  const start = msOf(estimatedStartAt);
  const failed = reasons.find(({ code }) => code === Code.DEPENDENCY_FAILED);
  const open = steps.filter((step) => isOpen(step) && kindOf(step) !== "function");
  // These come from the job instead of its explanation, so that they are the holds that the page's buttons decide on.
  const holds = job.holds.filter((hold) => !isQuestion(hold));
  const has = (code: Code): boolean => reasons.some((reason) => reason.code === code);
  const isSuspended =
    !job.ending && open.length > 0 && holds.length === 0 && has(Code.WAITS_FOR_STEP) && !has(Code.DEADLOCK);
  // The place is said once: by the heading, or else by the last row.
  const showsPlace = place > 0n && !isPlace(reasons[0]?.code);
  return (
    <div className="w4 why-box">
      <h2 id="why">
        {sentence(isSuspended ? `This job is ${suspensionText(open, now)}` : headline(job, explained, now))}
      </h2>
      {place > 0n && start !== undefined && (
        <p className="muted">
          {place > 1n ? `At ${rate(ratePerSecond)} jobs per second, it` : "It"} should start at about{" "}
          <b>{clock(start, now)}</b>, {dueIn(start - now)}.
        </p>
      )}
      <JobProgress job={job} />
      <RootCauseContext value={rootCause?.jobId}>
        <ol>
          {holds.map((hold) => (
            <li key={hold.id} className="open-step s-held">
              <Icon name="held" className="tone" />
              <div className="question">{holdText(hold)}</div>
            </li>
          ))}
          <OpenSteps jobId={job.id} open={open} />
          <UnreadSignals job={job} signals={unreadSignals} />
          {reasons
            .filter(({ code }) => code !== Code.FINISHED && code !== Code.DEPENDENCY_FAILED && !isPlace(code))
            .filter(({ code }) => code !== Code.WAITS_FOR_STEP || open.length === 0)
            .filter(
              ({ remedy }) => !holds.some(({ id }) => remedy?.action === RemedyAction.APPROVE && remedy.name === id),
            )
            .map((reason) => (
              <li key={`${reason.code}${reason.message}`}>
                <span title={reason.message}>
                  {capital(reason.code === Code.PARKED ? parkedText(reason) : reasonText(reason, now))}
                </span>
                <span className="n">
                  {reason.limit > 0n &&
                    reason.code !== Code.WAITS_FOR_JOBS &&
                    `${exact(reason.current)} / ${exact(reason.limit)}`}
                </span>
                <Remedy reason={reason.code === Code.WAITS_FOR_JOBS ? (failed ?? reason) : reason} queue={queue} />
                {reason.jobIds.length > 0 && (
                  <RelatedJobs ids={reason.code === Code.WAITS_FOR_JOBS ? reason.jobIds : reason.jobIds.slice(0, 3)} />
                )}
              </li>
            ))}
          {rootCause && <RootCauseRow root={rootCause} />}
          {showsPlace && (
            <li>
              <span>Position in the queue</span>
              <span className="n">
                {exact(place)} of {exact(pending)}
              </span>
              <span />
            </li>
          )}
        </ol>
      </RootCauseContext>
    </div>
  );
}

/** The job at the end of this job's waits. A held job is decided on its own page, where the reviewer sees its payload. */
function RootCauseRow({ root: { jobId, queue, reason } }: { root: RootCause }) {
  const now = useNow();
  if (reason === undefined) return null;
  const needsReview = reason.remedy?.action === RemedyAction.APPROVE;
  const isHeld = needsReview && reason.code !== Code.WAITS_FOR_STEP;
  return (
    <li>
      <span title={reason.message}>
        <b>Root cause:</b> <JobLink id={jobId} /> in <Link to={at("queues", queue)}>{queue}</Link>:{" "}
        {isHeld ? `held${reason.detail && ` (${reason.detail})`}` : reasonText(reason, now)}
      </span>
      <span className="n" />
      {needsReview ? (
        <Link className="btn" to={at("jobs", jobId)}>
          Review job
        </Link>
      ) : (
        <Remedy reason={reason} queue={queue} />
      )}
    </li>
  );
}

/** The heading has a parked job's error, so its row says what a person can do. */
const parkedText = ({ name, message }: ExplainReason): string =>
  name ? `the undo of “${name}” has failed. Retry it, or skip it if you have undone the step in another way.` : message;

const isPlace = (code: Code | undefined): boolean => code === Code.IN_LINE || code === Code.READY;

/** A button where one click does it; elsewhere the command. */
function Remedy({ reason, queue }: { reason: ExplainReason; queue: string }) {
  const act = useAct();
  const { code, name, key, remedy } = reason;
  const pauseId = remedy?.pauseId ?? "";
  if (remedy?.action === RemedyAction.RESUME_LIMIT)
    return (
      <ActionButton
        call={resumeKey(name, key, pauseId)}
        onClick={() => void act(resumeKey(name, key, pauseId), { done: `Resumed ${keyName(key)}` })}
      >
        Resume key
      </ActionButton>
    );
  if (remedy?.action === RemedyAction.PROBE_LIMIT)
    return (
      <ActionButton
        call={probeKey(name, key)}
        onClick={() => void act(probeKey(name, key), { done: `Probing ${keyName(key)}` })}
      >
        Probe now
      </ActionButton>
    );
  if (code === Code.LIMIT)
    return (
      <Link className="btn" to={limitAt(name, key)}>
        View limit
      </Link>
    );
  if (code === Code.QUEUE_PAUSED)
    return (
      <ActionButton
        call={resume(queue, pauseId)}
        onClick={() => void act(resume(queue, pauseId), { done: `Resumed ${queue}` })}
      >
        Resume queue
      </ActionButton>
    );
  if (code === Code.CONCURRENCY_LIMIT || code === Code.THROTTLED)
    return (
      <Link className="btn" to={at("queues", queue)}>
        Edit limit
      </Link>
    );
  if (remedy === undefined) return <span />;
  const action = RemedyAction[remedy.action]?.toLowerCase();
  const command = remedyCommand({ ...remedy, action, namespace: remedy.namespace || chosenNamespace });
  if (command === "") return <span />;
  return (
    <Button icon="terminal" title={command} onClick={() => copyText(command)}>
      Copy command
    </Button>
  );
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
const sentence = (text: string): string => `${capital(text)}${/[.!?…]$/.test(text) ? "" : "."}`;

const endings: Readonly<Record<string, string>> = { dead: "died", completed: "completed", cancelled: "was cancelled" };

function headline(job: Job, { summary, state, reasons }: ExplainJobResponse, nowMs: number): string {
  const [first] = reasons;
  const rollback = rollbackText(job);
  const errorOf = ({ detail }: ExplainReason): string => detail && `: ${shown(firstLine(detail), 200)}`;
  const parked = reasons.find(({ code }) => code === Code.PARKED);
  if (parked) return `This job is parked${errorOf(parked)}`;
  if (job.state === JobState.ROLLING_BACK) return `This job is rolling back${rollback && `, ${rollback}`}`;
  if (first?.code === Code.DEADLOCK) return "This job is blocked by jobs that wait for each other";
  if (first?.code === Code.WAITS_FOR_JOBS) return "This job is blocked until its dependencies complete";
  if (first?.code === Code.DEPENDENCY_FAILED) return "This job is blocked by a dependency that did not complete";
  if (first?.code !== Code.FINISHED) return withLocalTimes(summary, nowMs);
  const atMs = msOf(first.at);
  const remark = job.resultError ? "but its result was not stored" : rollback;
  const when = atMs ? ` at ${clock(atMs, nowMs)}` : "";
  return `This job ${endings[state] ?? state}${when}${remark && `, ${remark}`}${errorOf(first)}`;
}
