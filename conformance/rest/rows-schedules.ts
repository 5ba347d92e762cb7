import { aQueue } from "./given.js";
import type { Row, World } from "./row.js";
import { bool, idOf, jobId, listWith, time } from "./shape.js";

const aSchedule = async (world: World) => {
  const name = `s.${world.queue()}`;
  await world.rest.call("PUT", `schedules/${name}`, { cron: "0 9 * * *", job: { queue: "q" } });
  return { name };
};
const aSet = async (world: World) => {
  const name = world.queue();
  await world.rest.call("PUT", `schedule-sets/${name}`, { allow_empty: true });
  return { name };
};
const schedule = { name: "{name}", id: idOf("sched_"), cron: "0 9 * * *", job: { queue: "q" }, paused: bool };

/** Schedules. */
export const scheduleRows: readonly Row[] = [
  {
    method: "PUT",
    path: "/schedules/{name}",
    cases: [
      {
        what: "made",
        given: aQueue,
        at: "/schedules/put.{queue}",
        body: { cron: "0 9 * * *", job: { queue: "q" } },
        status: 201,
        answers: { id: idOf("sched_"), replaced: false },
      },
      {
        what: "put again",
        given: aSchedule,
        body: { cron: "@every 5m", job: { queue: "q" } },
        status: 200,
        answers: { replaced: true },
      },
      {
        what: "no cron expression",
        body: { cron: "at nine", job: { queue: "q" } },
        at: "/schedules/x",
        status: 400,
        code: "VALIDATION_ERROR",
        error: /./,
      },
    ],
  },
  {
    method: "POST",
    path: "/schedules",
    cases: [
      {
        what: "made",
        given: aQueue,
        body: { name: "post.{queue}", cron: "@hourly", job: { queue: "q" } },
        status: 201,
        answers: { replaced: false },
      },
    ],
  },
  {
    method: "GET",
    path: "/schedules",
    cases: [
      {
        what: "all of them",
        given: aSchedule,
        at: "/schedules?limit=500",
        status: 200,
        answers: { schedules: listWith(schedule) },
      },
    ],
  },
  {
    method: "GET",
    path: "/schedules/{name}",
    cases: [
      { what: "one", given: aSchedule, status: 200, answers: schedule },
      { what: "unknown", at: "/schedules/none", status: 404, code: "NOT_FOUND", error: /none/ },
    ],
  },
  {
    method: "DELETE",
    path: "/schedules/{name}",
    cases: [{ what: "done", given: aSchedule, status: 200, answers: { status: "deleted" } }],
  },
  {
    method: "PUT",
    path: "/schedule-sets/{name}",
    cases: [
      {
        what: "declared",
        given: aSchedule,
        body: { schedules: [{ name: "{name}", cron: "@daily", job: { queue: "q" } }], take_over: true },
        status: 200,
        answers: { in_effect: true, created: 0, updated: 1, deleted: 0 },
      },
    ],
  },
  {
    method: "DELETE",
    path: "/schedule-sets/{name}",
    cases: [
      { what: "done", given: aSet, status: 200, answers: { deleted: 0 } },
      { what: "unknown", at: "/schedule-sets/none", status: 404, code: "NOT_FOUND", error: /none/ },
    ],
  },
  {
    method: "POST",
    path: "/schedules/{name}/pause",
    cases: [{ what: "done", given: aSchedule, status: 200, answers: { status: "paused" } }],
  },
  {
    method: "POST",
    path: "/schedules/{name}/resume",
    cases: [{ what: "done", given: aSchedule, status: 200, answers: { status: "resumed" } }],
  },
  {
    method: "POST",
    path: "/schedules/{name}/run",
    cases: [{ what: "now", given: aSchedule, status: 201, answers: { job_id: jobId } }],
  },
  {
    method: "GET",
    path: "/schedules/{name}/next",
    cases: [
      {
        what: "two slots",
        given: aSchedule,
        at: "/schedules/{name}/next?count=2",
        status: 200,
        answers: { runs: [time, time] },
      },
    ],
  },
  {
    method: "GET",
    path: "/next-runs",
    cases: [
      { what: "of an expression", at: "/next-runs?cron=0+9+*+*+*&count=1", status: 200, answers: { runs: [time] } },
    ],
  },
];
