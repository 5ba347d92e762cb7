// The parts of a queue's page that show flow control: its busiest groups, the limits that its jobs can use, and its
// demand for workers.

import { skipToken } from "@connectrpc/connect-query";
import { type Limit, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type Group, SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { matchesPattern } from "@corvo/sdk/where";
import { useState } from "react";
import { describeError } from "../../api/errors.js";
import { useSession } from "../../api/session.js";
import { ActionButton, Button } from "../../components/button.js";
import { Amount } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { TextField } from "../../components/form.js";
import { Loaded } from "../../components/panel-state.js";
import { type Column, DataTable, useStableOrder } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { jobsWhere, limitAt } from "../../words/addresses.js";
import { inQuotes } from "../../words/conditions.js";
import { count, exact } from "../../words/numbers.js";
import { ClosedKeys } from "../limits/limits.js";
import { setWeight } from "./calls.js";
import { hasLimits, Limits } from "./limits.js";

const { listGroups, getDemand, setGroupWeight } = SchedulingService.method;
const { listLimits } = LimitService.method;
const groupsShown = 10;
/** The most that the server returns. */
const groupsMax = 1000;
const everyMs = 5000;

/** Shows the limits that can hold back the queue's jobs: the named ones, and those of its own that are set. */
export function AppliedLimits({ queue }: { queue: Queue }) {
  const { name } = queue;
  const { data } = useLive(listLimits, useSession().may(listLimits) ? {} : skipToken, { everyMs });
  const named = data?.limits.filter(
    ({ queues, patterns }) => queues.includes(name) || patterns.some((pattern) => matchesPattern(pattern, name)),
  );
  return (
    <section className="w2 flush limits" aria-labelledby="limits">
      <div className="pad">
        <div className="cap">
          <h2 id="limits">Limits</h2>
        </div>
        <Limits queue={queue} onlyInUse />
        {named?.length === 0 && !hasLimits(queue) && <p className="muted">No limit applies to this queue.</p>}
      </div>
      {named !== undefined && named.length > 0 && (
        <DataTable
          label="Limits that the queue's jobs can use"
          layout="t-qlimits"
          columns={limitColumns}
          rows={named}
          idOf={({ name }) => name}
        />
      )}
    </section>
  );
}

/** Shows the queue's busiest groups. It draws nothing for a queue that has none. */
export function BusiestGroups({ queue }: { queue: string }) {
  const [limit, setLimit] = useState(groupsShown);
  const request = useSession().may(listGroups) ? { name: queue, limit } : skipToken;
  const found = useLive(listGroups, request, { everyMs });
  const groups = useStableOrder(found.data?.groups ?? [], ({ group }) => group, `${found.isPlaceholderData} ${queue}`);
  // The jobs without a group are listed under an empty name.
  if (groups.every(({ group }) => group === "") && !found.error) return null;
  return (
    <section className="band" aria-label="Groups">
      <div className="w6 flush">
        <Loaded query={found}>
          {({ sampled }) => (
            <>
              <Groups queue={queue} groups={groups} />
              {(sampled || groups.length === limit) && (
                <p className="table-note">
                  {sampled
                    ? "This queue has so many groups that only some of them were ranked."
                    : `These are the ${exact(limit)} groups with the most pending jobs.`}{" "}
                  {groups.length === limit && limit < groupsMax && (
                    <Button onClick={() => setLimit(limit * 10)}>Show more</Button>
                  )}
                </p>
              )}
            </>
          )}
        </Loaded>
      </div>
    </section>
  );
}

const limitColumns: Column<Limit>[] = [
  {
    title: "Limit",
    phone: 1,
    cell: ({ name }) => (
      <Link to={limitAt(name)}>
        <b>{name}</b>
      </Link>
    ),
  },
  { title: "Keys", phone: 2, cell: (limit) => <ClosedKeys limit={limit} /> },
  { title: "Pending", number: true, phone: 3, cell: ({ pending }) => <Amount value={pending} /> },
];

function Groups({ queue, groups }: { queue: string; groups: readonly Group[] }) {
  const [edited, setEdited] = useState<Group>();
  const columns: Column<Group>[] = [
    {
      title: "Group",
      phone: 1,
      cell: ({ group }) => (
        <Link to={jobsWhere(`queue:${inQuotes(queue)} group:${inQuotes(group)}`)}>
          <b title={group}>{group || "(none)"}</b>
        </Link>
      ),
    },
    { title: "Weight", number: true, cell: ({ weight }) => exact(weight) },
    { title: "Pending", number: true, phone: 3, cell: ({ pending }) => <Amount value={pending} /> },
    { title: "Running", number: true, cell: ({ active }) => <Amount value={active} /> },
    { title: "Unfinished", number: true, cell: ({ unfinished }) => <Amount value={unfinished} /> },
    {
      title: "Actions",
      quiet: true,
      className: "row-more",
      cell: (row) => (
        <ActionButton
          method={setGroupWeight}
          kind="quiet"
          icon="edit"
          label={`Edit the weight of ${row.group}`}
          onClick={() => setEdited(row)}
        />
      ),
    },
  ];
  return (
    <>
      <DataTable label="Busiest groups" layout="t-groups" columns={columns} rows={groups} idOf={({ group }) => group} />
      {edited && <WeightDialog queue={queue} edited={edited} onClose={() => setEdited(undefined)} />}
    </>
  );
}

function WeightDialog({ queue, edited, onClose }: { queue: string; edited: Group; onClose(): void }) {
  const edit = useEdit();
  const [typed, setTyped] = useState(String(edited.weight));
  const weight = /^([1-9]\d{0,2}|1000)$/.test(typed.trim()) ? Number(typed) : undefined;
  const fault = weight === undefined ? "Enter a whole number from 1 to 1000" : undefined;
  const set = setWeight(queue, edited.group, weight ?? 1);
  return (
    <Dialog
      title={`Weight of ${edited.group}`}
      action="Save weight"
      blocked={fault}
      call={set}
      onAct={() => edit(edited, set, { done: `Weight of ${edited.group} set to ${weight}` })}
      onClose={onClose}
    >
      <TextField label="Weight" inputMode="numeric" value={typed} fault={fault} onText={setTyped} />
      <p className="t-12 muted">
        While both have jobs waiting, a group with weight 3 gets three times the share of the workers that a group with
        the default weight of 1 gets.
      </p>
    </Dialog>
  );
}

/** Says how many jobs the queue's workers could be running now, which can be far fewer than are pending. */
export function Demand({ queue }: { queue: string }) {
  const mayRead = useSession().may(getDemand);
  const { data, error } = useLive(getDemand, mayRead ? { queues: [queue] } : skipToken, { everyMs });
  if (!mayRead) return null;
  return (
    <p className="table-note" aria-busy={!data && !error}>
      {data ? (
        <>
          <b>Demand: {count(data.demand, "job")}.</b> {exact(data.active)} running, {exact(data.runnable)} could start
          now.
        </>
      ) : (
        `Demand: ${error ? describeError(error).title : "…"}`
      )}
    </p>
  );
}
