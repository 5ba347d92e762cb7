// The parked workflows, grouped by the error that has parked them. One fix usually lets a whole group continue.
import { skipToken } from "@connectrpc/connect-query";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { type ErrorGroup, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { useState } from "react";
import { useSession } from "../../api/session.js";
import { ActionButton } from "../../components/button.js";
import { Age, Amount } from "../../components/data.js";
import { Failed } from "../../components/panel-state.js";
import { type Column, DataTable, useStableOrder } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { jobsWhere } from "../../words/addresses.js";
import { exactly } from "../../words/conditions.js";
import { count } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { PlanDialog } from "../bulk/plan-dialog.js";
import { CauseText } from "../failures/cause-text.js";

const { countJobs } = SearchService.method;
const { listErrorGroups } = StatsService.method;

interface Row {
  jobs: bigint;
  /** The search for the row's jobs. */
  query: string;
  /** It is missing while it loads, and if the server no longer lists the error. */
  group?: ErrorGroup;
}

/** Returns how many workflows are parked in a queue, or in all queues if its name is empty. */
export function useParkedCount(queue: string): bigint {
  const queues = usePolled("queues") ?? [];
  return queues.reduce((sum, { name, parked }) => (queue === "" || name === queue ? sum + parked : sum), 0n);
}

export function Parked({ queue, parked }: { queue: string; parked: bigint }) {
  const session = useSession();
  const [retried, setRetried] = useState<string>();
  const request = { filter: { queue, state: ["parked"] }, by: ["error_group"], limit: 100 };
  const counted = useLive(countJobs, parked > 0n && session.may(countJobs) ? request : skipToken);
  const counts = counted.data?.counts ?? [];
  const ids = counts.map(({ value }) => value).sort();
  const listed = useLive(listErrorGroups, ids.length > 0 && session.may(listErrorGroups) ? { ids } : skipToken);
  const others = counts.reduce((left, { count: jobs }) => left - jobs, counted.data?.total ?? 0n);
  const all = `state:parked${queue && ` queue:${exactly(queue)}`}`;
  const groups = counts.map(({ value, count: jobs }) => ({
    jobs,
    query: `${all} error_group:${value}`,
    group: listed.data?.groups.find(({ id }) => id === value),
  }));
  const rows = useStableOrder<Row>(groups, ({ query }) => query, queue);
  const retry: Column<Row> = {
    title: "Actions",
    quiet: true,
    phone: 3,
    number: true,
    className: "over",
    cell: ({ jobs, query }) => (
      <ActionButton method={BulkService.method.bulk} icon="retrying" onClick={() => setRetried(query)}>
        Retry {count(jobs, "job")}
      </ActionButton>
    ),
  };
  return (
    <>
      {parked > 0n && (
        <section className="parked" aria-label="Parked workflows">
          <div className="toolbar">
            <h2>Parked</h2>
            <span className="muted">Fix the cause, then retry to continue.</span>
            <Link className="t-12 link" to={jobsWhere(all)}>
              View jobs
            </Link>
            {rows.length > 1 && (
              <ActionButton method={BulkService.method.bulk} icon="retrying" onClick={() => setRetried(all)}>
                Retry all
              </ActionButton>
            )}
          </div>
          {counted.error ? (
            <Failed error={counted.error} />
          ) : (
            <DataTable
              label="Errors of parked workflows"
              layout="t-parked"
              columns={[...columns, retry]}
              rows={rows}
              idOf={({ query }) => query}
            />
          )}
          {(others > 0n || counted.data?.atLeast) && (
            <p className="table-note">
              {counted.data?.atLeast && `Only the first ${count(counted.data.total, "job")} were counted. `}
              {others > 0n && `The list leaves out ${count(others, "job")} with other errors. `}
              <Link className="link" to={jobsWhere(all)}>
                View all parked jobs
              </Link>
            </p>
          )}
        </section>
      )}
      {retried && <PlanDialog action="retry" scope={{ query: retried }} onClose={() => setRetried(undefined)} />}
    </>
  );
}

const columns: Column<Row>[] = [
  {
    title: "Error",
    phone: 1,
    wraps: true,
    className: "name",
    cell: ({ group, query }) => (
      <Link to={jobsWhere(query)}>{group ? <CauseText group={group} /> : "Unlisted error"}</Link>
    ),
  },
  { title: "Queue", phone: 2, className: "muted", cell: ({ group }) => group?.queue },
  { title: "Jobs", number: true, cell: ({ jobs }) => <Amount value={jobs} /> },
  { title: "Last seen", number: true, cell: ({ group }) => <Age since={msOf(group?.lastAt)} /> },
];
