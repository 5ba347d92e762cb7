// The page for one limit. It lists the keys with the most pending jobs, and the running jobs that hold those keys.

import { type Limit, type LimitKey, LimitKeyState, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { serverNow, useNow } from "../../api/server-status.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Amount, Slots, StateMark } from "../../components/data.js";
import { Icon } from "../../components/icon.js";
import { JobLink } from "../../components/job-link.js";
import { Menu, type MenuItem } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { Stat } from "../../components/stat.js";
import { type Column, DataTable, useStableOrder } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { at, navigate, useQueryParameter } from "../../router/location.js";
import type { PageProps } from "../../router/match.js";
import { jobsWhere } from "../../words/addresses.js";
import { inQuotes } from "../../words/conditions.js";
import { capacityText, keyName, rateText } from "../../words/flow.js";
import { duration, exact } from "../../words/numbers.js";
import { pausedText } from "../../words/pauses.js";
import { clock, msOf } from "../../words/time.js";
import { shown } from "../../words/untrusted.js";
import * as calls from "./calls.js";
import { DeleteLimitDialog, KeyCapacityDialog, LimitDialog, PauseKeyDialog } from "./dialogs.js";

const { method } = LimitService;
const keysShown = 100;

export default function LimitPage({ params: { name } }: PageProps) {
  const found = useLive(method.getLimit, { name });
  const [key, setKey] = useQueryParameter("key");
  const [edited, setEdited] = useState<Limit>();
  const [deletes, setDeletes] = useState(false);
  const limit = found.isPlaceholderData ? undefined : found.data?.limit;
  const heading = (
    <div className="crumbs">
      <Link className="back" to="limits">
        Limits
      </Link>
      <h1>{name}</h1>
    </div>
  );
  return (
    <>
      <PageHead
        title={name}
        heading={heading}
        summary={limit && <Summary limit={limit} />}
        call={call(method.listLimitKeys, { name }, corvo("limit", "keys", name))}
        menu={limit && [{ label: "Delete", icon: "trash", call: calls.deleteLimit(name), act: () => setDeletes(true) }]}
      >
        <label className="field">
          <Icon name="search" />
          <input
            type="search"
            data-query
            aria-label="Find a key"
            placeholder="Exact key"
            maxLength={255}
            spellCheck={false}
            value={key}
            onChange={(event) => setKey(event.target.value, true)}
          />
        </label>
        {limit && (
          <ActionButton method={method.putLimit} icon="edit" onClick={() => setEdited(limit)}>
            Edit limit
          </ActionButton>
        )}
      </PageHead>
      <Loaded query={{ ...found, data: limit }}>
        {(loaded) => (
          <>
            <Numbers limit={loaded} />
            <Keys limit={loaded} only={key} />
          </>
        )}
      </Loaded>
      {edited && <LimitDialog edited={edited} onClose={() => setEdited(undefined)} />}
      {deletes && <DeleteLimitDialog name={name} onDone={() => navigate("limits")} onClose={() => setDeletes(false)} />}
    </>
  );
}

function Summary({ limit }: { limit: Limit }) {
  return (
    <span>
      <b>Capacity of each key: {capacityText(limit)}.</b> Used in{" "}
      {[...limit.queues, ...limit.patterns].map((queue, i) => (
        <span key={queue}>
          {i > 0 && ", "}
          <Link
            className="link"
            to={i < limit.queues.length ? at("queues", queue) : `queues?name=${encodeURIComponent(queue)}`}
          >
            {queue}
          </Link>
        </span>
      ))}
      .
    </span>
  );
}

function Numbers({ limit }: { limit: Limit }) {
  return (
    <section className="band stats" aria-label="Current statistics">
      <Stat
        title="Pending"
        value={exact(limit.pending)}
        note={<Link to={jobsWhere(`limit:${limit.name} state:pending`)}>View pending jobs</Link>}
      />
      <Stat title="In use" value={exact(limit.unitsUsed)} note="units of running jobs" />
      <Stat title="Full keys" value={exact(limit.fullKeys)} note="at their capacity" />
      <Stat title="Paused keys" value={exact(limit.pausedKeys)} note="by you or a worker" />
      {limit.breaker && <Stat title="Tripped keys" value={exact(limit.trippedKeys)} note="their jobs keep failing" />}
      <Stat title="Open keys" value={exact(limit.openKeys)} note="jobs can start" />
      <Stat title="Started" value={exact(limit.starts)} note="attempts in total" />
    </section>
  );
}

/** Lists the busiest keys, or the key `only` if that is not empty. */
function Keys({ limit, only }: { limit: Limit; only: string }) {
  const { name } = limit;
  const act = useAct();
  const found = useLive(method.listLimitKeys, { name, key: only || undefined, limit: keysShown });
  const [dialog, setDialog] = useState<{ Dialog: typeof PauseKeyDialog; edited: LimitKey }>();
  const isLoaded = found.data !== undefined && !found.isPlaceholderData;
  const rows = useStableOrder(found.data?.keys ?? [], ({ key }) => key, `${isLoaded} ${only}`);
  const jobsOf = (key: string, state: string): string =>
    jobsWhere(`limit:${name} limit_key:${inQuotes(key)} state:${state}`);

  const menuOf = (edited: LimitKey): MenuItem[] => {
    const resume = calls.resumeKey(name, edited.key, edited.pauseId);
    const resumeItem: MenuItem = {
      label: "Resume",
      icon: "resume",
      hint: pausedText(edited, serverNow()),
      call: resume,
      act: () => void act(resume, { done: `Resumed ${keyName(edited.key)}` }),
    };
    const [probe, reset] = [calls.probeKey(name, edited.key), calls.resetKey(name, edited.key)];
    const probeItem: MenuItem = {
      label: "Probe now",
      icon: "resume",
      call: probe,
      act: () => void act(probe, { done: `Probing ${keyName(edited.key)}` }),
    };
    const resetItem: MenuItem = {
      label: "Reset circuit breaker",
      icon: "retrying",
      call: reset,
      act: () => void act(reset, { done: `Reset ${keyName(edited.key)}` }),
    };
    return [
      ...(edited.state === LimitKeyState.TRIPPED ? [probeItem] : []),
      ...(edited.breaker ? [resetItem] : []),
      ...(edited.state === LimitKeyState.RATE_LIMITED ? [resumeItem] : []),
      edited.state === LimitKeyState.PAUSED
        ? resumeItem
        : {
            label: "Pause",
            icon: "pause",
            method: method.pauseLimitKey,
            act: () => setDialog({ Dialog: PauseKeyDialog, edited }),
          },
      {
        label: "Edit capacity",
        icon: "edit",
        method: method.setLimitKey,
        act: () => setDialog({ Dialog: KeyCapacityDialog, edited }),
      },
      { label: "View running jobs", icon: "jobs", act: () => navigate(jobsOf(edited.key, "active")) },
    ];
  };
  const columns: Column<LimitKey>[] = [
    {
      title: "Key",
      phone: 1,
      cell: ({ key, overridden }) => (
        <>
          <b title={key}>{keyName(key)}</b>
          {overridden && <span className="muted"> own capacity</span>}
        </>
      ),
    },
    { title: "State", phone: 2, cell: (row) => <KeyState row={row} /> },
    {
      title: "Pending",
      number: true,
      phone: 3,
      cell: ({ key, pending }) => (
        <Link to={jobsOf(key, "pending")}>
          <Amount value={pending} />
        </Link>
      ),
    },
    {
      title: "In use",
      number: true,
      phone: 4,
      cell: ({ unitsUsed, concurrency }) => <Slots used={Number(unitsUsed)} limit={concurrency} />,
    },
    { title: "Rate limit", cell: (row) => rateText(row) || <span className="zero">–</span> },
    { title: "Running jobs that hold the key", className: "spaced", cell: (row) => <Holders row={row} /> },
    {
      title: "Actions",
      quiet: true,
      className: "row-more",
      cell: (row) => <Menu kind="quiet" icon="more" label={`Actions for ${keyName(row.key)}`} items={menuOf(row)} />,
    },
  ];
  return (
    <section className="band" aria-label="Keys">
      <div className="w6 flush">
        <Loaded query={found}>
          {({ sampled }) =>
            rows.length === 0 ? (
              <Empty title="No keys are in use">
                A key appears here while it has unfinished jobs, a pause or its own capacity. To set up any other key,
                find it by its name.
              </Empty>
            ) : (
              <>
                <DataTable label="Keys" layout="t-limit-keys" columns={columns} rows={rows} idOf={({ key }) => key} />
                {rows.map((row) => row.breaker?.trippedAt && <Outage key={row.key} row={row} />)}
                {(sampled || rows.length === keysShown) && (
                  <p className="table-note">
                    {sampled
                      ? "This limit has so many keys that only some of them were ranked."
                      : `These are the ${keysShown} keys with the most pending jobs.`}{" "}
                    You can find any other key by its name.
                  </p>
                )}
              </>
            )
          }
        </Loaded>
      </div>
      {dialog && <dialog.Dialog limit={limit} edited={dialog.edited} onClose={() => setDialog(undefined)} />}
    </section>
  );
}

/** Says since when a key has been tripped, and with which error. */
function Outage({ row: { key, breaker } }: { row: LimitKey }) {
  const now = useNow();
  const hasGivenUp = msOf(breaker!.givesUpAt)! <= now;
  return (
    <p className="table-note">
      <b>{keyName(key)}</b> tripped at {clock(msOf(breaker!.trippedAt)!, now)}
      {hasGivenUp && ", and its failures use attempts again by now"}. Latest error: {shown(breaker!.error)}
    </p>
  );
}

function KeyState({ row: { state, opensAt, breaker } }: { row: LimitKey }) {
  const now = useNow();
  const opensMs = msOf(opensAt);
  const left = opensMs === undefined ? "" : ` for ${duration(Math.max(0, opensMs - now))}`;
  if (state === LimitKeyState.PAUSED) return <StateMark state="held" icon="pause" word={`paused${left}`} />;
  if (state === LimitKeyState.TRIPPED) {
    const probe = opensMs !== undefined && opensMs > now ? `in ${duration(opensMs - now)}` : "due";
    return <StateMark state="dead" icon="limits" word={`tripped, probe ${probe}`} />;
  }
  if (breaker?.recoveryUnits) return <StateMark state="held" icon="up" word="recovering" />;
  if (state === LimitKeyState.RATE_LIMITED)
    return <StateMark state="held" icon="scheduled" word={`rate limited${left}`} />;
  if (state === LimitKeyState.FULL) return <StateMark state="held" icon="limits" word="full" />;
  return <span className="muted">open</span>;
}

const holdersShown = 2;

function Holders({ row: { holders } }: { row: LimitKey }) {
  if (holders.length === 0) return <span className="zero">–</span>;
  return (
    <>
      {holders.slice(0, holdersShown).map(({ jobId, workerId }) => (
        <span key={jobId}>
          <JobLink id={jobId} />
          {workerId !== "" && <span className="muted"> on {workerId}</span>}
        </span>
      ))}
      {holders.length > holdersShown && <span className="muted">and more</span>}
    </>
  );
}
