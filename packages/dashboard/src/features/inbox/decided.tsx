// What the inbox says about decisions that have been made: on the open job, and in the last day.
import { skipToken } from "@connectrpc/connect-query";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useNow } from "../../api/server-status.js";
import { useSession } from "../../api/session.js";
import { Button } from "../../components/button.js";
import { Icon } from "../../components/icon.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { eventWords } from "../../words/events.js";
import { exact } from "../../words/numbers.js";
import { stateName } from "../../words/states.js";
import { clock } from "../../words/time.js";

const { listEvents } = EventService.method;
const dayMs = 86_400_000;
const decisions = ["approved", "rejected", "revised"];
const msOfEvent = ({ atNs }: SubscribeEvent): number => Number(atNs / 1_000_000n);

const byAndAt = (event: SubscribeEvent, now: number): string =>
  `${event.actor && `by ${event.actor} `}at ${clock(msOfEvent(event), now, { seconds: false })}`;

/** Replaces a job that is no longer held, usually because another user has decided on it. */
export function JobGone({ job, onBack }: { job: JobSummary | null; onBack(): void }) {
  const may = useSession().may(listEvents);
  const request =
    job && may ? { jobIds: [job.id], types: [...decisions, "held"], newestFirst: true, limit: 1 } : skipToken;
  const [last] = useLive(listEvents, request, { everyMs: false }).data?.events ?? [];
  const now = useNow();
  return (
    <article className="decision">
      <div className="choices bar-head">
        <h2 className="title">{job ? "This job is not waiting for approval" : "This job does not exist"}</h2>
        {job ? (
          <p className="muted">
            {last && last.type !== "held" && `${eventWords(last).title} ${byAndAt(last, now)}. `}
            It is now {stateName(job.state).replace("_", " ")}.
          </p>
        ) : (
          <p className="muted">It was deleted, or it belongs to another namespace.</p>
        )}
        <p className="acts">
          <Button onClick={onBack}>Back to the inbox</Button>
          {job && (
            <Link className="btn" to={at("jobs", job.id)}>
              Open job
            </Link>
          )}
        </p>
      </div>
    </article>
  );
}

/** Counts the decisions of the last day. */
export function Decided({ now }: { now: number }) {
  const request = useSession().may(listEvents) ? { types: decisions, newestFirst: true, limit: 1000 } : skipToken;
  const { data } = useLive(listEvents, request, { everyMs: 30_000 });
  const decided = data?.events.filter((event) => now - msOfEvent(event) < dayMs) ?? [];
  if (data === undefined || decided.length === 0) return null;
  // The count is complete if it has reached an older decision, or the first event of all.
  const isComplete = decided.length < data.events.length || (data.nextBeforeSeq === 0n && data.firstSeq <= 1n);
  return (
    <p className="done">
      <Icon name="completed" small />
      {`${isComplete ? "" : "At least "}${exact(decided.length)} reviewed in the last 24 hours, most recently ${byAndAt(decided[0], now)}`}
    </p>
  );
}
