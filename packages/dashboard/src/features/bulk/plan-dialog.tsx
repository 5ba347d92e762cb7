// The dialog that previews the jobs that a bulk action would change.
import { fromJson, type JsonObject } from "@bufbuild/protobuf";
import { useQuery } from "@connectrpc/connect-query";
import { type BulkGroup, BulkService, type PreviewBulkResponse } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { type JobSummary, SearchFilterSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { termsOf, whereFilter } from "@corvo/sdk/where";
import { type ReactNode, useMemo, useRef, useState } from "react";
import { serverNow } from "../../api/server-status.js";
import { DamagedJobs } from "../../components/damaged-jobs.js";
import { Dialog } from "../../components/dialog.js";
import { Failed } from "../../components/panel-state.js";
import { Link } from "../../router/link.js";
import { jobsWhere } from "../../words/addresses.js";
import { withErrorMessage } from "../../words/conditions.js";
import { count, exact } from "../../words/numbers.js";
import { obstacleText } from "../../words/operations.js";
import { clock } from "../../words/time.js";
import { actionWords, type BulkAction } from "./actions.js";
import { Canary } from "./canary.js";
import { DecideDialog } from "./decide-dialog.js";
import { HoldList } from "./hold-list.js";
import { OneAtATime } from "./one-at-a-time.js";
import { Pace, Plan } from "./plan.js";
import { SelectedPlan } from "./selected-plan.js";

/** The target of a bulk action: the selected jobs, or all jobs that match a query. */
export type Scope = { selected: readonly JobSummary[] } | Matches;

interface Matches {
  query: string;
  /** The reference time for `age` filters in the query. Defaults to when the dialog opens. */
  nowMs?: number;
}

export interface PlanProps {
  action: BulkAction;
  scope: Scope;
  onClose(): void;
  onDone?(): void;
}

/** Previews a bulk action, then applies it to exactly the jobs that were counted. */
export function PlanDialog({ scope, ...given }: PlanProps) {
  const [force, onForce] = useState(false);
  const [message, onMessage] = useState("");
  const props = { ...given, force, onForce };
  if ("query" in scope) {
    const query = withErrorMessage(withRetriedStates(given.action, scope.query), message);
    return <Matching key={message} {...props} {...scope} query={query} message={message} onMessage={onMessage} />;
  }
  const { action } = props;
  if (action === "approve" || action === "reject") return <DecideDialog {...props} {...scope} action={action} />;
  return <SelectedPlan {...props} {...scope} />;
}

/** A retry must name its states. If the search has none, it means the jobs that have failed for good. */
function withRetriedStates(action: BulkAction, query: string): string {
  const lacksStates = action === "retry" && !termsOf(query).some(({ name }) => name === "state");
  return lacksStates ? `${query} state:dead,parked` : query;
}

/** The message of an error group to which the person has narrowed the action, or an empty string. */
interface Narrowing {
  message: string;
  onMessage(message: string): void;
}

interface MatchingProps extends Omit<PlanProps, "scope">, Matches, Narrowing {
  force: boolean;
  onForce(force: boolean): void;
}

function Matching({ query, nowMs, message, onMessage, ...props }: MatchingProps) {
  const filter = useMemo(
    () => fromJson(SearchFilterSchema, whereFilter(query, nowMs ?? serverNow()) as JsonObject),
    [query, nowMs],
  );
  const { data, error } = useQuery(
    BulkService.method.previewBulk,
    { action: props.action, filter, force: props.force },
    { staleTime: Number.POSITIVE_INFINITY, gcTime: 0, meta: { keepsRows: true } },
  );
  const [tried, setTried] = useState(false);
  const [minutes, setMinutes] = useState("");
  if (error)
    return (
      <Dialog title="The jobs could not be counted" onClose={props.onClose}>
        <Failed error={error} />
      </Dialog>
    );
  const left = data && data.eligible - (tried ? 1n : 0n);
  const canTry = props.action === "retry" && data !== undefined && data.eligible > 1n && data.sample[0] !== undefined;
  return (
    <Plan
      {...props}
      jobs={left}
      request={{ token: data?.token, unchanged: true }}
      again={{ filter, expectedCount: data?.count }}
      where={query}
      minutes={minutes}
      steps={
        data && (
          <>
            <Counted preview={data} action={props.action} query={query} left={left ?? 0n}>
              <HoldList holds={data.holds} jobs={data.eligible} />
              <ErrorMessages preview={data} message={message} onMessage={onMessage} />
              <OneAtATime jobs={undecidable(props.action, data)} onLeave={props.onClose} />
            </Counted>
            {canTry && (
              <li className={tried ? "done" : "next"}>
                <h3>
                  Test with one job <span className="muted">optional</span>
                </h3>
                <Canary
                  jobId={data.sample[0]}
                  states={data.groups.map(({ state }) => state)}
                  onTried={() => setTried(true)}
                />
              </li>
            )}
          </>
        )
      }
    >
      {props.action === "retry" && <Pace jobs={Number(left ?? 0n)} minutes={minutes} onMinutes={setMinutes} />}
    </Plan>
  );
}

/** Counts the jobs that a decision skips although they are held. */
function undecidable(action: BulkAction, { groups, eligible }: PreviewBulkResponse): bigint {
  if (action !== "approve" && action !== "reject") return 0n;
  return groups.reduce((held, { state, count: jobs }) => (state === "held" ? held + jobs : held), 0n) - eligible;
}

const groupsShown = 4;

const stateText = ({ state, holdKind }: BulkGroup): string =>
  [state.replace("_", " "), holdKind].filter(Boolean).join(", ");

/** Lists the messages of an error group, and lets the person narrow the action to one of them. */
function ErrorMessages({ preview, message, onMessage }: Narrowing & { preview: PreviewBulkResponse }) {
  const { errorMessages } = preview;
  const others = errorMessages.reduce((left, { count: jobs }) => left - jobs, preview.count);
  if (errorMessages.length === 0 && message === "") return null;
  return (
    <ul className="messages" aria-label="Error messages">
      {errorMessages.map(({ message: text, count: jobs }) => (
        <li key={text}>
          <span>{text || "(no text)"}</span>
          <span className="n">{exact(jobs)}</span>
          {errorMessages.length > 1 && text !== "" && (
            <button
              type="button"
              className="btn quiet"
              aria-label={`Only these: ${text}`}
              onClick={() => onMessage(text)}
            >
              Only these
            </button>
          )}
        </li>
      ))}
      {others > 0n && <li className="muted">and {count(others, "more job")}</li>}
      {message !== "" && (
        <li>
          <span className="muted">Jobs with other messages are left out.</span>
          <button type="button" className="btn quiet" onClick={() => onMessage("")}>
            Include all
          </button>
        </li>
      )}
    </ul>
  );
}

interface CountedProps {
  preview: PreviewBulkResponse;
  action: BulkAction;
  query: string;
  /** The eligible jobs, without one that was retried as a test. */
  left: bigint;
  children: ReactNode;
}

/** Shows the jobs that the preview has found. */
function Counted({ preview, action, query, left, children }: CountedProps) {
  const at = useRef(serverNow()).current;
  const { count: found, eligible, groups } = preview;
  return (
    <li className="done">
      <h3>
        Jobs counted <span className="muted">at {clock(at, at)}</span>
      </h3>
      <dl className="sums">
        <div>
          <dt>Matching</dt>
          <dd>{exact(found)}</dd>
        </div>
        <div>
          <dt>To {actionWords[action].verb.toLowerCase()}</dt>
          <dd>{exact(left)}</dd>
        </div>
        {found > eligible && (
          <div>
            <dt>Skipped</dt>
            <dd>
              {exact(found - eligible)} <small>{obstacleText(action)}</small>
            </dd>
          </div>
        )}
      </dl>
      {groups.length > 0 && (
        <ul className="plan-groups">
          {groups.slice(0, groupsShown).map((group) => (
            <li key={group.queue + stateText(group)}>
              <span>{group.queue}</span>
              <span className="muted">{stateText(group)}</span>
              <span className="n">{exact(group.count)}</span>
            </li>
          ))}
          {groups.length > groupsShown && (
            <li className="muted">and {count(groups.length - groupsShown, "more group")}</li>
          )}
        </ul>
      )}
      {children}
      <DamagedJobs ids={preview.damagedJobIds} />
      <p className="muted">
        Only these jobs are affected. Jobs that change before you confirm are skipped.{" "}
        <Link className="link" to={jobsWhere(query)}>
          View jobs
        </Link>
      </p>
    </li>
  );
}
