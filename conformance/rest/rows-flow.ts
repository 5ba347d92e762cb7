// The routes for limits, groups and demand, and the field `flow` in the routes for jobs. What the limits do to jobs over
// time is checked by conformance/sdks/cases/flow-*.yaml.
import { aQueue } from "./given.js";
import type { Case, Row, World } from "./row.js";
import { jobId, listWith, time } from "./shape.js";

/** Creates a limit of one job at a time, which has the same name as its queue. */
const aLimit = async (world: World) => {
  const queue = world.queue();
  await world.rest.call("PUT", `/api/v1/limits/${queue}`, { queues: [queue], concurrency: 1 });
  return { queue };
};

/** The only job of a limit with a circuit breaker has failed, which has tripped the empty key. */
const aTrippedKey = async (world: World) => {
  const queue = world.queue();
  await world.rest.call("PUT", `/api/v1/limits/${queue}`, { queues: [queue], breaker: true, breaker_failures: 1 });
  const id = await world.rest.add(queue);
  await world.rest.take(queue);
  await world.rest.call("POST", `/api/v1/fail/${id}`, { error: "refused" });
  return { queue };
};

/** The customer acme has one running job and one pending job. */
const aFullKey = async (world: World) => {
  const { queue } = await aLimit(world);
  const flow = { group: "acme", limits: [{ name: queue, key: "acme" }] };
  const id = await world.rest.add(queue, { flow });
  await world.rest.add(queue, { flow });
  await world.rest.take(queue);
  return { queue, id };
};

const replacing = { sequence: { key: "doc-7", mode: "replace" } };
const aReplaceableJob = async (world: World) => {
  const queue = world.queue();
  return { queue, id: await world.rest.add(queue, { flow: replacing }) };
};

const unknown = (at: string, body?: object): Case => ({
  what: "an unknown limit",
  at,
  body,
  status: 404,
  code: "NOT_FOUND",
});

const queueSetting = (path: string, body: object, invalid: object, error: RegExp): Row => {
  const request = { given: aQueue, at: `/queues/{queue}/${path}` };
  return {
    method: "POST",
    path: `/queues/{name}/${path}`,
    cases: [
      { ...request, what: "a value", body, status: 200, answers: { status: "ok" } },
      { ...request, what: "out of range", body: invalid, status: 400, error },
    ],
  };
};

const limit = { given: aLimit, at: "/limits/{queue}" };
const usedLimit = { given: aFullKey, at: "/limits/{queue}" };

