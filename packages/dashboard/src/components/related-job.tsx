// Summarizes a job that is related to the current page, as a line of text or as a node of a graph.
import { ConnectError, Code as ErrorCode } from "@connectrpc/connect";
import { ExplainReasonCode as Code, ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { createContext, useContext } from "react";
import { describeError } from "../api/errors.js";
import { useNow } from "../api/server-status.js";
import { useLive } from "../live/use-live.js";
import { Link } from "../router/link.js";
import { at } from "../router/location.js";
import type { StateName } from "../words/states.js";
import { reasonText } from "../words/why.js";
import { StateMark } from "./data.js";
import { GraphCard } from "./graph.js";
import { JobLink } from "./job-link.js";

function useJobStatus(jobId: string) {
  const { data, error } = useLive(ExplainService.method.explainJob, { jobId }, { everyMs: 5000 });
  const reason = data?.reasons[0];
  const isBlocked = reason?.code === Code.WAITS_FOR_JOBS || reason?.code === Code.DEPENDENCY_FAILED;
  const isGone = error !== null && ConnectError.from(error).code === ErrorCode.NotFound;
  const fault = error && (isGone ? "This job does not exist, or was deleted." : describeError(error).title);
  return { data, reason, fault, state: isBlocked ? "blocked" : (data?.state as StateName) };
}

/** A job as a node of a graph. `label` says what the job is in that graph, like `Step 2`. */
export function JobCard({ id, label, isCurrent }: { id: string; label: string; isCurrent?: boolean }) {
  const { data, fault, state } = useJobStatus(id);
  if (fault || !data) return <GraphCard title={id} note={fault || label} />;
  return (
    <GraphCard
      title={data.queue}
      note={`${label} · ${state.replace("_", " ")}`}
      state={state}
      isCurrent={isCurrent}
      to={at("jobs", id)}
    />
  );
}

/** The ID of the job that the surrounding panel explains as the root cause. Its line does not repeat the reason. */
export const RootCauseContext = createContext<string | undefined>(undefined);

/**
 * One line about another job: its state, its queue and why it is not running. If that job is blocked too, the lines below
 * follow its first unfinished dependency towards the root cause, for up to `depthLeft` levels.
 */
export function RelatedJob({ id, depthLeft = 0 }: { id: string; depthLeft?: number }) {
  const { data, reason, fault, state } = useJobStatus(id);
  const now = useNow();
  const isRootCause = useContext(RootCauseContext) === id;
  const blocker = state === "blocked" && depthLeft > 0 ? reason?.jobIds[0] : undefined;
  return (
    <>
      <p className="related-job" aria-busy={!data && !fault}>
        <JobLink id={id} />
        {fault ? (
          <span className="muted">{fault}</span>
        ) : (
          data && (
            <>
              <StateMark state={state} />
              <Link to={at("queues", data.queue)}>{data.queue}</Link>
              {reason && !isRootCause && <span className="muted">{reasonText(reason, now)}</span>}
            </>
          )
        )}
      </p>
      {blocker !== undefined && (
        <div className="blocker">
          <RelatedJob id={blocker} depthLeft={depthLeft - 1} />
        </div>
      )}
    </>
  );
}
