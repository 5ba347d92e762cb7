import { aFetchedJob, aJob } from "./given.js";
import type { Row, World } from "./row.js";
import { anything, idOf, jobId, listWith, text } from "./shape.js";

const anOpenBatch = async (world: World) => {
  const queue = world.queue();
  const { json } = await world.rest.post("batch", { callback_queue: queue });
  return { queue, batch: String(json?.batch_id ?? "missing") };
};
const aChain = async (world: World) => {
  const queue = world.queue();
  const id = await world.rest.add(queue, { chain: { steps: [{ queue }, { queue: `${queue}.2` }] } });
  return { queue, id, chain: (await world.rest.job(id)).chain_id };
};
const aFamily = async (world: World) => {
  const { queue, id } = await aJob(world);
  return { queue, id, child: await world.rest.add(queue, { parent_id: id }) };
};
const aDependent = async (world: World) => {
  const { queue, id } = await aJob(world);
  return { queue, id, waiting: await world.rest.add(queue, { depends_on: [id] }) };
};

/** Batches, chains, dependencies, children and steps. */
export const workflowRows: readonly Row[] = [
  {
    method: "POST",
    path: "/batch",
    cases: [
      { what: "an open batch", body: { callback_queue: "cb" }, status: 201, answers: { batch_id: idOf("batch_") } },
    ],
  },
  {
    method: "POST",
    path: "/batch/{id}/seal",
    cases: [
      {
        what: "sealed",
        given: anOpenBatch,
        at: "/batch/{batch}/seal",
        status: 200,
        answers: { status: "completed", callback_job: anything },
      },
    ],
  },
  {
    method: "GET",
    path: "/batches/{id}",
    cases: [
      {
        what: "open",
        given: anOpenBatch,
        at: "/batches/{batch}",
        status: 200,
        answers: { id: "{batch}", state: "open", total: 0 },
      },
      {
        what: "unknown",
        at: "/batches/batch_00000000000000000000000000",
        status: 404,
        code: "NOT_FOUND",
        error: /not found/,
      },
    ],
  },
  {
    method: "GET",
    path: "/batches",
    cases: [
      { what: "newest first", given: anOpenBatch, status: 200, answers: { batches: listWith({ id: "{batch}" }) } },
    ],
  },
  {
    method: "GET",
    path: "/chains/{id}",
    cases: [
      { what: "running", given: aChain, at: "/chains/{chain}", status: 200, answers: { id: "{chain}", state: text } },
      {
        what: "unknown",
        at: "/chains/chn_00000000000000000000000000",
        status: 404,
        code: "NOT_FOUND",
        error: /not found/,
      },
    ],
  },
  {
    method: "GET",
    path: "/jobs/{id}/dependencies",
    cases: [
      {
        what: "what it waits for",
        given: aDependent,
        at: "/jobs/{waiting}/dependencies",
        status: 200,
        answers: { depends_on: [{ job_id: "{id}" }], waiting: 1 },
      },
    ],
  },
  {
    method: "GET",
    path: "/jobs/{id}/children",
    cases: [
      {
        what: "its family",
        given: aFamily,
        status: 200,
        answers: { total: 1, pending: 1, succeeded: 0, failed: 0, jobs: [{ id: jobId, state: "pending" }] },
      },
    ],
  },
  {
    method: "POST",
    path: "/jobs/{id}/commit",
    cases: [
      {
        what: "acknowledged, with a child",
        given: aFetchedJob,
        body: { result: { ok: true }, usage: { cost_usd: 0.1 }, jobs: [{ queue: "{queue}.child" }] },
        status: 200,
        answers: { state: "completed", job_ids: [jobId] },
      },
      {
        what: "one of its jobs cannot be added: nothing happens",
        given: aFetchedJob,
        body: { jobs: [{ payload: {} }] },
        status: 400,
        error: /"jobs\[0\].queue" is required/,
      },
      {
        what: "unknown job",
        at: "/jobs/job_00000000000000000000000000/commit",
        body: {},
        status: 404,
        code: "NOT_FOUND",
        error: /not found/,
      },
    ],
  },
];
