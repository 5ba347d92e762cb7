// The page that lists all limits, and shows whose jobs are waiting for each of them.
import { type Limit, LimitKeyState, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { ActionButton } from "../../components/button.js";
import { Amount, StateMark } from "../../components/data.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { limitAt } from "../../words/addresses.js";
import { capacityText, closedKeysText, keyName } from "../../words/flow.js";
import { amount, count, exact } from "../../words/numbers.js";
import { deleteLimit } from "./calls.js";
import { DeleteLimitDialog, LimitDialog } from "./dialogs.js";

const { method } = LimitService;

export default function LimitsPage() {
  const found = useLive(method.listLimits, {});
  const [adds, setAdds] = useState(false);
  const [edited, setEdited] = useState<Limit>();
  const [toDelete, setToDelete] = useState<string>();
  const all = found.data?.limits;
  const actions: Column<Limit> = {
    title: "Actions",
    quiet: true,
    className: "row-more",
    cell: (limit) => (
      <Menu
        kind="quiet"
        icon="more"
        label={`Actions for ${limit.name}`}
        items={[
          { label: "Edit", icon: "edit", method: method.putLimit, act: () => setEdited(limit) },
          { label: "Delete", icon: "trash", call: deleteLimit(limit.name), act: () => setToDelete(limit.name) },
        ]}
      />
    ),
  };
  return (
    <>
      <PageHead
        title="Limits"
        call={call(method.listLimits, {}, corvo("limit", "list"))}
        count={all && exact(all.length)}
        summary={all?.length ? <Summary limits={all} /> : undefined}
      >
        <ActionButton method={method.putLimit} icon="plus" onClick={() => setAdds(true)}>
          Add limit
        </ActionButton>
      </PageHead>
      <Loaded query={found}>
        {({ limits }) =>
          limits.length === 0 ? (
            <Empty title="No limits yet" command="corvo limit set tenant --queues emails.send --concurrency 5">
              A limit caps the concurrency or the rate of jobs for each key, such as a customer or an account.
            </Empty>
          ) : (
            <DataTable
              label="Limits"
              layout="t-limits"
              columns={[...columns, actions]}
              rows={limits}
              idOf={({ name }) => name}
              spare={5}
            />
          )
        }
      </Loaded>
      {adds && <LimitDialog onClose={() => setAdds(false)} />}
      {edited && <LimitDialog edited={edited} onClose={() => setEdited(undefined)} />}
      {toDelete !== undefined && <DeleteLimitDialog name={toDelete} onClose={() => setToDelete(undefined)} />}
    </>
  );
}

function Summary({ limits }: { limits: readonly Limit[] }) {
  const [worst, ...others] = limits
    .filter((limit) => limit.pending > 0n && closedKeysText(limit) !== "")
    .sort((a, b) => Number(b.pending - a.pending));
  if (worst === undefined) return <b>No jobs are waiting for a limit.</b>;
  return (
    <>
      <b>
        The limit {worst.name} has {closedKeysText(worst)}, and {count(worst.pending, "pending job")}.
      </b>{" "}
      {others.length > 0 && `${count(others.length, "other limit also has", "other limits also have")} closed keys.`}
    </>
  );
}

/** Says how many of a limit's keys are tripped, full or paused. */
export function ClosedKeys({ limit }: { limit: Limit }) {
  const text = closedKeysText(limit);
  if (text === "") return <span className="muted">all open</span>;
  return <StateMark state="held" icon={limit.pausedKeys > 0n ? "pause" : "limits"} word={text} />;
}

const columns: Column<Limit>[] = [
  {
    title: "Limit",
    phone: 1,
    cell: ({ name }) => (
      <Link to={limitAt(name)}>
        <b>{name}</b>
      </Link>
    ),
  },
  { title: "Capacity of each key", phone: 2, cell: capacityText },
  {
    title: "Queues",
    className: "muted",
    cell: ({ queues, patterns }) => {
      const text = [...queues, ...patterns].join(", ");
      return <span title={text}>{text}</span>;
    },
  },
  { title: "In use", number: true, cell: ({ unitsUsed }) => <Amount value={unitsUsed} /> },
  { title: "Pending", number: true, phone: 3, cell: ({ pending }) => <Amount value={pending} /> },
  { title: "Keys", phone: 4, cell: (limit) => <ClosedKeys limit={limit} /> },
  {
    title: "Keys with the most pending jobs",
    className: "spaced",
    cell: ({ name, pending }) => (pending > 0n ? <BusiestKeys name={name} /> : <span className="zero">–</span>),
  },
];

/** Each visible limit with pending jobs costs a request, so this polls more slowly than the page. */
function BusiestKeys({ name }: { name: string }) {
  const { data, error } = useLive(method.listLimitKeys, { name, limit: 3 }, { everyMs: 5000 });
  if (data === undefined) return <span aria-busy={!error}>{error ? "could not be loaded" : "…"}</span>;
  return data.keys
    .filter(({ pending }) => pending > 0n)
    .map(({ key, pending, state }) => (
      <Link key={key} to={limitAt(name, key)}>
        {keyName(key)} <span className={state === LimitKeyState.OPEN ? "muted" : "tone s-held"}>{amount(pending)}</span>
      </Link>
    ));
}
