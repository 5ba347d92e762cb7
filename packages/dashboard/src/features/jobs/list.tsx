// The list of jobs, with selection and loading of further pages.

import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { useEffect, useRef, useState } from "react";
import { useNow } from "../../api/server-status.js";
import { Button } from "../../components/button.js";
import { DamagedJobs } from "../../components/damaged-jobs.js";
import { StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { Icon } from "../../components/icon.js";
import { JsonView } from "../../components/json-view.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { Link } from "../../router/link.js";
import { at, navigate } from "../../router/location.js";
import { isShortcut } from "../../shell/keys.js";
import { jobsWhere } from "../../words/addresses.js";
import { exact } from "../../words/numbers.js";
import { stateName } from "../../words/states.js";
import { summaryText } from "../../words/why.js";
import type { BulkAction } from "../bulk/actions.js";
import { PlanDialog, type Scope } from "../bulk/plan-dialog.js";
import { BulkBar } from "./bulk-bar.js";
import { columnsNamed } from "./columns.js";
import { keySearches, readQuery } from "./query.js";
import type { ListedJob } from "./rows.js";
import type { useJobs } from "./use-jobs.js";

interface Props {
  jobs: ReturnType<typeof useJobs>;
  query: string;
  /** The reference time for `age` filters in the query. */
  nowMs: number;
  /** The titles of the visible columns. */
  columns: readonly string[];
}

/** The jobs of a search, to read and to select. */
export function JobList({ jobs: found, query, nowMs, columns }: Props) {
  const { list, jobs, facts } = found;
  const [ticks, setTicks] = useState<Ticks>(new Map());
  const all = ticks === "all";
  const selected = tickedOf(jobs ?? [], ticks);
  // The scope is kept with the action, because the list goes on changing behind the dialog.
  const [plan, setPlan] = useState<{ action: BulkAction; scope: Scope }>();
  const clear = (): void => setTicks(new Map());
  const asSelected = (ids: ReadonlySet<string>): JobSummary[] =>
    (jobs ?? []).filter(({ job }) => ids.has(job.id)).map(({ job }) => (all ? job : (ticks.get(job.id) ?? job)));
  const select = (ids: ReadonlySet<string>): void => setTicks(new Map(asSelected(ids).map((job) => [job.id, job])));
  return (
    <div className="job-list">
      <NewJobsButton found={found} />
      <DamagedJobs className="list-end" ids={list.data?.pages.flatMap((page) => page.damagedJobIds) ?? []} />
      {list.data?.pages.some((page) => page.skippedEncoded) && (
        <p role="note" className="list-end">
          Jobs with encoded payloads were not searched, because the server cannot read them.
        </p>
      )}
      <Loaded query={{ ...list, data: jobs }}>
        {(rows) =>
          rows.length === 0 && !list.hasNextPage ? (
            <NoJobs query={query} />
          ) : (
            <>
              <DataTable
                label="Jobs"
                layout="t-jobs"
                columns={[selection(rows, selected, select), ...columnsNamed(columns)]}
                rows={rows}
                idOf={({ job }) => job.id}
                rowClass={({ gone }) => (gone ? "gone" : "")}
                selected={selected}
                onDrawn={found.onDrawn}
                total={facts?.totalAtLeast ? -1 : Number(facts?.total ?? -1)}
              />
              <More list={list} />
            </>
          )
        }
      </Loaded>
      {(selected.size > 0 || all) && (
        <BulkBar
          selected={all ? undefined : selected.size}
          areHeld={selected.size > 0 && asSelected(selected).every(({ holds }) => holds.length > 0)}
          onAct={(action) => setPlan({ action, scope: all ? { query, nowMs } : { selected: asSelected(selected) } })}
          onAll={query === "" ? undefined : () => setTicks("all")}
          onClear={clear}
        />
      )}
      <Peek rows={jobs ?? []} />
      {plan && <PlanDialog {...plan} onClose={() => setPlan(undefined)} onDone={clear} />}
    </div>
  );
}

/** The jobs by ID as they were when the user selected them, or `all` for every matching job, even if it is not loaded. */
type Ticks = ReadonlyMap<string, JobSummary> | "all";

/** The rows that show a tick. A job that has left the list is not among them. */
function tickedOf(rows: readonly ListedJob[], ticks: Ticks): ReadonlySet<string> {
  const ticked = rows.filter(({ job, gone }) => (ticks === "all" ? !gone : ticks.has(job.id)));
  return new Set(ticked.map(({ job }) => job.id));
}

/** A button that loads newly matching jobs. They are not inserted automatically, so that rows do not move. */
export function NewJobsButton({ found: { newer, readAgain } }: { found: ReturnType<typeof useJobs> }) {
  if (!newer) return null;
  return (
    <button type="button" className="fresh" data-key="n" onClick={readAgain}>
      <Icon name="up" small />
      {newer >= 100 ? "100 or more" : newer} new <kbd aria-hidden>N</kbd>
    </button>
  );
}

/** A column of checkboxes. With the shift key, a click selects all rows up to there. */
function selection(
  rows: readonly ListedJob[],
  selected: ReadonlySet<string>,
  onChange: (selected: ReadonlySet<string>) => void,
): Column<ListedJob> {
  const ids = rows.map(({ job }) => job.id);
  const toggle = (id: string, through: boolean): void => {
    const next = new Set(selected);
    const last = ids.findLastIndex((each) => selected.has(each));
    const here = ids.indexOf(id);
    if (through && last !== -1)
      for (const each of ids.slice(Math.min(last, here), Math.max(last, here) + 1)) next.add(each);
    else if (!next.delete(id)) next.add(id);
    onChange(next);
  };
  const every = ids.length > 0 && ids.every((id) => selected.has(id));
  return {
    title: "Select",
    width: "16px",
    className: "over",
    head: (
      <input
        type="checkbox"
        className="check"
        aria-label="Select all loaded jobs"
        checked={every}
        disabled={ids.length === 0}
        onChange={() => onChange(new Set(every ? [] : ids))}
      />
    ),
    cell: ({ job }) => (
      <input
        type="checkbox"
        className="check"
        aria-label={`Select ${job.id}`}
        checked={selected.has(job.id)}
        onClick={(event) => toggle(job.id, event.shiftKey)}
        readOnly
      />
    ),
  };
}

function NoJobs({ query }: { query: string }) {
  if (query !== "")
    return (
      <Empty title="No matching jobs">
        Remove a filter to see more jobs.
        {keySearches(readQuery(query, 0)).map(({ kind, text }) => (
          <span key={kind}>
            <br />
            <Link to={jobsWhere(text)}>Search by {kind} instead</Link>
          </span>
        ))}
      </Empty>
    );
  return (
    <Empty title="No jobs yet" command={`corvo enqueue hello '{"hi":1}'`}>
      Enqueue a job and it will appear here.
    </Empty>
  );
}

/** A search of many jobs stops early several times a second. After this many times, the user decides to go on. */
const partialPagesMax = 8;

/** Loads the next page when the user scrolls near the bottom of the list. */
function More({ list }: { list: ReturnType<typeof useJobs>["list"] }) {
  const end = useRef<HTMLDivElement>(null);
  const { hasNextPage, isFetchingNextPage, fetchNextPage, data, error } = list;
  const pages = data?.pages ?? [];
  const isPartial = pages.at(-1)?.partial === true;
  const isPaused = isPartial && pages.filter(({ partial }) => partial).length % partialPagesMax === 0;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a page without rows must start the next request too
  useEffect(() => {
    if (!hasNextPage || isFetchingNextPage || isPaused || error) return;
    const watcher = new IntersectionObserver(([entry]) => entry.isIntersecting && void fetchNextPage(), {
      rootMargin: "1500px",
    });
    watcher.observe(end.current!);
    return () => watcher.disconnect();
  }, [hasNextPage, isFetchingNextPage, isPaused, fetchNextPage, error, pages.length]);
  const loaded = pages.reduce((sum, page) => sum + page.jobs.length, 0);
  return (
    <div ref={end} className="list-end">
      {isPartial && <span role="status">Older jobs have not been searched yet. </span>}
      {hasNextPage ? (
        <Button kind="quiet" busy={isFetchingNextPage} onClick={() => void fetchNextPage()}>
          {isPartial ? "Keep searching" : "Show more"}
        </Button>
      ) : (
        `End of the list (${exact(loaded)} shown)`
      )}
    </div>
  );
}

/** The space bar shows the job whose link has the focus, without leaving the list. */
function Peek({ rows }: { rows: readonly ListedJob[] }) {
  const [id, setId] = useState<string>();
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const row = document.activeElement?.closest("a")?.closest<HTMLElement>(".t-jobs [data-row]");
      if (event.key !== " " || !row || !isShortcut(event)) return;
      event.preventDefault();
      setId(row.dataset.row);
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const row = id === undefined ? undefined : rows.find(({ job }) => job.id === id);
  return row && <JobPreview row={row} onClose={() => setId(undefined)} />;
}

function JobPreview({ row: { job }, onClose }: { row: ListedJob; onClose(): void }) {
  const now = useNow();
  return (
    <Dialog title={job.id} action="Open job" onAct={() => navigate(at("jobs", job.id))} onClose={onClose}>
      <p>
        <StateMark state={stateName(job.state)} chip /> {job.queue}
      </p>
      <p className="muted">{summaryText(job, now)}</p>
      <JsonView text={job.payloadJson} name={`${job.id}-payload`} isHidden={job.hiddenFields.includes("payload")} />
    </Dialog>
  );
}
