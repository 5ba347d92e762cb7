// The page that lists queues.

import { type Queue, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { matchesPattern } from "@corvo/sdk/where";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { corvo } from "../../api/shell.js";
import { Button } from "../../components/button.js";
import { Age, Amount, Rate, Slots, Spark, StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, LoadingLive } from "../../components/panel-state.js";
import { type QueueStatus, queueStatus, queuesOf } from "../../components/queue-texts.js";
import { type Column, DataTable, type Sorting, sortRows, useStableOrder } from "../../components/table.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { at, useQueryParameter } from "../../router/location.js";
import { count } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { isInOwnNamespace, useQueueActions } from "../queue/actions.js";
import { byPrefix, type Row } from "./groups.js";

/** A longer list is grouped by default, unless the user is searching it. */
const ungroupedMax = 30;

export default function QueuesPage() {
  const queues = usePolled("queues");
  const now = useNow();
  const [filter, setFilter] = useQueryParameter("name");
  const [group, setGroup] = useQueryParameter("group");
  const isLong = (queues?.length ?? 0) > ungroupedMax;
  const grouped = group === "prefix" || (group === "" && filter === "" && isLong);
  const alerts = usePolled("conditions");
  const rows = queues?.map((queue): Row => ({ queue, status: queueStatus(queue, now, alerts) }));
  return (
    <>
      <PageHead
        title="Queues"
        call={call(QueueService.method.listQueues, {}, corvo("queue", "list"))}
        count={rows && String(rows.length)}
        summary={rows && <QueuesSummary rows={rows} />}
      >
        <label className="field">
          <Icon name="search" />
          <input
            type="search"
            data-query
            placeholder="Name"
            aria-label="Filter by name"
            size={14}
            value={filter}
            onChange={(event) => setFilter(event.target.value, true)}
          />
          <kbd aria-hidden>/</kbd>
        </label>
        <Button
          className="desk"
          aria-pressed={grouped}
          onClick={() => setGroup(grouped ? (isLong ? "none" : "") : "prefix")}
        >
          Group by prefix
        </Button>
      </PageHead>
      {rows ? (
        <QueueTable all={rows} filter={filter} grouped={grouped} />
      ) : (
        <LoadingLive needs={[QueueService.method.listQueues]} />
      )}
    </>
  );
}

function QueueTable({ all, filter, grouped }: { all: readonly Row[]; filter: string; grouped: boolean }) {
  const [sorting, setSorting] = useState<Sorting>({ title: "Status", down: true });
  const [opened, setOpened] = useState<readonly string[]>([]);
  const { menu, groupMenu, dialog } = useQueueActions();
  const steady = useStableOrder(sortRows(all, facts, sorting), nameOf, `${sorting.title}${sorting.down}`);
  if (all.length === 0)
    return (
      <Empty title="No queues yet" command={`corvo enqueue hello '{"hi":1}'`}>
        Enqueue a job and its queue will appear here.
      </Empty>
    );
  const wanted = filter.trim();
  const matching = steady.filter(({ queue: { name } }) =>
    wanted.includes("*") ? matchesPattern(wanted, name) : name.toLowerCase().includes(wanted.toLowerCase()),
  );
  if (matching.length === 0) return <Empty title="No matching queues">Clear the filter to see all queues.</Empty>;
  const isOpen = (row: Row): boolean => opened.includes(nameOf(row));
  const toggle = (row: Row): void =>
    setOpened(isOpen(row) ? opened.filter((name) => name !== nameOf(row)) : [...opened, nameOf(row)]);
  const shown = grouped
    ? byPrefix(matching).flatMap((row) => [row, ...(isOpen(row) ? (row.members ?? []) : [])])
    : matching;
  const [first, ...others] = facts;
  const columns: Column<Row>[] = [
    {
      ...first,
      cell: (row) =>
        row.members ? (
          <button type="button" className="group" aria-expanded={isOpen(row)} onClick={() => toggle(row)}>
            <Icon name="down" small />
            {nameOf(row)} <span className="faint">{row.members.length}</span>
          </button>
        ) : (
          first.cell(row)
        ),
    },
    ...others,
    {
      title: "Actions",
      quiet: true,
      className: "row-more",
      cell: ({ queue, members }) =>
        (!members || isInOwnNamespace(queue.name)) && (
          <Menu
            kind="quiet"
            icon="more"
            label={`Actions for ${queue.name}`}
            items={
              members
                ? groupMenu(
                    queue.name,
                    members.map((row) => row.queue),
                  )
                : menu(queue)
            }
          />
        ),
    },
  ];
  return (
    <>
      <DataTable
        label="Queues"
        layout="t-queues"
        columns={columns}
        rows={shown}
        idOf={(row) => (row.members ? `${nameOf(row)}\n` : nameOf(row))}
        rowClass={(row) =>
          grouped && !row.members && shown.some(({ members }) => members?.includes(row)) ? "member" : ""
        }
        sorting={sorting}
        onSort={setSorting}
        top={<Sums rows={matching} />}
      />
      {dialog}
    </>
  );
}

const nameOf = ({ queue }: Row): string => queue.name;

const facts: Column<Row>[] = [
  {
    title: "Queue",
    phone: 1,
    className: "name",
    order: ({ queue }) => queue.name,
    cell: ({ queue }) => <QueueName name={queue.name} />,
  },
  {
    title: "Status",
    phone: 2,
    order: ({ status, queue }) => status.rank * 1e12 + Number(queue.pending || queue.dead),
    cell: ({ status }) => <StatusText status={status} />,
  },
  {
    title: "Pending",
    phone: 3,
    number: true,
    order: ({ queue }) => Number(queue.pending),
    cell: ({ queue }) => <Amount value={queue.pending} />,
  },
  {
    title: "Oldest",
    phone: 4,
    number: true,
    order: ({ queue }) => -(msOf(queue.oldestPendingAt) ?? Number.POSITIVE_INFINITY),
    cell: ({ queue }) => <Age since={msOf(queue.oldestPendingAt)} />,
  },
  {
    title: "Running / limit",
    number: true,
    order: ({ queue }) => Number(queue.active),
    cell: ({ queue }) => <Slots used={Number(queue.active)} limit={queue.maxConcurrency} />,
  },
  {
    title: "Enqueued/s",
    number: true,
    order: ({ queue }) => queue.inPerSecond,
    cell: ({ queue }) => <Rate value={queue.inPerSecond} />,
  },
  {
    title: "Started/s",
    number: true,
    order: ({ queue }) => queue.outPerSecond,
    cell: ({ queue }) => <Rate value={queue.outPerSecond} />,
  },
  {
    title: "Dead",
    number: true,
    order: ({ queue }) => Number(queue.dead),
    cell: ({ queue }) => <Amount value={queue.dead} tone="dead" />,
  },
  {
    title: "Workers",
    number: true,
    low: true,
    order: ({ queue }) => queue.workers,
    cell: ({ queue, members }) => (members ? <Workers rows={members} /> : <Amount value={queue.workers} />),
  },
  {
    title: "Backlog (30 min)",
    low: true,
    cell: ({ queue, status, members }) => !members && <Spark values={queue.trend.map(Number)} tone={status.tone} />,
  },
];

/** The part before the last dot is faint, because many queues share it. */
function QueueName({ name }: { name: string }) {
  const dot = name.lastIndexOf(".") + 1;
  return (
    <Link to={at("queues", name)}>
      <span className="prefix">{name.slice(0, dot)}</span>
      {name.slice(dot)}
    </Link>
  );
}

function StatusText({ status }: { status: QueueStatus }) {
  if (status.icon === undefined) return <span className="faint">{status.text}</span>;
  return <StateMark state={status.tone ?? "pending"} icon={status.icon} word={status.text} />;
}

/** Shows the workers of several queues. It does not add them up, because one worker can fetch from many queues. */
function Workers({ rows }: { rows: readonly Row[] }) {
  const names = new Set(rows.map(nameOf));
  const online = usePolled("workers")?.filter(({ offline }) => !offline);
  const workers = online?.filter((worker) => queuesOf(worker).some((name) => names.has(name)));
  return workers && <Amount value={workers.length} />;
}

function Sums({ rows }: { rows: readonly Row[] }) {
  const sum = (of: (queue: Queue) => bigint): bigint => rows.reduce((all, { queue }) => all + of(queue), 0n);
  const oldest = Math.min(...rows.map(({ queue }) => msOf(queue.oldestPendingAt) ?? Number.POSITIVE_INFINITY));
  return (
    <div className="tr sum" role="row">
      <span role="cell">All queues</span>
      <span role="cell" />
      <span role="cell" className="n">
        <Amount value={sum((queue) => queue.pending)} />
      </span>
      <span role="cell" className="n">
        <Age since={Number.isFinite(oldest) ? oldest : undefined} />
      </span>
      <span role="cell" className="slots">
        <span />
        <span className="n">
          <Amount value={sum((queue) => queue.active)} />
        </span>
      </span>
      {[(queue: Queue) => queue.inPerSecond, (queue: Queue) => queue.outPerSecond].map((of) => (
        <span key={String(of)} role="cell" className="n">
          <Rate value={rows.reduce((all, { queue }) => all + of(queue), 0)} />
        </span>
      ))}
      <span role="cell" className="n">
        <Amount value={sum((queue) => queue.dead)} />
      </span>
      <span role="cell" className="n lo">
        <Workers rows={rows} />
      </span>
      <span role="cell" className="lo" />
      <span role="cell" />
    </div>
  );
}

/** Says in one sentence for which queues the server has a condition. */
function QueuesSummary({ rows }: { rows: readonly { queue: Queue; status: QueueStatus }[] }) {
  const bad = rows.filter(({ status }) => status.needsAttention);
  const atLeast = usePolled("totals")?.omittedConditions ? "At least " : "";
  if (rows.length === 0) return null;
  if (bad.length === 0) return <b>No queue needs attention.</b>;
  const worst = bad.slice(0, 3).map(({ queue }) => queue.name);
  return (
    <>
      <b>
        {atLeast}
        {count(bad.length, "queue needs", "queues need")} attention:
      </b>{" "}
      {worst.join(", ")}
      {bad.length > worst.length ? " and others" : ""}.
    </>
  );
}
