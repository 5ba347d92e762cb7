import { aJob, aQueue, invalid, unreadable } from "./given.js";
import type { Row } from "./row.js";
import { absent, jobId, text } from "./shape.js";

const enqueued = { job_id: jobId, status: "pending", unique_existing: false };
const tooLarge = "x".repeat(4_000_000);

/** The routes that enqueue jobs, and their limits. */
export const producerRows: readonly Row[] = [
  {
    method: "POST",
    path: "/enqueue",
    cases: [
      { what: "a job", given: aQueue, body: { queue: "{queue}", payload: { a: 1 } }, status: 201, answers: enqueued },
      {
        what: "a job, as newer clients read it",
        given: aQueue,
        body: { queue: "{queue}" },
        status: 201,
        answers: {
          job: { id: jobId, queue: "{queue}", state: "pending" },
          unique_existing: false,
          unique_job_id: absent,
        },
      },
      {
        what: "every option",
        given: aQueue,
        body: {
          queue: "{queue}",
          payload: [1],
          checkpoint: {},
          priority: "critical",
          unique_key: "k",
          unique_period: 60,
          max_retries: 5,
          retry_backoff: "linear",
          retry_base_delay: "1s",
          retry_max_delay: "0s",
          expire_after: "24h",
          tags: { a: "b" },
          agent: { max_iterations: 1 },
          parent_id: "p",
        },
        status: 201,
        answers: enqueued,
      },
      {
        what: "scheduled",
        given: aQueue,
        body: { queue: "{queue}", scheduled_at: "2100-01-01T00:00:00Z" },
        status: 201,
        answers: { job_id: jobId, status: "scheduled", unique_existing: false },
      },
      {
        what: "its key is held",
        given: async (world) => {
          const queue = world.queue();
          return { queue, id: await world.rest.add(queue, { unique_key: "k" }) };
        },
        body: { queue: "{queue}", unique_key: "k" },
        status: 200,
        answers: { job_id: "{id}", status: "duplicate", unique_existing: true, unique_job_id: "{id}", job: absent },
      },
      {
        what: "a chain",
        given: aQueue,
        body: {
          queue: "{queue}",
          chain: {
            steps: [{ queue: "{queue}" }, { queue: "next" }],
            on_failure: { queue: "f" },
            on_exit: { queue: "e" },
          },
        },
        status: 201,
        answers: enqueued,
      },
      {
        ...invalid(
          "a chain's step without queue",
          { queue: "q", chain: { steps: [{ queue: "q" }, { queue: "" }] } },
          "chain step has empty queue",
        ),
      },
      {
        what: "a chain with a wrong type",
        body: { queue: "q", chain: { steps: [{ queue: "q" }, { queue: "r" }], on_failure: "f" } },
        status: 400,
        code: "PARSE_ERROR",
        error: "invalid JSON: chain.on_failure must be an object",
        ours: "the text names the field",
      },
      {
        what: "depends on another job",
        given: aJob,
        body: { queue: "{queue}", depends_on: ["{id}"] },
        status: 201,
        answers: enqueued,
      },
      invalid("no queue", { payload: {} }, "queue is required"),
      unreadable,
      {
        what: "a payload over 4 MB",
        given: aQueue,
        body: { queue: "{queue}", payload: tooLarge },
        status: 413,
        code: "PAYLOAD_TOO_LARGE",
        error: "payload too large: 4000002 bytes (max 4000000)",
      },
      {
        what: "jobs in the body (newer clients)",
        given: aQueue,
        body: { jobs: [{ queue: "{queue}" }, { queue: "{queue}" }] },
        status: 201,
        answers: { job_ids: [jobId, jobId] },
      },
    ],
  },
  {
    method: "POST",
    path: "/enqueue/batch",
    cases: [
      {
        what: "two jobs",
        given: aQueue,
        body: { jobs: [{ queue: "{queue}" }, { queue: "{queue}" }] },
        status: 201,
        answers: { job_ids: [jobId, jobId], batch_id: absent },
      },
      {
        what: "with a callback",
        given: aQueue,
        body: { jobs: [{ queue: "{queue}" }], batch: { callback_queue: "cb", callback_payload: { n: 1 } } },
        status: 201,
        answers: { job_ids: [jobId], batch_id: text },
      },
      invalid("no jobs", { jobs: [] }, "jobs array is required"),
      { ...unreadable, what: "an item that is no object", body: { jobs: [7] }, error: /jobs\[0\] must be an object/ },
      invalid("a job without queue", { jobs: [{ queue: "q" }, {}] }, "queue is required for each job"),
      unreadable,
      {
        what: "a payload over 4 MB",
        body: { jobs: [{ queue: "q" }, { queue: "q", payload: tooLarge }] },
        status: 413,
        code: "PAYLOAD_TOO_LARGE",
        error: "job 1 payload too large: 4000002 bytes (max 4000000)",
      },
    ],
  },
  {
    method: "POST",
    path: "/webhooks/{queue}",
    cases: [
      { what: "a JSON body", given: aQueue, body: '{"a":1}', status: 201, answers: enqueued },
      { what: "no body", given: aQueue, body: "", status: 201, answers: enqueued },
      { what: "plain text", given: aQueue, body: "hello", status: 201, answers: enqueued },
      {
        what: "options in the query",
        given: aQueue,
        at: "/webhooks/{queue}?priority=high&unique_key=k&max_retries=2&scheduled_at=2100-01-01T00:00:00Z&tags=a:b,c:d",
        body: "{}",
        status: 201,
        answers: { job_id: jobId, status: "scheduled" },
      },
    ],
  },
];
