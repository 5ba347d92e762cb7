// The dialog for a budget.
import { type Budget, BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useAdd } from "../../components/add.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { Select, TextField } from "../../components/form.js";
import { usePolled } from "../../live/use-polled.js";
import { typedName } from "../../words/typed.js";
import { selectOwner } from "./owner.js";

const scopes = [
  { value: "queue", label: "A queue" },
  { value: "tag", label: "Jobs with a tag" },
  { value: "global", label: "All jobs" },
];
const reactions = [
  { value: "hold", label: "Hold new jobs for approval" },
  { value: "reject", label: "Reject new jobs" },
  { value: "alert_only", label: "Alert only" },
];
const dollarsMax = 1_000_000;
const messages = { done: "Budget saved" };

/** A number of dollars. Empty: none. NaN: not a number. */
function dollars(text: string): number | undefined {
  if (text.trim() === "") return undefined;
  const value = Number(text.trim());
  return value >= 0 && value <= dollarsMax ? value : Number.NaN;
}

/** Sets a budget. An existing one keeps its scope. */
export function BudgetDialog({ budget, onClose }: { budget?: Budget; onClose(): void }) {
  const edit = useEdit();
  const [scope, setScope] = useState(budget?.scope ?? "queue");
  const [target, setTarget] = useState(budget?.target ?? "");
  const [daily, setDaily] = useState(budget?.dailyUsd?.toString() ?? "");
  const [perJob, setPerJob] = useState(budget?.perJobUsd?.toString() ?? "");
  const [onExceed, setOnExceed] = useState(budget?.onExceed ?? "hold");
  const [isShared, setShared] = useState(false);
  const { who, mayCoverAllNamespaces } = useSession();
  const isSharded = (usePolled("cluster")?.shards ?? 1) > 1;
  const mayShare = !budget && mayCoverAllNamespaces && !isSharded && scope !== "queue";
  const owner = budget?.namespace ?? (mayShare && isShared ? "" : who.namespace);
  const { fields, flags } = selectOwner(owner, who.namespace);
  const budgetTarget = scope === "global" ? "*" : typedName(target, budget?.target);
  const { add, isTaken } = useAdd(`${owner} ${scope} ${budgetTarget}`);
  const takenError = isTaken ? "This budget already exists. Edit it from the list instead" : undefined;
  const dailyUsd = dollars(daily);
  const perJobUsd = dollars(perJob);
  const wrong = (value: number | undefined): string | undefined =>
    Number.isNaN(value) ? "Enter an amount from 0 to 1,000,000" : undefined;
  const blocked =
    budgetTarget === ""
      ? "Enter a queue or tag first"
      : dailyUsd === undefined && perJobUsd === undefined
        ? "Set at least one limit"
        : (wrong(dailyUsd) ?? wrong(perJobUsd));
  const removeDailyUsd = dailyUsd === undefined && budget?.dailyUsd !== undefined;
  const removePerJobUsd = perJobUsd === undefined && budget?.perJobUsd !== undefined;
  const set = call(
    BudgetService.method.setBudget,
    { scope, target: budgetTarget, ...fields, dailyUsd, perJobUsd, removeDailyUsd, removePerJobUsd, onExceed },
    flags === undefined
      ? ""
      : corvo(
          ...["budget", "set", scope, scope !== "global" && (budgetTarget || "NAME")],
          ...flag("daily", dailyUsd ?? (removeDailyUsd && "none")),
          ...flag("per-job", perJobUsd ?? (removePerJobUsd && "none")),
          ...flag("on-exceed", onExceed),
          ...flags,
        ),
  );
  return (
    <Dialog
      title={budget ? "Edit budget" : "Add budget"}
      action="Set budget"
      blocked={takenError ?? blocked}
      call={set}
      onAct={() => (budget ? edit(budget, set, messages) : add(set, messages))}
      onClose={onClose}
    >
      {!budget && <Select label="Applies to" value={scope} choices={scopes} onChoose={setScope} />}
      {!budget && scope !== "global" && (
        <TextField
          label={scope === "queue" ? "Queue" : "Tag (for example tenant:acme)"}
          value={target}
          onText={setTarget}
        />
      )}
      {mayShare && (
        <label className="row">
          <input
            type="checkbox"
            className="check"
            checked={isShared}
            onChange={(event) => setShared(event.target.checked)}
          />
          Share between all namespaces
        </label>
      )}
      {!budget && scope !== "global" && (
        <p>
          A new budget does not count what{" "}
          {scope === "tag" ? "was spent earlier today" : "child jobs spent in other queues earlier today"}. Its limit
          per job does not cover jobs that have already finished.
        </p>
      )}
      {takenError && (
        <p className="tone s-dead" role="alert">
          {takenError}
        </p>
      )}
      <TextField
        label="Daily limit in USD (resets at midnight UTC)"
        inputMode="decimal"
        value={daily}
        onText={setDaily}
        fault={wrong(dailyUsd)}
      />
      <TextField
        label="Limit per job in USD"
        inputMode="decimal"
        value={perJob}
        onText={setPerJob}
        fault={wrong(perJobUsd)}
      />
      <Select label="When the budget is exceeded" value={onExceed} choices={reactions} onChoose={setOnExceed} />
    </Dialog>
  );
}
