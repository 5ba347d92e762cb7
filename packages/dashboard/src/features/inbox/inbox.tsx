// The page that lists the jobs that are waiting for approval.
import { skipToken } from "@connectrpc/connect-query";
import { AgentService, type ApprovalPolicy } from "@corvo/gen/corvo/v1/agent_pb.js";
import { ExplainReasonCode } from "@corvo/gen/corvo/v1/explain_pb.js";
import type { HeldQueue } from "@corvo/gen/corvo/v1/live_pb.js";
import { type JobSummary, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { useSession } from "../../api/session.js";
import { corvo } from "../../api/shell.js";
import { Button } from "../../components/button.js";
import { Choice } from "../../components/choice.js";
import { Age } from "../../components/data.js";
import { PageHead } from "../../components/page-head.js";
import { offsetOf, Pager } from "../../components/pager.js";
import { Empty, Loading, LoadingLive } from "../../components/panel-state.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { navigate, useQueryParameter, withQuery } from "../../router/location.js";
import { jobsWhere } from "../../words/addresses.js";
import { approvalDueMs } from "../../words/approval-deadline.js";
import { approvalRequestText } from "../../words/approval-request.js";
import { duration, exact, money } from "../../words/numbers.js";
import { explicitDeadline } from "../../words/steps.js";
import { msOf } from "../../words/time.js";
import { DecideAll } from "./decide-all.js";
import { Decided, JobGone } from "./decided.js";
import { Decision } from "./decision.js";
import { useInbox } from "./use-inbox.js";

/** The server's page size and its largest offset. */
const pageSize = 500;
const offsetMax = 10_000;

/** The approval policies, which define review deadlines. Empty if the user may not list them. */
function usePolicies(): readonly ApprovalPolicy[] {
  const { listApprovalPolicies } = AgentService.method;
  const request = useSession().may(listApprovalPolicies) ? {} : skipToken;
  return useLive(listApprovalPolicies, request, { everyMs: 30_000 }).data?.policies ?? [];
}

export default function InboxPage() {
  const [queue] = useQueryParameter("queue");
  const offset = offsetOf(useQueryParameter("from")[0], offsetMax);
  return <Inbox key={`${offset} ${queue}`} queue={queue} offset={offset} />;
}

const inboxAt = (queue: string, offset = 0, job = ""): string =>
  withQuery("inbox", { queue, from: offset > 0 ? String(offset) : "", job });

function Inbox({ queue, offset }: { queue: string; offset: number }) {
  const { held, queues, total, openId, current, gone, hasChanged, review, next } = useInbox(queue, offset);
  const policies = usePolicies();
  const now = useNow();
  if (held === undefined)
    return (
      <>
        <PageHead title="Inbox" />
        <LoadingLive needs={[SearchService.method.searchJobs]} />
      </>
    );
  const longestWait = `Longest wait${offset > 0 ? " on this page" : ""}: ${duration(now - Math.min(...held.map(heldMs)))}`;
  const index = held.findIndex(({ id }) => id === openId);
  const inQueue = queue && ` in ${queue}`;
  return (
    <div className="inbox">
      <section className="list" aria-label="Jobs waiting for approval">
        <PageHead
          title="Inbox"
          call={call(SearchService.method.searchJobs, { state: ["held"] }, corvo("job", "held"))}
          count={exact(total)}
          summary={total === 0 ? <b>Nothing to approve{inQueue}.</b> : held.length > 0 && longestWait}
        >
          {(queue !== "" || queues.length > 1) && <QueueChoice queue={queue} queues={queues} />}
        </PageHead>
        <DecideAll queue={queue} held={held} total={total} />
        <Pager
          offset={offset}
          rows={held.length}
          total={total}
          pageSize={pageSize}
          offsetMax={offsetMax}
          beyond={
            <Link className="link" to={jobsWhere("state:held")}>
              Search all held jobs
            </Link>
          }
          onTurn={(from) => navigate(inboxAt(queue, from), { replace: true })}
        />
        <ul>
          {held.map((job) => (
            <Item
              key={job.id}
              job={job}
              to={inboxAt(queue, offset, job.id)}
              isCurrent={job.id === openId}
              now={now}
              dueMs={approvalDueMs(job, policies)}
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
          back={{
            to: inboxAt(queue, offset),
            text: index < 0 ? "Inbox" : `Inbox, ${exact(offset + index + 1)} of ${exact(total)}`,
          }}
          dueMs={approvalDueMs(current, policies)}
          onDecided={next}
        />
      ) : gone !== undefined ? (
        <JobGone key={openId} job={gone} onBack={next} />
      ) : (
        <article className="decision">
          {openId || total > 0 ? (
            <Loading />
          ) : (
            <Empty title={`No jobs are waiting for approval${inQueue}`}>
              Held jobs and questions from steps appear here, so that you can approve or reject them.
            </Empty>
          )}
        </article>
      )}
    </div>
  );
}

function QueueChoice({ queue, queues }: { queue: string; queues: readonly HeldQueue[] }) {
  const choices = queues
    .map((one) => ({ value: one.queue, label: `${one.queue} (${exact(one.jobs)})` }))
    .sort((a, b) => (a.value < b.value ? -1 : 1));
  return (
    <Choice
      label="Queue"
      value={queue}
      choices={[{ value: "", label: "All queues" }, ...choices]}
      onChoose={(name) => navigate(inboxAt(name))}
    />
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

/** Returns the time since which a job has been waiting for a decision. */
const heldMs = (job: JobSummary): number => msOf(job.heldAt) ?? msOf(job.createdAt) ?? 0;

interface ItemProps {
  job: JobSummary;
  to: string;
  isCurrent: boolean;
  now: number;
  /** When an approval policy expects a decision. */
  dueMs?: number;
}

function Item({ job, to, isCurrent, now, dueMs }: ItemProps) {
  const isAsking = job.why?.code === ExplainReasonCode.WAITS_FOR_STEP;
  const deadlineMs = isAsking && explicitDeadline(heldMs(job), msOf(job.why?.until));
  return (
    <li aria-current={isCurrent || undefined}>
      <Link to={to}>
        <b>{approvalRequestText(job)}</b>
        <span className="n faint">
          {dueMs !== undefined && dueMs <= now && <span className="tone s-dead">overdue, </span>}
          <Age since={heldMs(job)} />
        </span>
        <span className="muted">
          {job.queue}
          {job.holds[0]?.actor && ` · held by ${job.holds[0].actor}`}
          {deadlineMs && <span className="tone s-held"> · {duration(deadlineMs - now)} left</span>}
        </span>
        <span className="n muted">{job.costUsd > 0 && money(job.costUsd)}</span>
      </Link>
    </li>
  );
}
