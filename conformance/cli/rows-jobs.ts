import { aFetchedJob, aJob, aQueue, ghost } from "../rest/given.js";
import { anything, jobId, listWith } from "../rest/shape.js";
import { dead, ended, held, iterated } from "./given.js";
import { type CliRow, done } from "./row.js";

export const jobs: readonly CliRow[] = [
  {
    command: "enqueue <queue> <payload-json>",
    cases: [
      {
        line: "enqueue {queue} '{\"a\":1}'",
        given: aQueue,
        out: /^Job enqueued: job_[0-9a-f]{26} \(status: pending\)\n$/,
      },
      {
        line: 'enqueue {queue} {} --priority high --unique-key k --max-retries 5 --tags \'{"a":"b"}\' --parent-id p --agent-max-iterations 2 --agent-max-cost-usd 1.5 --agent-iteration-timeout 2m',
        given: aQueue,
        out: /^Job enqueued: /,
      },
      {
        line: "enqueue {queue} {} --scheduled-at 2100-01-01T00:00:00Z",
        given: aQueue,
        out: /\(status: scheduled\)\n$/,
      },
      {
        line: "enqueue {queue} {} --output-json",
        given: aQueue,
        json: { job_id: jobId, status: "pending", unique_existing: false },
      },
      { line: "enqueue {queue} {} -o json", given: aQueue, json: { job_id: jobId } },
      { line: "enqueue {queue} {} --delay 10m", given: aQueue, out: /scheduled/ },
      {
        line: "enqueue {queue} nope",
        given: aQueue,
        code: 2,
        err: /^error: payload is not JSON/,
        ours: "exit 2: a class of failure each; CORVO_EXIT_CODES=legacy makes it 1",
      },
      { line: "enqueue {queue} nope", given: aQueue, around: { env: { CORVO_EXIT_CODES: "legacy" } }, code: 1 },
      { line: "enqueue {queue} {} --depends-on {id}", given: aJob, out: /^Job enqueued: / },
      {
        line: 'enqueue {queue} {} --schedule "0 9 * * *"',
        given: aQueue,
        out: /^Schedule /,
        ours: "the flag that Corvo promises and does not have",
      },
      {
        line: "enqueue {queue} {} --wait --max-retries 1 --request-id {queue}",
        given: ended("ack", { result: { sent: true } }),
        out: '{"sent":true}\n',
      },
      {
        line: "enqueue {queue} {} --wait --max-retries 1 --request-id {queue}",
        given: ended("fail", { error: "boom" }),
        code: 9,
        err: /is dead, not completed/,
      },
    ],
  },
  {
    command: "inspect <job-id>",
    cases: [
      { line: "inspect {id}", given: aJob, json: { id: "{id}", state: "pending" } },
      { line: `inspect ${ghost}`, code: 3, err: /not found/ },
    ],
  },
  {
    command: "retry <job-id>",
    cases: [
      done("retry {id}", dead, "Job retried"),
      { line: "retry {id}", given: aJob, code: 5, err: /cannot be retried from state "pending"/ },
    ],
  },
  {
    command: "cancel <job-id>",
    cases: [
      done("cancel {id}", aJob, "Job {id}: cancelled"),
      done("cancel {id}", aFetchedJob, "Job {id}: cancelling"),
      { line: "cancel {id} --dry-run", given: aJob, out: /nothing was changed/ },
    ],
  },
  { command: "hold <job-id>", cases: [done("hold {id}", aJob, "Job {id} held")] },
  { command: "approve <job-id>", cases: [done("approve {id}", held, "Job {id} approved")] },
  { command: "reject <job-id>", cases: [done("reject {id}", held, "Job {id} rejected")] },
  {
    command: "replay <job-id> --from n",
    cases: [
      {
        line: "replay {id} --from 1",
        given: iterated,
        out: /^Replay enqueued: job_[0-9a-f]{26} \(status: pending\)\n$/,
      },
      { line: "replay {id}", given: iterated, code: 2, err: /--from must be > 0/ },
      { line: "replay {id} --from 1 --output-json", given: iterated, json: { job_id: jobId } },
    ],
  },
  {
    command: "iterations <job-id>",
    cases: [
      { line: "iterations {id}", given: iterated, out: /1 +continue +cost=0\.500000/ },
      { line: "iterations {id}", given: aJob, out: "No iterations\n" },
      { line: "iterations {id} --output-json", given: iterated, json: { iterations: [{ iteration: 1 }] } },
    ],
  },
  {
    command: "held",
    cases: [
      { line: "held", given: held, out: /\{id\} +\{queue\} +held/ },
      { line: "held --output-json", given: held, json: { jobs: listWith({ id: "{id}" }) } },
    ],
  },
  { command: "move <job-id> <queue>", cases: [done("move {id} {queue}.b", aJob, "Job moved to {queue}.b")] },
  {
    command: "delete <job-id>",
    cases: [done("delete {id}", aJob, "Job deleted"), { line: `delete ${ghost}`, code: 3, err: /not found/ }],
  },
  {
    command: "job fetch, ack, fail",
    cases: [
      { line: "job fetch {queue} -o name | corvo job ack -", given: aJob, out: /^Job \{id\} completed\n$/ },
      { line: 'job fail {id} "boom"', given: aFetchedJob, out: /^Job \{id\}: retrying/ },
    ],
  },
  {
    command: "explain <job-id>",
    cases: [
      { line: "explain {id}", given: aJob, out: /./ },
      { line: "explain {id} -o json", given: aJob, json: { reasons: anything } },
    ],
  },
];