export const flowRows: readonly Row[] = [
  {
    method: "PUT",
    path: "/limits/{name}",
    cases: [
      {
        ...limit,
        what: "a rate with the default period and burst",
        body: { queues: ["{queue}"], rate: 25 },
        status: 200,
        answers: { name: "{queue}", queues: ["{queue}"], rate: 25, period_ms: 1000, burst: 3 },
      },
      { ...limit, what: "no queues", body: { rate: 1 }, status: 400, error: /queues/ },
      { ...limit, what: "a misspelled field", body: { queues: ["q"], rates: 1 }, status: 400, error: /rates/ },
    ],
  },
  {
    method: "GET",
    path: "/limits/{name}",
    cases: [
      { ...usedLimit, what: "in use", status: 200, answers: { units_used: 1, pending: 1, full_keys: 1, starts: 1 } },
      unknown("/limits/nothing"),
    ],
  },
  {
    method: "GET",
    path: "/limits",
    cases: [{ what: "a limit", given: aLimit, status: 200, answers: { limits: listWith({ name: "{queue}" }) } }],
  },
  {
    method: "DELETE",
    path: "/limits/{name}",
    cases: [
      { ...limit, what: "unused", status: 200, answers: { status: "ok" } },
      { ...usedLimit, what: "in use", status: 409, error: /2 unfinished jobs/ },
    ],
  },
  {
    method: "POST",
    path: "/limits/{name}/keys",
    cases: [
      {
        what: "a higher capacity",
        given: aFullKey,
        at: "/limits/{queue}/keys",
        body: { key: "acme", concurrency: 5 },
        status: 200,
        answers: { key: "acme", state: "open", concurrency: 5, overridden: true },
      },
      unknown("/limits/nothing/keys", { key: "acme", concurrency: 5 }),
    ],
  },
  {
    method: "GET",
    path: "/limits/{name}/keys",
    cases: [
      {
        what: "a full key",
        given: aFullKey,
        at: "/limits/{queue}/keys?key=acme",
        status: 200,
        answers: { keys: [{ key: "acme", state: "full", pending: 1, holders: [{ job_id: "{id}", cost: 1 }] }] },
      },
    ],
  },
  {
    method: "POST",
    path: "/limits/{name}/pause",
    cases: [
      {
        what: "for a minute",
        given: aLimit,
        at: "/limits/{queue}/pause",
        body: { key: "acme", duration_ms: 60_000 },
        status: 200,
        answers: { key: "acme", state: "paused", opens_at: time },
      },
    ],
  },
  {
    method: "POST",
    path: "/limits/{name}/resume",
    cases: [
      {
        what: "the empty key, without a body",
        given: aLimit,
        at: "/limits/{queue}/resume",
        status: 200,
        answers: { key: "", state: "open" },
      },
    ],
  },
  {
    method: "POST",
    path: "/limits/{name}/probe",
    cases: [
      {
        what: "a tripped key",
        given: aTrippedKey,
        at: "/limits/{queue}/probe",
        status: 200,
        answers: { key: "", state: "tripped", breaker: { error: "refused", tripped_at: time, next_probe_at: time } },
      },
    ],
  },
  {
    method: "POST",
    path: "/limits/{name}/reset",
    cases: [
      {
        what: "a tripped key",
        given: aTrippedKey,
        at: "/limits/{queue}/reset",
        status: 200,
        answers: { key: "", state: "open" },
      },
    ],
  },
  queueSetting("weight", { group: "acme", weight: 3 }, { group: "acme", weight: 1001 }, /weight/),
  queueSetting("group-depth", { max: 5 }, { max: -1 }, /max/),
  queueSetting("ageing", { ageing_ms: 10_000 }, { ageing_ms: -1 }, /ageing_ms/),
  queueSetting("retention", { dead_ms: 60_000 }, { dead_ms: -1 }, /dead_ms/),
  {
    method: "DELETE",
    path: "/queues/{name}/retention",
    cases: [
      { what: "a queue", given: aQueue, at: "/queues/{queue}/retention", status: 200, answers: { status: "ok" } },
    ],
  },
  {
    method: "POST",
    path: "/queues/{name}/text-index",
    cases: [
      {
        what: "on",
        given: aQueue,
        at: "/queues/{queue}/text-index",
        body: { enabled: true },
        status: 200,
        answers: { status: "ok" },
      },
    ],
  },
  {
    method: "GET",
    path: "/queues/{name}/groups",
    cases: [
      {
        what: "a group with jobs",
        given: aFullKey,
        at: "/queues/{queue}/groups",
        status: 200,
        answers: { groups: [{ group: "acme", weight: 1, pending: 1, active: 1, unfinished: 2 }] },
      },
    ],
  },
  {
    method: "GET",
    path: "/demand",
    cases: [
      {
        what: "a job that waits for a limit, and an unknown queue",
        given: aFullKey,
        at: "/demand?queues={queue},nothing",
        status: 200,
        answers: { active: 1, runnable: 0, demand: 1 },
      },
      { what: "no queues", status: 400, error: /queues/ },
    ],
  },
  {
    method: "POST",
    path: "/enqueue",
    cases: [
      {
        what: "with limits, a group, a sequence and a time limit",
        given: aLimit,
        body: {
          queue: "{queue}",
          time_limit_ms: 300_000,
          flow: { ...replacing, group: "acme", limits: [{ name: "{queue}", key: "acme", cost: 1 }] },
        },
        status: 201,
        answers: { job_id: jobId, status: "pending" },
      },
      {
        what: "merged into the latest job of its sequence",
        given: aReplaceableJob,
        body: { queue: "{queue}", flow: replacing },
        status: 200,
        answers: { job_id: "{id}", status: "merged" },
      },
      {
        what: "an unknown limit",
        body: { queue: "q", flow: { limits: [{ name: "nothing" }] } },
        status: 404,
        code: "NOT_FOUND",
      },
      { what: "a misspelled field in flow", body: { queue: "q", flow: { groups: "a" } }, status: 400, error: /groups/ },
    ],
  },
];
