// Lists the server's conditions, in the server's own words.
import { type Condition, ConditionKind, ConditionSeverity } from "@corvo/gen/corvo/v1/condition_pb.js";
import { useState } from "react";
import { useNow } from "../api/server-status.js";
import { Link } from "../router/link.js";
import { at, withQuery } from "../router/location.js";
import { sentence } from "../words/cluster.js";
import type { StateName } from "../words/states.js";
import { clock, msOf } from "../words/time.js";
import { shown } from "../words/untrusted.js";
import { Button } from "./button.js";
import { Icon } from "./icon.js";

/** Returns the label of the button that leads to a condition, and its address. */
function destination({ kind, area, subject, errorGroup }: Condition): [action: string, to: string] {
  if (errorGroup !== "") return ["View error", withQuery("failures", { group: errorGroup })];
  if (kind === ConditionKind.PARKED) return ["View errors", withQuery("workflows", { queue: subject })];
  if (area === "queues") return ["View queue", at("queues", subject)];
  if (area === "limits") return ["View limit", subject.includes("::") ? "limits" : at("limits", subject)];
  if (area === "budgets") return ["View budgets", "cost"];
  if (area === "holds") return ["View inbox", "inbox"];
  if (area === "webhooks") return ["View webhooks", "webhooks"];
  return ["View cluster", "cluster"];
}

const tones: Partial<Record<ConditionSeverity, StateName>> = {
  [ConditionSeverity.ERROR]: "dead",
  [ConditionSeverity.WARNING]: "held",
};

const shownAtFirst = 6;

interface Props {
  conditions: readonly Condition[];
  /** Whether the list is on the page that its links would lead to. It then shows the remedies instead. */
  isDetailed?: boolean;
}

export function ConditionList({ conditions, isDetailed }: Props) {
  const now = useNow();
  const [all, setAll] = useState(false);
  if (conditions.length === 0) return null;
  return (
    <ul className="attention" aria-label="Problems that need attention">
      {(all ? conditions : conditions.slice(0, shownAtFirst)).map((condition) => {
        const { kind, severity, subject, message, example, remedy } = condition;
        const [action, to] = destination(condition);
        const sinceMs = msOf(condition.since);
        const text = `${sentence(message)}${example && ` Example error: “${example}”`}`;
        return (
          <li key={`${kind} ${subject}`} className={`s-${tones[severity] ?? "pending"}`}>
            <span className="tone">
              <Icon name={severity === ConditionSeverity.NOTICE ? "info" : "warn"} />
            </span>
            <Link className="name" to={to}>
              {subject || "Server"}
            </Link>
            <p className={isDetailed ? "whole" : undefined} title={`${text} ${sentence(remedy)}`}>
              {shown(text)} {isDetailed && sentence(remedy)}{" "}
              {sinceMs !== undefined && <span className="muted">(since {clock(sinceMs, now)})</span>}
            </p>
            {!isDetailed && (
              <Link className="btn" to={to} aria-label={`${action}: ${subject}`}>
                {action}
              </Link>
            )}
          </li>
        );
      })}
      {!all && conditions.length > shownAtFirst && (
        <li className="rest">
          <Button kind="quiet" onClick={() => setAll(true)}>
            Show {conditions.length - shownAtFirst} more
          </Button>
        </li>
      )}
    </ul>
  );
}
