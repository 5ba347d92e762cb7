// The page that lists the jobs that are waiting for approval.
import { skipToken } from "@connectrpc/connect-query";
import { AgentService, type ApprovalPolicy } from "@corvo/gen/corvo/v1/agent_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { ExplainReasonCode } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type JobSummary, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useRef, useState } from "react";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { useSession } from "../../api/session.js";
import { corvo } from "../../api/shell.js";
import { Button } from "../../components/button.js";
import { Age } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, LoadingLive } from "../../components/panel-state.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { at, useQueryParameter, withQuery } from "../../router/location.js";
import { approvalDueMs } from "../../words/approval-deadline.js";
import { approvalRequestText } from "../../words/approval-request.js";
import { duration, exact, money } from "../../words/numbers.js";
import { explicitDeadline } from "../../words/steps.js";
import { clock, msOf } from "../../words/time.js";
import { Decision } from "./decision.js";

/**
 * The held jobs and the one that is open. Neither the open job nor its hold changes by itself, so Approve always
 * applies to what the user has read.
 */
function useInbox() {
  // A decided job stays in the list until the next poll has arrived.
  const [decided, setDecided] = useState<readonly string[]>([]);
  const held = usePolled("heldJobs")
    ?.filter((job) => !decided.includes(job.holds[0].id))
    .sort((a, b) => heldMs(a) - heldMs(b));
  const [chosen, choose] = useQueryParameter("job");
  const first = useRef<string>(undefined);
  first.current = chosen === "" ? (first.current ?? held?.[0]?.id) : undefined;
  const openId = chosen || first.current;
  const current = held?.find(({ id }) => id === openId);
  const [seen, setSeen] = useState<JobSummary>();
  if (current && current.id !== seen?.id) setSeen(current);
  const hasChanged = current !== undefined && current.holds[0].id !== seen?.holds[0].id;
  const next = (): void => {
    first.current = undefined;
    setDecided((before) => before.concat(current?.holds[0].id ?? []));
    setSeen(undefined);
    choose("");
  };
  return { held, openId, current, hasChanged, review: () => setSeen(current), next };
}

/** The approval policies, which define review deadlines. Empty if the user may not list them. */
function usePolicies(): readonly ApprovalPolicy[] {
  const { listApprovalPolicies } = AgentService.method;
  const request = useSession().may(listApprovalPolicies) ? {} : skipToken;
  return useLive(listApprovalPolicies, request, { everyMs: 30_000 }).data?.policies ?? [];
}

/** Returns the deadlines of open questions by job ID. The list of held jobs lacks them, so one search fetches them all. */
function useQuestionDeadlines(): ReadonlyMap<string, number | undefined> {
  const { data } = useLive(
    SearchService.method.searchJobs,
    { state: ["held"], why: true, order: "asc", limit: 200 },
    { everyMs: 5000 },
  );
  const asking = data?.jobs.filter(({ why }) => why?.code === ExplainReasonCode.WAITS_FOR_STEP) ?? [];
  return new Map(asking.map((job) => [job.id, explicitDeadline(heldMs(job), msOf(job.why?.until))]));
}

export default function InboxPage() {
  const { held, openId, current, hasChanged, review, next } = useInbox();
  const policies = usePolicies();
  const deadlines = useQuestionDeadlines();
  const now = useNow();
  if (held === undefined)
    return (
      <>
        <PageHead title="Inbox" />
        <LoadingLive needs={[SearchService.method.searchJobs]} />
      </>
    );
  const oldest = held[0] && heldMs(held[0]);
  return (
    <div className="inbox">
      <section className="list" aria-label="Jobs waiting for approval">
        <PageHead
          title="Inbox"
          call={call(SearchService.method.searchJobs, { state: ["held"] }, corvo("job", "held"))}
          count={String(held.length)}
          summary={oldest === undefined ? <b>Nothing to approve.</b> : `Longest wait: ${duration(now - oldest)}`}
        />
        <ul>
          {held.map((job) => (
            <Item
              key={job.id}
              job={job}
              isCurrent={job === current}
              now={now}
              dueMs={approvalDueMs(job, policies)}
              deadlineMs={deadlines.get(job.id)}
            />
          ))}
        </ul>
        <Decided now={now} />
      </section>
      {hasChanged ? (
        <HoldChanged onReview={review} />
      ) : current ? (
        <Decision
          key={current.holds[0].id}
          job={current}
          place={held.indexOf(current) + 1}
          total={held.length}
          dueMs={approvalDueMs(current, policies)}
          onDecided={next}
        />
      ) : openId ? (
        <JobGone jobId={openId} onBack={next} />
      ) : (
        <article className="decision">
          <Empty title="No jobs are waiting for approval">
            Held jobs and questions from steps appear here, so that you can approve or reject them.
          </Empty>
        </article>
      )}
    </div>
  );
}

