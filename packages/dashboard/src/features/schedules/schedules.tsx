// The page that lists and manages schedules.

import { useInfiniteQuery } from "@connectrpc/connect-query";
import { type Schedule, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { serverNow, useNow } from "../../api/server-status.js";
import { corvo } from "../../api/shell.js";
import { useAct, useActOnce } from "../../components/act.js";
import { ActionButton, Button } from "../../components/button.js";
import { Age, Amount, StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { Icon } from "../../components/icon.js";
import { Menu, type MenuItem } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { dueIn, exact } from "../../words/numbers.js";
import { pausedText } from "../../words/pauses.js";
import type { StateName } from "../../words/states.js";
import { clock, msOf } from "../../words/time.js";
import { ScheduleDialog } from "./schedule-dialog.js";

const { method } = ScheduleService;
const pauseCall = (name: string) => call(method.pauseSchedule, { name }, corvo("schedule", "pause", name));
const resumeCall = (name: string, pauseId: string) =>
  call(method.resumeSchedule, { name, pauseId }, corvo("schedule", "resume", name));
const runCall = (name: string) => call(method.runSchedule, { name }, corvo("schedule", "run", name));
const deleteCall = (name: string) => call(method.deleteSchedule, { name }, corvo("schedule", "delete", name));

export default function SchedulesPage() {
  const { all, error, refetch, hasNextPage, fetchNextPage } = useSchedules();
  const [toDelete, setToDelete] = useState<string>();
  const [edited, setEdited] = useState<Schedule>();
  const [adds, setAdds] = useState(false);
  const now = useNow();
  const next = all
    ?.map(({ name, nextRunAt }) => ({ name, ms: msOf(nextRunAt) ?? Number.POSITIVE_INFINITY }))
    .sort((a, b) => a.ms - b.ms)[0];
  return (
    <>
      <PageHead
        title="Schedules"
        call={call(method.listSchedules, {}, corvo("schedule", "list"))}
        count={all && `${exact(all.length)}${hasNextPage ? "+" : ""}`}
        summary={
          hasNextPage
            ? "Only some of the schedules are shown."
            : next &&
              (Number.isFinite(next.ms) ? (
                <>
                  <b>Next run: {next.name}</b> {dueIn(next.ms - now)}.
                </>
              ) : (
                <b>No runs are scheduled.</b>
              ))
        }
      >
        {hasNextPage && <Button onClick={() => void fetchNextPage()}>Show more</Button>}
        <ActionButton method={method.putSchedule} icon="plus" onClick={() => setAdds(true)}>
          Add schedule
        </ActionButton>
      </PageHead>
      <Loaded query={{ data: all, error, refetch }}>
        {(rows) =>
          rows.length === 0 && !hasNextPage ? (
            <Empty title="No schedules yet" command={`corvo schedule set nightly '30 2 * * *' reports.generate`}>
              A schedule enqueues a job at recurring times, like cron.
            </Empty>
          ) : (
            <DataTable
              label="Schedules"
              layout="t-schedules"
              columns={[
                ...columns,
                {
                  title: "Actions",
                  quiet: true,
                  className: "row-more",
                  cell: (schedule) => (
                    <Actions
                      schedule={schedule}
                      onEdit={() => setEdited(schedule)}
                      onDelete={() => setToDelete(schedule.name)}
                    />
                  ),
                },
              ]}
              rows={rows}
              idOf={({ name }) => name}
            />
          )
        }
      </Loaded>
      {adds && all && (
        <ScheduleDialog taken={hasNextPage ? "unknown" : all.map(({ name }) => name)} onClose={() => setAdds(false)} />
      )}
      {edited && <ScheduleDialog edited={edited} onClose={() => setEdited(undefined)} />}
      {toDelete !== undefined && <DeleteDialog name={toDelete} onClose={() => setToDelete(undefined)} />}
    </>
  );
}

/** The pages that were asked for, kept up to date. */
function useSchedules() {
  const { data, error, refetch, hasNextPage, fetchNextPage } = useInfiniteQuery(
    method.listSchedules,
    { limit: 1000, pageToken: "" },
    { pageParamKey: "pageToken", getNextPageParam: (page) => page.nextPageToken || undefined, refetchInterval: 5000 },
  );
  return { all: data?.pages.flatMap((page) => page.schedules), error, refetch, hasNextPage, fetchNextPage };
}

const columns: Column<Schedule>[] = [
  {
    title: "Schedule",
    phone: 1,
    cell: ({ name, description, set }) => (
      <>
        <b title={description}>{name}</b>
        {set !== "" && (
          <span className="muted" title={`Declared by the schedule set ${set}`}>
            {" "}
            from {set}
          </span>
        )}
      </>
    ),
  },
  {
    title: "Cron expression",
    phone: 2,
    cell: ({ cron, timezone }) => (
      <>
        <span className="mono">{cron}</span> <span className="muted">{timezone}</span>
      </>
    ),
  },
  { title: "Next run", phone: 3, cell: (schedule) => <Next schedule={schedule} /> },
  { title: "Queue", cell: ({ job }) => job && <Link to={at("queues", job.queue)}>{job.queue}</Link> },
  { title: "Latest outcomes", phone: 4, cell: (schedule) => <Outcomes schedule={schedule} /> },
  {
    title: "Last run",
    number: true,
    cell: ({ lastJobId, lastRunAt }) =>
      lastJobId === "" ? (
        <span className="zero">–</span>
      ) : (
        <Link to={at("jobs", lastJobId)}>
          <Age since={msOf(lastRunAt)} />
        </Link>
      ),
  },
  { title: "Runs", number: true, low: true, cell: ({ runs }) => <Amount value={runs} /> },
  { title: "Skipped", number: true, low: true, cell: ({ skipped }) => <Amount value={skipped} tone="held" /> },
];

/** Names the latest outcome, and shows the earlier ones as icons. */
function Outcomes({ schedule }: { schedule: Schedule }) {
  const [latest, ...earlier] = schedule.recentOutcomes as StateName[];
  if (latest === undefined) return <span className="zero">–</span>;
  const label = `Before that: ${earlier.join(", ")}`;
  return (
    <span className="outcomes">
      <StateMark state={latest} />
      {earlier.length > 0 && (
        <span role="img" aria-label={label} title={label}>
          {earlier.map((state, i) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: an outcome has nothing but its position
            <span key={i} className={`state s-${state}`}>
              <Icon name={state} small />
            </span>
          ))}
        </span>
      )}
    </span>
  );
}

function Next({ schedule: { paused, nextRunAt } }: { schedule: Schedule }) {
  const now = useNow();
  const ms = msOf(nextRunAt);
  if (paused) return <StateMark state="pending" icon="pause" word="paused" />;
  if (ms === undefined) return <span className="faint">never</span>;
  return (
    <>
      {clock(ms, now, { seconds: false })} <span className="muted desk">{dueIn(ms - now)}</span>
    </>
  );
}

interface ActionsProps {
  schedule: Schedule;
  onEdit(): void;
  onDelete(): void;
}

function Actions({ schedule, onEdit, onDelete }: ActionsProps) {
  const { name, paused, pauseId, set } = schedule;
  const hint = pausedText(schedule, serverNow());
  const act = useAct();
  const actOnce = useActOnce();
  const pause = (): void => void act(pauseCall(name), { done: `Paused ${name}`, undoPause: resume });
  const resume = (seenId: string): void => void act(resumeCall(name, seenId), { done: `Resumed ${name}` });
  const items: MenuItem[] = [
    {
      label: "Run now",
      icon: "resume",
      call: runCall(name),
      hint: "enqueue an extra job",
      act: () => void actOnce(runCall(name), { done: `Enqueued a job for ${name}` }),
    },
    paused
      ? { label: "Resume", icon: "resume", hint, call: resumeCall(name, pauseId), act: () => resume(pauseId) }
      : { label: "Pause", icon: "pause", call: pauseCall(name), act: pause },
  ];
  // Only the application's code changes or deletes a schedule of a set.
  if (set === "")
    items.push(
      { label: "Edit", icon: "edit", method: method.putSchedule, act: onEdit },
      { label: "Delete", icon: "trash", call: deleteCall(name), act: onDelete },
    );
  return <Menu kind="quiet" icon="more" label={`Actions for ${name}`} items={items} />;
}

function DeleteDialog({ name, onClose }: { name: string; onClose(): void }) {
  const act = useAct();
  return (
    <Dialog
      title={`Delete ${name}`}
      action="Delete schedule"
      danger
      call={deleteCall(name)}
      onAct={() => act(deleteCall(name), { done: `Deleted ${name}` })}
      onClose={onClose}
    >
      <p>The schedule will stop enqueuing jobs. Jobs that it has already enqueued are kept.</p>
    </Dialog>
  );
}
