// The routes for durable steps and signals. What steps do over time is checked by conformance/sdks/cases/steps.yaml.
import { aDeadJob, aFetchedJob, aJob, ghost } from "./given.js";
import type { Row, World } from "./row.js";
import { listWith, time } from "./shape.js";

const start = [{ name: "paid", kind: "wait", wait: { signals: ["paid"] } }];

const aWaitingJob = async (world: World) => {
  const job = await aFetchedJob(world);
  await world.rest.post("steps", { updates: [{ job_id: job.id, fence: job.fence, start }] });
  return job;
};

const update = { job_id: "{id}", fence: "{fence}", start };
const unread = { name: "paid" };
const signal = { job_id: "{id}", name: "paid", value: { cents: 500 } };

export const stepRows: Row[] = [
  {
    method: "POST",
    path: "/steps",
    cases: [
      {
        what: "a wait and a suspension",
        given: aFetchedJob,
        body: { updates: [{ ...update, suspend: {} }] },
        status: 200,
        answers: { results: listWith({ action: "suspended" }) },
      },
      {
        what: "a lost lease",
        given: aJob,
        body: { updates: [{ ...update, fence: 1 }] },
        status: 200,
        answers: { results: listWith({ error: { reason: "WRONG_STATE" } }) },
      },
      { what: "no updates", body: {}, status: 400, error: /"updates" is required/ },
    ],
  },
  {
    method: "GET",
    path: "/jobs/{id}/retry-preview",
    cases: [
      { what: "a job without steps", given: aDeadJob, status: 200, answers: { repeated_steps: [], kept_steps: [] } },
      { what: "an unknown job", at: `/jobs/${ghost}/retry-preview`, status: 404, code: "NOT_FOUND" },
    ],
  },
  {
    method: "GET",
    path: "/jobs/waiting-steps",
    cases: [
      {
        what: "a queue without waiting jobs",
        given: aDeadJob,
        at: "/jobs/waiting-steps?queue={queue}",
        status: 200,
        answers: { steps: [], jobs: 0 },
      },
    ],
  },
  {
    method: "GET",
    path: "/jobs/{id}/steps",
    cases: [
      {
        what: "an open wait",
        given: aWaitingJob,
        status: 200,
        answers: { steps: listWith({ name: "paid", kind: "wait", state: "open", deadline: time }) },
      },
      { what: "an unknown job", at: `/jobs/${ghost}/steps`, status: 404, code: "NOT_FOUND" },
    ],
  },
  {
    method: "POST",
    path: "/signals",
    cases: [
      {
        what: "a waiting job",
        given: aWaitingJob,
        body: signal,
        status: 200,
        answers: { job_id: "{id}", step: "paid" },
      },
      { what: "a finished job", given: aDeadJob, body: signal, status: 409, error: /has finished/ },
      { what: "no job", body: { name: "paid" }, status: 400, error: /job_id is required/ },
    ],
  },
  {
    method: "POST",
    path: "/jobs/{id}/delete-signals",
    cases: [
      { what: "a job without unread signals", given: aWaitingJob, body: unread, status: 200, answers: { deleted: 0 } },
      { what: "a finished job", given: aDeadJob, body: unread, status: 409, error: /has finished/ },
    ],
  },
];
