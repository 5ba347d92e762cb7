// The page that shows spending and budgets.

import {
  type Budget,
  BudgetService,
  type GetUsageSummaryResponse,
  type UsageGroup,
} from "@corvo/gen/corvo/v1/budget_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Chart } from "../../components/chart.js";
import { Bar } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { Segments } from "../../components/form.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Failed, Loaded } from "../../components/panel-state.js";
import { Stat } from "../../components/stat.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { useQueryParameter } from "../../router/location.js";
import { amount, count, duration, money } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { BudgetDialog } from "./budget-dialog.js";
import { allHeldJobs, heldJobsOf } from "./held-jobs.js";
import { selectOwner } from "./owner.js";

const { listBudgets, getUsageSummary, setBudget, deleteBudget } = BudgetService.method;

function removeCall({ scope, target, namespace }: Budget, own: string) {
  const { fields, flags } = selectOwner(namespace, own);
  const command = flags ? corvo("budget", "delete", scope, scope !== "global" && target, ...flags) : "";
  return call(deleteBudget, { scope, target, ...fields }, command);
}

const periods = [
  { value: "24h", label: "24 hours" },
  { value: "7d", label: "7 days" },
  { value: "30d", label: "30 days" },
];
const groupings = [
  { value: "queue", label: "Queue" },
  { value: "model", label: "Model" },
  { value: "provider", label: "Provider" },
];

export default function CostPage() {
  const [period, setPeriod] = useQueryParameter("period", "24h");
  const [groupBy, setGroupBy] = useQueryParameter("by", "queue");
  const [edited, setEdited] = useState<Budget | "new">();
  const usage = useLive(getUsageSummary, { period, groupBy }, { everyMs: 10_000 });
  const budgets = useLive(listBudgets, {}, { everyMs: 5000 });
  const spent = budgets.data?.budgets.filter((budget) => budget.exceeded) ?? [];
  return (
    <>
      <PageHead
        title="Cost and budgets"
        call={call(
          getUsageSummary,
          { period, groupBy },
          corvo("usage", ...flag("period", period), ...flag("group-by", groupBy)),
        )}
        summary={
          budgets.data && (
            <>
              <b>
                {spent.length === 0
                  ? "No budget is exceeded."
                  : `${spent.length} of ${count(budgets.data.budgets.length, "budget")} exceeded.`}
              </b>{" "}
              {budgets.data.held > 0n && (
                <Link to={allHeldJobs}>
                  {count(budgets.data.held, "job is", "jobs are")} held for exceeding a budget.
                </Link>
              )}
            </>
          )
        }
      >
        <Segments label="Period" value={period} choices={periods} onChoose={setPeriod} />
        <ActionButton method={setBudget} icon="plus" onClick={() => setEdited("new")}>
          Add budget
        </ActionButton>
      </PageHead>
      <Loaded query={usage}>{(data) => <Totals usage={data} />}</Loaded>
      <Spending period={period} />
      <section className="band" aria-label="Budgets">
        <div className="w6 flush">
          <Loaded query={budgets}>{(data) => <Budgets budgets={data.budgets} onEdit={setEdited} />}</Loaded>
        </div>
      </section>
      <section className="band" aria-label="Cost breakdown">
        <div className="w6 flush">
          <div className="cap bar-head">
            <h2>Cost breakdown</h2>
            <Segments label="Group by" value={groupBy} choices={groupings} onChoose={setGroupBy} />
          </div>
          <Loaded query={usage}>
            {({ groups }) =>
              groups.length === 0 ? (
                <Empty title="No costs in this period">
                  Costs appear here when workers report usage in a heartbeat or acknowledgement.
                </Empty>
              ) : (
                <DataTable
                  label="Cost by group"
                  layout="t-usage"
                  columns={usageColumns}
                  rows={groups}
                  idOf={({ key }) => key}
                />
              )
            }
          </Loaded>
        </div>
      </section>
      {edited && <BudgetDialog budget={edited === "new" ? undefined : edited} onClose={() => setEdited(undefined)} />}
    </>
  );
}

function Totals({ usage }: { usage: GetUsageSummaryResponse }) {
  const { totals } = usage;
  if (totals === undefined) return null;
  const read = Number(totals.cacheReadTokens);
  const cached = read + Number(totals.cacheCreationTokens);
  return (
    <section className="band stats" aria-label="Totals">
      <Stat title="Total cost" value={money(totals.costUsd)} note="reported by workers" />
      <Stat title="Input tokens" value={amount(totals.inputTokens)} />
      <Stat title="Output tokens" value={amount(totals.outputTokens)} />
      <Stat title="Cache reads" value={amount(totals.cacheReadTokens)} note="tokens" />
      <Stat
        title="Cache hit rate"
        value={cached > 0 ? `${Math.round((read / cached) * 100)} %` : undefined}
        note="of cached tokens"
      />
      <Stat title="Usage reports" value={amount(totals.count)} />
    </section>
  );
}

const hourMs = 3_600_000;

