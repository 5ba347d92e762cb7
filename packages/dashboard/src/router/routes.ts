import { type ComponentType, type LazyExoticComponent, lazy } from "react";
import type { Params } from "./match.js";

export interface PageProps {
  params: Params;
}

type Page = LazyExoticComponent<ComponentType<PageProps>>;

/** Every page, by its path below `/ui/`. Each is a chunk of its own. */
export const routes: readonly (readonly [pattern: string, page: Page])[] = [
  ["", lazy(() => import("../features/overview/overview.js"))],
  ["queues", lazy(() => import("../features/queues/queues.js"))],
  ["queues/:name", lazy(() => import("../features/queue/queue.js"))],
  ["jobs", lazy(() => import("../features/jobs/jobs.js"))],
  ["jobs/:id", lazy(() => import("../features/job/job.js"))],
  ["failures", lazy(() => import("../features/failures/failures.js"))],
  ["schedules", lazy(() => import("../features/schedules/schedules.js"))],
  ["workers", lazy(() => import("../features/workers/workers.js"))],
  ["tail", lazy(() => import("../features/tail/tail.js"))],
  ["inbox", lazy(() => import("../features/inbox/inbox.js"))],
  ["runs", lazy(() => import("../features/runs/runs.js"))],
  ["cost", lazy(() => import("../features/cost/cost.js"))],
  ["cluster", lazy(() => import("../features/cluster/cluster.js"))],
  ["operations", lazy(() => import("../features/operations/operations.js"))],
  ["webhooks", lazy(() => import("../features/webhooks/webhooks.js"))],
  ["api-keys", lazy(() => import("../features/access/keys.js"))],
  ["roles", lazy(() => import("../features/access/roles.js"))],
  ["namespaces", lazy(() => import("../features/access/namespaces.js"))],
  ["audit-logs", lazy(() => import("../features/audit/audit.js"))],
  ["settings", lazy(() => import("../features/settings/settings.js"))],
];

/** Paths of Corvo v0.3 and where they lead now. */
export const moved: Readonly<Record<string, string>> = {
  scheduled: "jobs?q=state:scheduled",
  "dead-letter": "failures",
  held: "inbox",
  events: "tail",
  sso: "api-keys",
};