function HoldChanged({ onReview }: { onReview(): void }) {
  return (
    <article className="decision">
      <div className="choices bar-head">
        <h2 className="title">This job is now waiting for a different decision</h2>
        <p className="muted">Someone has already decided on what you were reading, or the job has changed.</p>
        <p className="acts">
          <Button onClick={onReview}>Review the new hold</Button>
        </p>
      </div>
    </article>
  );
}

/** Replaces a job that another user has already approved or rejected. */
function JobGone({ jobId, onBack }: { jobId: string; onBack(): void }) {
  return (
    <article className="decision">
      <div className="choices bar-head">
        <h2 className="title">This job is no longer waiting for approval</h2>
        <p className="muted">Open the job to see what happened to it.</p>
        <p className="acts">
          <Button onClick={onBack}>Back to the inbox</Button>
          <Link className="btn" to={at("jobs", jobId)}>
            Open job
          </Link>
        </p>
      </div>
    </article>
  );
}

const dayMs = 86_400_000;
const decisions = ["approved", "rejected", "revised"];
const decisionsRead = 1000;

/** Lists the decisions of the last day. */
function Decided({ now }: { now: number }) {
  const { listEvents } = EventService.method;
  const may = useSession().may(listEvents);
  const request = may ? { types: decisions, limit: decisionsRead } : skipToken;
  const { data } = useLive(listEvents, request, { everyMs: 30_000 });
  const msOfEvent = ({ atNs }: SubscribeEvent): number => Number(atNs / 1_000_000n);
  // The first one can say that older events are gone.
  const decided =
    data?.events.filter((event) => decisions.includes(event.type) && now - msOfEvent(event) < dayMs) ?? [];
  const last = decided.at(-1);
  if (last === undefined) return null;
  // The oldest come first, so a full response may lack the last.
  const isFull = data?.events.length === decisionsRead;
  return (
    <p className="done">
      <Icon name="completed" small />
      {isFull
        ? `More than ${exact(decided.length)} reviewed in the last 24 hours`
        : `${exact(decided.length)} reviewed in the last 24 hours, most recently ${last.actor && `by ${last.actor} `}at ${clock(msOfEvent(last), now, { seconds: false })}`}
    </p>
  );
}

/** Returns the time since which a job has been waiting for a decision. */
const heldMs = (job: JobSummary): number => msOf(job.heldAt) ?? msOf(job.createdAt) ?? 0;

interface ItemProps {
  job: JobSummary;
  isCurrent: boolean;
  now: number;
  /** When an approval policy expects a decision. */
  dueMs?: number;
  /** When the job's question times out. */
  deadlineMs?: number;
}

function Item({ job, isCurrent, now, dueMs, deadlineMs }: ItemProps) {
  return (
    <li aria-current={isCurrent || undefined}>
      <Link to={withQuery("inbox", { job: job.id })}>
        <b>{approvalRequestText(job)}</b>
        <span className="n faint">
          {dueMs !== undefined && dueMs <= now && <span className="tone s-dead">overdue, </span>}
          <Age since={heldMs(job)} />
        </span>
        <span className="muted">
          {job.queue}
          {deadlineMs && <span className="tone s-held"> · {duration(deadlineMs - now)} left</span>}
        </span>
        <span className="n muted">{job.costUsd > 0 && money(job.costUsd)}</span>
      </Link>
    </li>
  );
}
