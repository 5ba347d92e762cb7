// The page that lists job errors, grouped by similarity.
import { type ErrorGroup, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { corvo } from "../../api/shell.js";
import { Choice } from "../../components/choice.js";
import { Age, Amount, SparkBars } from "../../components/data.js";
import { PageHead } from "../../components/page-head.js";
import { offsetOf, Pager } from "../../components/pager.js";
import { Empty, LoadingLive } from "../../components/panel-state.js";
import { type Column, DataTable, useStableOrder } from "../../components/table.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { useQueryParameter, withQuery } from "../../router/location.js";
import { jobsWhere } from "../../words/addresses.js";
import { count, exact } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { failedText } from "../../words/workflows.js";
import { Cause } from "./cause.js";
import { CauseText } from "./cause-text.js";
import { groupsPerPage, useGroup, useGroups } from "./use-groups.js";

/** Errors seen within this time count as ongoing. */
const recentMs = 10 * 60_000;

/** A cause that has come back after it was resolved is open again. */
const stateOf = ({ state }: ErrorGroup): string => (state === "regressed" ? "open" : state);

/** Sorts open errors with dead jobs first, then by when they were last seen. */
function mostImportant(a: ErrorGroup, b: ErrorGroup): number {
  const isOpen = (group: ErrorGroup): number => Number(stateOf(group) === "open" && group.dead > 0n);
  return isOpen(b) - isOpen(a) || (msOf(b.lastAt) ?? 0) - (msOf(a.lastAt) ?? 0);
}

const states = [
  { value: "open", label: "Open" },
  { value: "muted", label: "Muted" },
  { value: "resolved", label: "Resolved" },
  { value: "all", label: "All states" },
];
const periods = [
  { value: "", label: "Any time", ms: undefined },
  { value: "1h", label: "Last hour", ms: 3_600_000 },
  { value: "24h", label: "Last 24 hours", ms: 86_400_000 },
];

export default function FailuresPage() {
  const [from, setFrom] = useQueryParameter("from", "0");
  const offset = offsetOf(from);
  const page = useGroups(offset);
  const [chosen] = useQueryParameter("group");
  const isUnlisted = page.groups?.every(({ id }) => id !== chosen);
  const unlisted = useGroup(isUnlisted ? chosen : "");
  const groups = page.groups?.concat(unlisted ?? []).sort(mostImportant);
  const [state, setState] = useQueryParameter("state", "open");
  const [within, setWithin] = useQueryParameter("within");
  const now = useNow();
  const sinceMs = now - (periods.find(({ value }) => value === within)?.ms ?? now);
  const shown = groups?.filter(
    (group) =>
      group.id === chosen || ((state === "all" || stateOf(group) === state) && (msOf(group.lastAt) ?? 0) >= sinceMs),
  );
  return (
    <>
      <PageHead
        title="Failures"
        call={call(StatsService.method.listErrorGroups, {}, corvo("error", "list"))}
        summary={groups && offset === 0 && <Summary groups={groups} />}
      >
        <Choice label="Error state" value={state} choices={states} onChoose={setState} />
        <Choice label="Last seen" value={within} choices={periods} onChoose={setWithin} />
      </PageHead>
      {page.groups && page.total !== undefined && (
        <Pager
          offset={offset}
          rows={page.groups.length}
          total={page.total}
          pageSize={groupsPerPage}
          onTurn={(next) => setFrom(String(next), true)}
        />
      )}
      {unlisted === null && (
        <p className="table-note">
          <b>The error that you have opened no longer has any jobs.</b>
        </p>
      )}
      {groups === undefined || shown === undefined ? (
        <LoadingLive needs={[StatsService.method.listErrorGroups]} />
      ) : groups.length === 0 ? (
        <Empty title="No errors">When attempts fail, their errors appear here, grouped by cause.</Empty>
      ) : shown.length === 0 ? (
        <Empty title="No errors match these filters">
          Change the state or time filter to see {count(groups.length, "other error")}.
        </Empty>
      ) : (
        <Causes key={state + within + from} groups={shown} chosen={chosen} />
      )}
    </>
  );
}

function Causes({ groups, chosen }: { groups: readonly ErrorGroup[]; chosen: string }) {
  const rows = useStableOrder(groups, ({ id }) => id, "importance");
  // Another error must never take the place of the chosen one, because its Retry would run other jobs.
  const current = chosen === "" ? rows[0] : rows.find(({ id }) => id === chosen);
  return (
    <>
      <DataTable
        label="Errors"
        layout="t-causes"
        columns={columns}
        rows={rows}
        idOf={({ id }) => id}
        selected={new Set([current?.id ?? ""])}
      />
      {current && <Cause key={current.id} group={current} isChosen={current.id === chosen} />}
    </>
  );
}

/** The numbers of jobs come from the queues, because a job that is rejected or expires dies without joining a group. */
function Summary({ groups }: { groups: readonly ErrorGroup[] }) {
  const now = useNow();
  const queues = usePolled("queues");
  if (queues === undefined) return null;
  const dead = queues.reduce((sum, queue) => sum + queue.dead, 0n);
  const parked = queues.reduce((sum, queue) => sum + queue.parked, 0n);
  const recent = groups.filter(({ lastAt }) => now - (msOf(lastAt) ?? 0) < recentMs).length;
  return (
    <>
      <b>{failedText(dead, parked) || "There are no dead jobs"}.</b>{" "}
      {recent > 0 && `${count(recent, "error")} occurred in the last 10 minutes. `}
      {dead > 0n && (
        <>
          Jobs that expired or were rejected while held appear only among{" "}
          <Link className="link" to={jobsWhere("state:dead")}>
            all dead jobs
          </Link>
          .
        </>
      )}
    </>
  );
}

const columns: Column<ErrorGroup>[] = [
  {
    title: "Error",
    phone: 1,
    wraps: true,
    className: "name",
    cell: (group) => (
      <Link to={withQuery("failures", { group: group.id })}>
        <CauseText group={group} />
      </Link>
    ),
  },
  { title: "Queue", phone: 2, className: "muted", cell: ({ queue }) => queue },
  { title: "Jobs died", phone: 3, number: true, cell: ({ dead }) => <Amount value={dead} /> },
  { title: "Occurrences", number: true, className: "muted", cell: ({ failures }) => exact(failures) },
  {
    title: "Last 24 hours",
    cell: ({ trend, dead }) => <SparkBars values={trend} tone={dead > 0n ? "dead" : "pending"} />,
  },
  { title: "First seen", number: true, className: "muted", cell: ({ firstAt }) => <Age since={msOf(firstAt)} /> },
  { title: "Last seen", number: true, phone: 4, cell: ({ lastAt }) => <Age since={msOf(lastAt)} /> },
];
