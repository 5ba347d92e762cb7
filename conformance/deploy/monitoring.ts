// The alerting rules and the Grafana dashboard in deploy/, as data for their tests.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { root } from "./programs.js";

export interface AlertRule {
  alert: string;
  expr: string;
  annotations: Record<string, string>;
}

export interface RuleFile {
  groups: { rules: AlertRule[] }[];
}

export const readText = (path: string): string => readFileSync(join(root, path), "utf8");

export const rulesPath = "deploy/prometheus/alerts.yml";
export const alertRules = (parse(readText(rulesPath)) as RuleFile).groups.flatMap(({ rules }) => rules);

interface Dashboard {
  panels: { targets?: { expr: string }[] }[];
  templating: { list: { query: string }[] };
}

/** Returns the queries of the dashboard's panels and variables, as Grafana sends them for all queues of one cluster. */
export function dashboardQueries(job: string, rateInterval: string): string[] {
  const { panels, templating }: Dashboard = JSON.parse(readText("deploy/grafana/corvo.json"));
  const values: Record<string, string> = { job, namespace: ".*", queue: ".*", __rate_interval: rateInterval };
  return [
    ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
    ...templating.list.flatMap(({ query }) => /^label_values\((.*), \w+\)$/.exec(query)?.[1] ?? []),
  ].map((query) => query.replace(/\$(\w+)/g, (_, name) => values[name]));
}
