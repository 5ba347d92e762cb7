// The overview's list of problems that need attention.
import type { Attention } from "@corvo/gen/corvo/v1/live_pb.js";
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { useState } from "react";
import { useNow } from "../../api/server-status.js";
import { Button } from "../../components/button.js";
import { Icon, type IconName } from "../../components/icon.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { at, withQuery } from "../../router/location.js";
import { age, exact } from "../../words/numbers.js";
import type { StateName } from "../../words/states.js";
import { msOf, withLocalTimes } from "../../words/time.js";
import { shown } from "../../words/untrusted.js";
import { reasonText } from "../../words/why.js";

interface Kind {
  tone: StateName;
  icon: IconName;
  /** The label of the button that leads to the problem. */
  action: string;
  to(item: Attention): string;
}

const queue = ({ name }: Attention): string => at("queues", name);
const kinds: Readonly<Record<string, Kind>> = {
  node: { tone: "dead", icon: "offline", action: "View cluster", to: () => "cluster" },
  storage: { tone: "dead", icon: "warn", action: "View cluster", to: () => "cluster" },
  archive: { tone: "dead", icon: "warn", action: "View damage", to: () => "cluster" },
  backup: { tone: "dead", icon: "warn", action: "View cluster", to: () => "cluster" },
  disk: { tone: "held", icon: "warn", action: "View forecast", to: () => "cluster" },
  no_worker: { tone: "blocked", icon: "blocked", action: "View queue", to: queue },
  parked: {
    tone: "parked",
    icon: "parked",
    action: "View errors",
    to: ({ name }) => withQuery("workflows", { queue: name }),
  },
  dying: {
    tone: "dead",
    icon: "dead",
    action: "View error",
    to: ({ errorGroup }) => withQuery("failures", { group: errorGroup }),
  },
  growing: { tone: "dead", icon: "up", action: "View queue", to: queue },
  budget: { tone: "held", icon: "cost", action: "View budgets", to: () => "cost" },
  held_too_long: { tone: "held", icon: "held", action: "View inbox", to: () => "inbox" },
  webhook: { tone: "held", icon: "webhooks", action: "View webhooks", to: () => "webhooks" },
};
const other: Kind = { tone: "held", icon: "warn", action: "View queue", to: queue };

/** How many jobs wait in a queue without workers, and for how long. */
function waitText(queues: readonly Queue[], name: string, now: number): string {
  const queue = queues.find((each) => each.name === name);
  const oldest = msOf(queue?.oldestPendingAt);
  if (queue?.why === undefined || oldest === undefined) return "no worker is fetching from this queue";
  const many = queue.pending === 1n ? "1 job has been waiting" : `${exact(queue.pending)} jobs have been waiting`;
  return `${many} for ${queue.pending === 1n ? "" : "up to "}${age(now - oldest)}: ${reasonText(queue.why, now)}`;
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

const shownAtFirst = 6;

/** The list of alerts, most serious first, each with a link to the relevant page. */
export function AttentionRows({ items }: { items: readonly Attention[] }) {
  const now = useNow();
  const queues = usePolled("queues") ?? [];
  const [all, setAll] = useState(false);
  if (items.length === 0) return null;
  return (
    <ul className="attention" aria-label="Problems that need attention">
      {(all ? items : items.slice(0, shownAtFirst)).map((item) => {
        const { tone, icon, action, to } = kinds[item.kind] ?? other;
        // The name stands beside it.
        const message = withLocalTimes(item.message, now).replace(` in queue ${item.name}`, "");
        const text = capital(item.kind === "no_worker" ? waitText(queues, item.name, now) : message);
        return (
          <li key={`${item.kind}${item.name}${item.errorGroup}`} className={`s-${tone}`}>
            <span className="tone">
              <Icon name={icon} />
            </span>
            <Link className="name" to={to(item)}>
              {item.name || "Server"}
            </Link>
            <p title={text}>{shown(text)}</p>
            <Link className="btn" to={to(item)} aria-label={`${action}: ${item.name}`}>
              {action}
            </Link>
          </li>
        );
      })}
      {!all && items.length > shownAtFirst && (
        <li className="rest">
          <Button kind="quiet" onClick={() => setAll(true)}>
            Show {items.length - shownAtFirst} more
          </Button>
        </li>
      )}
    </ul>
  );
}