/** Shows the spending in each hour or day. */
function Spending({ period }: { period: string }) {
  const [groupBy, steps, stepMs] =
    period === "24h" ? ["hour", 24, hourMs] : ["day", Number.parseInt(period, 10) || 7, 24 * hourMs];
  const usage = useLive(getUsageSummary, { period, groupBy }, { everyMs: 60_000 });
  const now = useNow();
  const last = Math.floor(now / stepMs) * stepMs;
  if (usage.data === undefined && usage.error) return <Failed error={usage.error} />;
  const spent = new Map(usage.data?.groups.map(({ key, costUsd }) => [Date.parse(key), costUsd]));
  return (
    <section className="band" aria-label="Spending">
      <Chart
        title={groupBy === "hour" ? "Cost per hour" : "Cost per day"}
        isLoading={usage.data === undefined || usage.isPlaceholderData}
        wide
        bars
        endMs={last}
        stepMs={stepMs}
        format={money}
        lines={[
          {
            name: "all queues",
            tone: "active",
            values: Array.from({ length: steps }, (_, i) => spent.get(last - (steps - 1 - i) * stepMs) ?? 0),
          },
        ]}
      />
    </section>
  );
}

const usageColumns: Column<UsageGroup>[] = [
  { title: "Name", phone: 1, className: "name", cell: ({ key }) => key || "not reported" },
  { title: "Reports", number: true, cell: ({ count }) => amount(count) },
  { title: "Input tokens", number: true, cell: ({ inputTokens }) => amount(inputTokens) },
  { title: "Output tokens", number: true, cell: ({ outputTokens }) => amount(outputTokens) },
  { title: "Cache reads", number: true, low: true, cell: ({ cacheReadTokens }) => amount(cacheReadTokens) },
  { title: "Cost", number: true, phone: 3, cell: ({ costUsd }) => money(costUsd) },
];

const exceedWords: Readonly<Record<string, string>> = {
  hold: "hold jobs",
  reject: "reject jobs",
  alert_only: "alert only",
};

function Budgets({ budgets, onEdit }: { budgets: readonly Budget[]; onEdit(budget: Budget): void }) {
  const act = useAct();
  const now = useNow();
  const [toDelete, setToDelete] = useState<Budget>();
  const session = useSession();
  const own = session.who.namespace;
  const remove = (budget: Budget) => removeCall(budget, own);
  if (budgets.length === 0)
    return (
      <Empty title="No budgets yet" command="corvo budget set queue agents.research --daily 10">
        A budget holds or rejects jobs when their cost exceeds a limit.
      </Empty>
    );
  const columns: Column<Budget>[] = [
    {
      title: "Budget",
      phone: 1,
      cell: (budget) => (
        <Link to={heldJobsOf(budget, own)} title="Show the held jobs">
          <b>{budgetName(budget, own)}</b>
        </Link>
      ),
    },
    {
      title: "Daily limit",
      phone: 3,
      number: true,
      cell: ({ dailyUsd }) => (dailyUsd === undefined ? "–" : money(dailyUsd)),
    },
    {
      title: "Spent today",
      phone: 2,
      cell: ({ spentUsd, dailyUsd, exceeded }) => (
        <span className="pair">
          {dailyUsd ? <Bar share={spentUsd / dailyUsd} tone={exceeded ? "dead" : undefined} /> : <span />}
          <span className="n">{money(spentUsd)}</span>
        </span>
      ),
    },
    {
      title: "Reserved",
      number: true,
      cell: ({ reservedUsd }) =>
        reservedUsd > 0 ? <span title="Reserved by running steps, and not spent yet">{money(reservedUsd)}</span> : "–",
    },
    {
      title: "Limit per job",
      number: true,
      cell: ({ perJobUsd }) => (perJobUsd === undefined ? "–" : money(perJobUsd)),
    },
    { title: "When exceeded", className: "muted", cell: ({ onExceed }) => exceedWords[onExceed] ?? onExceed },
    {
      title: "Resets",
      number: true,
      phone: 4,
      className: "muted",
      cell: ({ resetsAt }) => (resetsAt ? `in ${duration((msOf(resetsAt) ?? now) - now)}` : "–"),
    },
    {
      title: "Actions",
      quiet: true,
      className: "row-more",
      cell: (budget) => (
        <Menu
          kind="quiet"
          icon="more"
          label={`Actions for ${budgetName(budget, own)}`}
          items={[
            {
              label: "Edit",
              icon: "edit",
              method: setBudget,
              needs: session.lacksFor(budget),
              act: () => onEdit(budget),
            },
            {
              label: "Delete",
              icon: "trash",
              call: remove(budget),
              needs: session.lacksFor(budget),
              act: () => setToDelete(budget),
            },
          ]}
        />
      ),
    },
  ];
  return (
    <>
      <DataTable label="Budgets" layout="t-budgets" columns={columns} rows={budgets} idOf={({ id }) => id} />
      {toDelete && (
        <Dialog
          title={`Delete the budget for ${budgetName(toDelete, own)}`}
          action="Delete budget"
          danger
          onClose={() => setToDelete(undefined)}
          call={remove(toDelete)}
          onAct={() => act(remove(toDelete), { done: "Budget deleted" })}
        >
          <p>Jobs held by this budget are released, and it no longer limits their cost.</p>
        </Dialog>
      )}
    </>
  );
}

/**
 * Names a budget. Several owners can have a budget for the same target, so the name includes the owner unless that is
 * `owner`.
 */
function budgetName({ scope, target, namespace }: Budget, owner: string): string {
  const name = scope === "global" ? "All jobs" : `${scope} ${target}`;
  return namespace === owner ? name : `${name} (${namespace || "whole server"})`;
}
