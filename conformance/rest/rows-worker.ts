import { aChainJob, aFetchedJob, aJob, anAgentJob, aQueue, ghost, invalid, unreadable } from "./given.js";
import type { Row } from "./row.js";
import { absent, int, time } from "./shape.js";

/** The routes that workers call. */
export const workerRows: readonly Row[] = [
  {
    method: "POST",
    path: "/fetch",
    cases: [
      {
        what: "a job",
        given: aJob,
        body: { queues: ["{queue}"], worker_id: "w", hostname: "h", timeout: 5 },
        status: 200,
        answers: { job_id: "{id}", queue: "{queue}", payload: {}, attempt: 1, max_retries: 3, lease_duration: int },
      },
      {
        what: "a job with the options of the worker's definition",
        given: aJob,
        body: { queues: ["{queue}"], job_defaults: [{ max_attempts: 1, time_limit_ms: 9000 }] },
        status: 200,
        answers: { job_id: "{id}", max_retries: 1, time_limit_ms: 9000 },
      },
      {
        what: "nothing within the wait",
        given: aQueue,
        body: { queues: ["{queue}"], timeout: 1 },
        waitsMs: 1000,
        status: 204,
        answers: "",
      },
      invalid("no queues", { worker_id: "w" }, "queues is required"),
      unreadable,
    ],
  },
  {
    method: "POST",
    path: "/fetch/batch",
    cases: [
      {
        what: "jobs",
        given: aJob,
        body: { queues: ["{queue}"], worker_id: "w", hostname: "h", timeout: 5, count: 10 },
        status: 200,
        answers: { jobs: [{ job_id: "{id}", queue: "{queue}" }] },
      },
      {
        what: "nothing within the wait",
        given: aQueue,
        body: { queues: ["{queue}"], timeout: 1, count: 2 },
        waitsMs: 1000,
        status: 200,
        answers: { jobs: [] },
      },
      invalid("no queues", { count: 1 }, "queues is required"),
    ],
  },
  {
    method: "POST",
    path: "/ack/{job_id}",
    cases: [
      {
        what: "with a result",
        given: aFetchedJob,
        at: "/ack/{id}",
        body: { result: { ok: true }, checkpoint: { p: 2 } },
        status: 200,
        answers: { status: "ok" },
      },
      {
        what: "with usage",
        given: aFetchedJob,
        at: "/ack/{id}",
        body: { usage: { input_tokens: 1, cost_usd: 0.1 } },
        status: 200,
        answers: { status: "ok" },
      },
      { what: "no body", given: aFetchedJob, at: "/ack/{id}", status: 200, answers: { status: "ok" } },
      {
        ...unreadable,
        given: aFetchedJob,
        at: "/ack/{id}",
        ours: "refused, where Corvo loses the result without a word",
      },
      {
        what: "an agent goes on",
        given: anAgentJob,
        at: "/ack/{id}",
        body: { agent_status: "continue" },
        status: 200,
        answers: { status: "ok" },
      },
      {
        what: "an agent asks a person",
        given: anAgentJob,
        at: "/ack/{id}",
        body: { agent_status: "hold", hold_reason: "r" },
        status: 200,
        answers: { status: "ok" },
      },
      {
        what: "agent_status without an agent",
        given: aFetchedJob,
        at: "/ack/{id}",
        body: { agent_status: "continue" },
        status: 200,
        answers: { status: "ok" },
      },
      {
        what: "a chain ends early",
        given: aChainJob,
        at: "/ack/{id}",
        body: { step_status: "exit", exit_reason: "r" },
        status: 200,
        answers: { status: "ok" },
      },
      {
        what: "a result together with result_error",
        given: aFetchedJob,
        at: "/ack/{id}",
        body: { result: 1, result_error: "too large" },
        status: 400,
        error: /result_error/,
      },
      {
        what: "a wrong step_status",
        given: aChainJob,
        at: "/ack/{id}",
        body: { step_status: "done" },
        status: 400,
        code: "ACK_ERROR",
        error: /^invalid step_status "done"/,
      },
      {
        what: "unknown job",
        at: `/ack/${ghost}`,
        body: {},
        status: 400,
        code: "ACK_ERROR",
        error: `job ${ghost} not found`,
      },
      {
        what: "not active",
        given: aJob,
        at: "/ack/{id}",
        body: {},
        status: 400,
        code: "ACK_ERROR",
        error: "job {id} is not active",
      },
    ],
  },
  {
    method: "POST",
    path: "/ack/batch",
    cases: [
      {
        what: "one active, one unknown",
        given: aFetchedJob,
        body: { acks: [{ job_id: "{id}", result: 1, usage: { cost_usd: 1 } }, { job_id: ghost }] },
        status: 200,
        answers: { acked: 1 },
      },
      invalid("none", { acks: [] }, "acks array is required"),
      invalid(
        "513",
        { acks: Array.from({ length: 513 }, () => ({ job_id: ghost })) },
        "ack batch exceeds maximum of 512 items",
      ),
      invalid("no id", { acks: [{}] }, "job_id is required for each ack"),
      unreadable,
    ],
  },
  {
    method: "POST",
    path: "/fail/{job_id}",
    cases: [
      {
        what: "tried again",
        given: aFetchedJob,
        at: "/fail/{id}",
        body: { error: "e", backtrace: "b" },
        status: 200,
        answers: { status: "retrying", next_attempt_at: time, attempts_remaining: 2 },
      },
      {
        what: "dead",
        given: async (world) => {
          const queue = world.queue();
          await world.rest.add(queue, { max_retries: 1 });
          return { id: (await world.rest.take(queue)).job_id };
        },
        at: "/fail/{id}",
        body: { error: "e" },
        status: 200,
        answers: { status: "dead", next_attempt_at: absent, attempts_remaining: 0 },
      },
      {
        what: "final",
        given: aFetchedJob,
        at: "/fail/{id}",
        body: { error: "e", final: true },
        status: 200,
        answers: { status: "dead", next_attempt_at: absent, attempts_remaining: 0 },
      },
      { ...unreadable, what: "no body", given: aFetchedJob, at: "/fail/{id}", body: "" },
      {
        what: "not active",
        given: aJob,
        at: "/fail/{id}",
        body: { error: "e" },
        status: 400,
        code: "FAIL_ERROR",
        error: "job {id} is not active (state=pending)",
      },
      {
        what: "unknown job",
        at: `/fail/${ghost}`,
        body: { error: "e" },
        status: 400,
        code: "FAIL_ERROR",
        error: `job ${ghost} not found`,
      },
    ],
  },
  {
    method: "POST",
    path: "/heartbeat",
    cases: [
      {
        what: "progress, checkpoint, usage",
        given: aFetchedJob,
        body: { jobs: { "{id}": { progress: { n: 1 }, checkpoint: { p: 3 }, usage: { input_tokens: 5 } } } },
        status: 200,
        answers: { jobs: { "{id}": { status: "ok" } } },
      },
      {
        what: "a job that is not the caller's",
        given: aJob,
        body: { jobs: { "{id}": {} } },
        status: 200,
        answers: { jobs: { "{id}": { status: "cancel" } } },
      },
      {
        what: "a job that was cancelled while it ran",
        given: async (world) => {
          const fetched = await aFetchedJob(world);
          await world.rest.post(`jobs/${fetched.id}/cancel`, {});
          return fetched;
        },
        body: { jobs: { "{id}": {} } },
        status: 200,
        answers: { jobs: { "{id}": { status: "cancel", stop: "cancelled" } } },
      },
      {
        ...unreadable,
        what: "progress that is not an object",
        given: aFetchedJob,
        body: { jobs: { "{id}": { progress: 1 } } },
        error: /^invalid JSON: jobs\..*\.progress must be an object$/,
        ours: "the text names the field",
      },
      {
        what: "jobs as a list (newer clients)",
        given: aFetchedJob,
        body: { worker_id: "w", jobs: [{ job_id: "{id}", progress: "half" }] },
        status: 200,
        answers: { jobs: { "{id}": { status: "ok" } } },
      },
    ],
  },
];
