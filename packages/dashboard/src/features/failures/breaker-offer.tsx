// Offers a circuit breaker for a queue in which one error has killed many jobs within a short time.
import { skipToken } from "@connectrpc/connect-query";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { type Limit, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import type { ErrorGroup } from "@corvo/gen/corvo/v1/stats_pb.js";
import { matchesPattern } from "@corvo/sdk/where";
import { useState } from "react";
import { useSession } from "../../api/session.js";
import { ActionButton } from "../../components/button.js";
import { useLive } from "../../live/use-live.js";
import { msOf } from "../../words/time.js";
import { LimitDialog } from "../limits/dialogs.js";

const { listLimits, putLimit } = LimitService.method;
const manyJobs = 10;
const halfHourMs = 1_800_000;

function looksLikeOutage({ kind, dead, firstAt, lastAt, trend }: ErrorGroup): boolean {
  if (dead < manyJobs || (kind !== FailureKind.HANDLER && kind !== FailureKind.TIME_LIMIT)) return false;
  // The trend counts attempts in half hours, and shows the outages of an error that has also occurred at other times.
  return msOf(lastAt)! - msOf(firstAt)! <= halfHourMs || Math.max(...trend) >= 3 * manyJobs;
}

export function BreakerOffer({ group }: { group: ErrorGroup }) {
  const { queue } = group;
  const [dialog, setDialog] = useState<{ edited?: Limit }>();
  // A limit belongs to the selected namespace, so it cannot list the queue of another one.
  const isOffered = useSession().may(listLimits) && looksLikeOutage(group) && !queue.includes("::");
  const { data } = useLive(listLimits, isOffered ? {} : skipToken);
  if (!isOffered || data === undefined) return null;
  const listing = data.limits.filter(({ queues }) => queues.includes(queue));
  const matching = data.limits.filter(({ patterns }) => patterns.some((pattern) => matchesPattern(pattern, queue)));
  return (
    <>
      {![...listing, ...matching].some(({ breaker }) => breaker) && (
        <>
          <p>If this was an outage, a circuit breaker lets jobs wait out the next one instead of dying.</p>
          <p className="acts">
            {/* A new limit would miss the jobs that name one of the queue's limits. */}
            <ActionButton method={putLimit} onClick={() => setDialog({ edited: listing[0] })}>
              Add a circuit breaker
            </ActionButton>
          </p>
        </>
      )}
      {dialog && <LimitDialog edited={dialog.edited} breakerFor={queue} onClose={() => setDialog(undefined)} />}
    </>
  );
}
