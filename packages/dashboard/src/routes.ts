// Maps paths to pages.
import { type ComponentType, createElement, lazy, useState } from "react";
import type { PageProps } from "./router/match.js";

type Page = ComponentType<PageProps> & { load(): Promise<void> };

/** A page that was loaded before is drawn at once. React would show a placeholder first, for at least 300 ms. */
function page(script: () => Promise<{ default: ComponentType<PageProps> }>): Page {
  let known: ComponentType<PageProps> = lazy(script);
  const load = async (): Promise<void> => {
    known = (await script()).default;
  };
  // biome-ignore lint/correctness/noComponentHookFactories: it runs once for each page, and never while rendering
  const Drawn = (props: PageProps) => createElement(useState(() => known)[0], props);
  return Object.assign(Drawn, { load });
}

/** Every page, by its path below `/ui/`. Each is a chunk of its own, but the first: see main.tsx. */
export const routes: readonly (readonly [pattern: string, page: Page])[] = [
  ["", page(() => import("./features/overview/overview.js"))],
  ["queues", page(() => import("./features/queues/queues.js"))],
  ["queues/:name", page(() => import("./features/queue/queue.js"))],
  ["limits", page(() => import("./features/limits/limits.js"))],
  ["limits/:name", page(() => import("./features/limits/limit.js"))],
  ["jobs", page(() => import("./features/jobs/jobs.js"))],
  ["jobs/:id", page(() => import("./features/job/job.js"))],
  ["workflows", page(() => import("./features/workflows/workflows.js"))],
  ["failures", page(() => import("./features/failures/failures.js"))],
  ["schedules", page(() => import("./features/schedules/schedules.js"))],
  ["batches", page(() => import("./features/batches/batches.js"))],
  ["batches/:id", page(() => import("./features/batches/batch.js"))],
  ["workers", page(() => import("./features/workers/workers.js"))],
  ["workers/:id", page(() => import("./features/workers/worker.js"))],
  ["tail", page(() => import("./features/tail/tail.js"))],
  ["inbox", page(() => import("./features/inbox/inbox.js"))],
  ["cost", page(() => import("./features/cost/cost.js"))],
  ["cluster", page(() => import("./features/cluster/cluster.js"))],
  ["operations", page(() => import("./features/operations/operations.js"))],
  ["webhooks", page(() => import("./features/webhooks/webhooks.js"))],
  ["api-keys", page(() => import("./features/access/keys.js"))],
  ["roles", page(() => import("./features/access/roles.js"))],
  ["namespaces", page(() => import("./features/access/namespaces.js"))],
  ["audit-logs", page(() => import("./features/audit/audit.js"))],
  ["settings", page(() => import("./features/settings/settings.js"))],
];

/** Paths of Corvo v0.3 and where they lead now. */
export const moved: Readonly<Record<string, string>> = {
  scheduled: "jobs?q=state:scheduled",
  "dead-letter": "failures",
  held: "inbox",
  events: "tail",
  sso: "api-keys",
};
