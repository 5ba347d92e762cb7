// `corvo worker list` lists workers, and `corvo worker` inspects, pauses or stops a single worker.

import type { Worker } from "@corvo/gen/corvo/rest-types.js";
import { shortQueueList } from "@corvo/sdk/where";
import type { CommandSpec } from "../core/command.js";
import { exitCodes, Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { noteIfSharded } from "../output/shards.js";
import { attempts } from "../text/format.js";
import { rpcCommand } from "./rpc-command.js";

export const listWorkers = rpcCommand("listWorkers", {
  command: "list",
  summary: "list the workers that have fetched jobs or sent heartbeats",
  examples: ["corvo worker list"],
  table: (session) => ({
    empty: "No workers connected",
    columns: [
      { title: "ID", value: (worker) => worker.id },
      { title: "HOSTNAME", value: (worker) => worker.hostname || "-" },
      {
        title: "LAST HEARTBEAT",
        value: (worker) => `${session.time(worker.last_heartbeat)}${worker.offline ? " (offline)" : ""}`,
        paint: (text, worker) => (worker.offline ? session.colors.red(text) : text),
      },
      { title: "ACTIVE", value: (worker) => worker.active },
      { title: "SLOTS", value: (worker) => worker.slots },
      {
        title: "SDK",
        value: (worker) => [worker.sdk, worker.sdk_version].filter(Boolean).join(" ") || "-",
        spare: true,
      },
      {
        title: "COMMAND",
        value: (worker) => worker.order || "-",
        paint: (text) => (text === "-" ? text : session.colors.yellow(text)),
      },
      { title: "STARTED", value: (worker) => session.time(worker.started_at), wide: true },
      { title: "QUEUES", value: (worker) => queuesOf(worker), cut: true },
    ],
  }),
  after: (_, { session }) => noteIfSharded(session),
});

/** The field contains a JSON array as text. Other text is shown unchanged. */
function queuesOf(worker: Worker): string {
  if (!worker.queues) return "-";
  try {
    const names: unknown = JSON.parse(worker.queues);
    return Array.isArray(names) ? shortQueueList(names, worker.patterns ?? [], ",") : worker.queues;
  } catch {
    // Not JSON: shown unchanged.
    return worker.queues;
  }
}

/** The maximum number of running jobs that `worker show` lists. */
const shownJobs = 20;
/** The events with which an attempt ends. An attempt whose lease has expired has failed too. */
const endsOfAttempts = ["completed", "failed"];

export const showWorker: CommandSpec = {
  name: "show",
  args: "<id>",
  summary: "show a worker, its running jobs and its latest attempts",
  watch: true,
  examples: ["corvo worker show w-1", "corvo worker show w-1 -o name"],
  async run(session, [id]) {
    const found = (await session.client.call("listWorkers")).body.filter((worker) => worker.id === id);
    if (found.length === 0)
      throw new Failure(exitCodes.notFound, `worker "${id}" not found`, { hint: "corvo worker list" });
    const { jobs } = (await session.client.call("searchJobs", { worker_id: id, state: ["active"], limit: shownJobs }))
      .body;
    const request = { worker_id: id, types: endsOfAttempts, newest_first: true, limit: shownJobs };
    const { events } = (await session.client.call("listEvents", request)).body;
    if (session.object({ workers: found, jobs, events })) return;
    if (session.output === "name") return session.lines(found.map((worker) => worker.id));
    for (const worker of found) print(session, worker);
    for (const job of jobs ?? []) session.line(`  ${job.id}  ${job.queue}  attempt ${attempts(job)}`);
    const running = found.reduce((sum, worker) => sum + Number(worker.active ?? 0), 0);
    if (running > shownJobs) session.line(`  and ${running - shownJobs} more`);
    if (events.length > 0) session.line("latest attempts:");
    for (const { job_id, queue, type, reason } of events)
      session.line(`  ${job_id}  ${queue}  ${type}${reason ? `: ${reason.split("\n", 1)[0]}` : ""}`);
  },
};

function print(session: Session, worker: Worker): void {
  const { id, hostname, order, active, slots, sdk, sdk_version } = worker;
  const status = worker.offline ? session.colors.red("offline") : order ? session.colors.yellow(order) : "working";
  session.line(`Worker ${id}${hostname ? ` on ${hostname}` : ""}: ${status}`);
  session.line(
    `jobs: ${active ?? 0}${slots ? ` of ${slots}` : ""}   queues: ${queuesOf(worker)}   sdk: ${[sdk, sdk_version].filter(Boolean).join(" ") || "-"}`,
  );
  session.line(`started ${session.time(worker.started_at)}, last heartbeat ${session.time(worker.last_heartbeat)}`);
  if (order && !worker.capabilities?.includes(order))
    session.line(`This worker does not support "${order}". The server only stops assigning jobs to it.`);
}
