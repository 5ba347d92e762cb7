import { aFetchedJob, aJob, aQueue, ghost } from "../rest/given.js";
import { anything, listWith, text } from "../rest/shape.js";
import { budget, dead, policy, two, used } from "./given.js";
import { type CliRow, done } from "./row.js";
import { jobs } from "./rows-jobs.js";
import { more } from "./rows-more.js";

const withServer = { server: () => import("@corvo/server") };

const queues: readonly CliRow[] = [
  {
    command: "queues",
    cases: [
      { line: "queues", given: aJob, out: /^QUEUE +PENDING +ACTIVE +HELD +COMPLETED +DEAD +PAUSED/ },
      { line: "queues --output-json", given: aJob, json: listWith({ name: "{queue}", pending: 1 }) },
      { line: "queues -o json", given: aJob, json: listWith({ name: "{queue}" }) },
      { line: "queues -o yaml", given: aJob, out: /- name: "\{queue\}"/ },
      { line: "queues -o ids", given: aJob, out: /^\{queue\}$/m },
      { line: "queues -o wide", given: aJob, out: /CANCELLED/ },
    ],
  },
  { command: "pause <queue>", cases: [done("pause {queue}", aQueue, "Queue {queue} paused")] },
  { command: "resume <queue>", cases: [done("resume {queue}", aQueue, "Queue {queue} resumed")] },
  { command: "clear <queue>", cases: [done("clear {queue}", aQueue, "Queue {queue} cleared")] },
  { command: "drain <queue>", cases: [done("drain {queue}", aQueue, "Queue {queue} draining")] },
  {
    command: "destroy <queue> --confirm",
    cases: [
      done("destroy {queue} --confirm", aJob, "Queue {queue} destroyed"),
      {
        line: "destroy {queue}",
        given: aQueue,
        code: 2,
        err: /use --confirm to delete queue \{queue\} and all its jobs/,
      },
    ],
  },
  {
    command: "queue set-concurrency, set-throttle",
    cases: [
      { line: "queue set-concurrency {queue} 3", given: aQueue, out: /at most 3/ },
      { line: "queue set-throttle {queue} 5 1s", given: aQueue, out: /at most 5/ },
    ],
  },
];

const searching: readonly CliRow[] = [
  {
    command: "search",
    cases: [
      {
        line: "search --queue {queue} --state pending --limit 5 --sort created_at --order asc",
        given: aJob,
        json: { jobs: [{ id: "{id}" }], total: 1 },
      },
      { line: "search --queue {queue} --output-json", given: two, out: /^(job_[0-9a-f]{26}\n){2}$/ },
      {
        line: "search --tag t=1 --queue {queue} --payload-contains x --error-contains y --priority high",
        given: aFetchedJob,
        json: { total: 0 },
      },
      {
        line: "search --queue {queue} --created-after 2025-01-01",
        given: aJob,
        json: { total: 1 },
        ours: "a date is its midnight in UTC",
      },
    ],
  },
  {
    command: "bulk <action>",
    cases: [
      {
        line: "search --queue {queue} --output-json | corvo bulk cancel",
        given: two,
        out: /^Affected: 2 jobs \(\d+ms\)\n$/,
      },
      {
        line: "search --queue {queue} | corvo bulk delete",
        given: two,
        out: /^Affected: 2 jobs/,
        ours: "works, where Corvo touches nothing",
      },
      {
        line: "list --queue {queue} -o name | corvo bulk delete --max 1",
        given: two,
        code: 8,
        err: /more than 1/,
      },
      { line: 'bulk hold --filter \'{"queue":"{queue}"}\' --yes', given: two, out: /^Affected: 2 jobs/ },
      {
        line: 'bulk hold --filter \'{"queue":"{queue}"}\'',
        given: two,
        out: /^Affected: 2 jobs/,
        err: /^hold: 2 jobs\n/,
        ours: "says what the filter matches, and asks on a terminal",
      },
      {
        line: "bulk cancel --where 'queue:{queue} state:pending' --expect 2 --yes",
        given: two,
        out: /^Affected: 2 jobs/,
      },
      { line: "bulk cancel --queue {queue} --max 1 --yes", given: two, code: 8, err: /has 2 jobs, more than 1/ },
      {
        line: "bulk cancel",
        around: { stdin: "" },
        code: 2,
        err: /no job IDs provided \(pipe from search or use --filter\)/,
      },
      { line: "bulk cancel --output-json", given: aJob, around: { stdin: "{id}\n" }, json: { affected: 1 } },
    ],
  },
];

const admin: readonly CliRow[] = [
  {
    command: "status",
    cases: [
      { line: "status", given: aJob, out: /^Mode: \S+ {2}Status: healthy\n/ },
      { line: "status --output-json", json: { cluster: anything, queues: anything } },
    ],
  },
  {
    command: "workers",
    cases: [
      { line: "workers", given: aFetchedJob, out: /^ID +HOSTNAME +LAST HEARTBEAT/ },
      { line: "workers --output-json", given: aFetchedJob, json: listWith({ id: "w1" }) },
    ],
  },
  {
    command: "usage",
    cases: [
      {
        line: "usage",
        given: used,
        out: /^Usage summary \(24h\)\nWindow: .* -> .*\nTotal rows: +\d+\nInput tokens: +\d+\nOutput tokens: +\d+\nCache create tokens: +\d+\nCache read tokens: +\d+\nTotal cost USD: +\d+\.\d{6}\n/,
      },
      {
        line: "usage --period 1h --group-by model",
        given: used,
        out: /Groups:\n(?:- .*\n)*- m rows=\d+ in=\d+ out=\d+ cache_create=\d+ cache_read=\d+ cost=\d+\.\d{6}/,
      },
      { line: "usage --output-json", given: used, json: { totals: anything } },
    ],
  },
  {
    command: "cache stats",
    cases: [
      {
        line: "cache stats",
        given: used,
        out: /Cache create tokens: +\d+\nCache read tokens: +\d+\nEstimated hit rate: +\d+\.\d%/,
      },
      { line: "cache stats --output-json", json: { totals: anything } },
    ],
  },
  {
    command: "budget list",
    cases: [
      {
        line: "budget list",
        given: budget,
        out: /^SCOPE +TARGET +DAILY_USD +PER_JOB_USD +ON_EXCEED\n(?![\s\S]*<nil>)/,
      },
      { line: "budget list --output-json", given: budget, json: listWith({ target: "{queue}" }) },
    ],
  },
  {
    command: "budget set <scope> <target>",
    cases: [
      done(
        "budget set queue {queue} --daily 10 --per-job 1 --on-exceed reject",
        aQueue,
        "Budget set for queue:{queue}",
      ),
      { line: "budget set queue {queue} --daily 1 --output-json", given: aQueue, json: { scope: "queue" } },
    ],
  },
  {
    command: "budget delete <scope> <target>",
    cases: [done("budget delete queue {queue}", budget, "Budget deleted for queue:{queue}")],
  },
  {
    command: "approval-policy list",
    cases: [
      { line: "approval-policy list", given: policy, out: /^ID +NAME +MODE +ENABLED +QUEUE +TAG/ },
      { line: "approval-policy list --output-json", given: policy, json: listWith({ id: "{policy}" }) },
    ],
  },
  {
    command: "approval-policy set <name>",
    cases: [
      done(
        "approval-policy set nightly --mode all --queue {queue} --tag a=b --disabled",
        aQueue,
        "approval policy set: nightly",
      ),
      {
        line: "approval-policy set x --queue {queue} --answer-within 30m -o json",
        given: aQueue,
        json: { answer_within_seconds: 1800 },
      },
      { line: "approval-policy set x --tag ab", code: 2, err: /tag must be key=value/ },
    ],
  },
  {
    command: "approval-policy delete <id>",
    cases: [done("approval-policy delete {policy}", policy, "approval policy deleted: {policy}")],
  },
  { command: "seed demo", cases: [{ line: "seed demo --count 10", out: /job_/ }] },
  { command: "version", cases: [{ line: "version", out: /^corvo \S+ \(commit: \S+, built: \S+\)\n$/ }] },
];

/** Features that Corvo v0.3 announces but does not have, and new ones. */
const ours: readonly CliRow[] = [
  {
    command: "schedule …",
    cases: [
      { line: "schedule list", out: /./ },
      { line: "schedule list -o json", json: anything },
    ],
  },
  {
    command: "wait <job-id>",
    cases: [
      { line: "wait {id} --for pending", given: aJob, out: /^Job job_[0-9a-f]{26} pending\n$/ },
      { line: "wait {id}", given: dead, code: 9, err: /is dead, not completed/ },
      { line: "wait {id} --timeout 10ms", given: aJob, code: 6, err: /still not completed/ },
      { line: `wait ${ghost}`, code: 3, err: /not found/ },
    ],
  },
  {
    command: "run -- <program>",
    cases: [
      {
        line: "run -q {queue} --limit 1 -- cat",
        given: aJob,
        out: /^ready: \S+, 1 at a time, .*\n\S+ {2}completed {2}/,
      },
      {
        line: "run -q {queue} --limit 1 -- false",
        given: aJob,
        out: /^ready: .*\n\S+ {2}retrying {2}.* {2}exit code 1\n$/,
      },
      {
        line: "run -q {queue} -- no-such-program",
        given: aQueue,
        code: 2,
        err: /cannot find the program "no-such-program"/,
      },
      { line: "run -- cat", code: 2, err: /--queue is required/ },
    ],
  },
  {
    command: "dev",
    cases: [
      { line: "dev --help", around: { load: withServer }, out: /^Usage: corvo dev \[--seed\] .*\[server flags\]$/m },
      { line: "help dev", around: { load: withServer }, out: /^Usage: corvo dev \[--seed\] /m },
      {
        line: "dev -o yaml",
        around: { load: withServer },
        code: 2,
        err: /--output "yaml" is not supported by corvo dev/,
      },
      {
        line: "dev --bind 127.0.0.1:{port}",
        around: { load: withServer },
        given: async (world) => ({ port: world.servers.open.port }),
        code: 1,
        err: /is already in use/,
      },
    ],
  },
  {
    command: "worker …",
    cases: [
      { line: "worker show w1", given: aFetchedJob, out: /^Worker w1 on \S+: working\n/ },
      { line: "worker show nobody", code: 3, err: /not found/ },
      // w1 fetches for other rows, so it must be allowed to fetch again.
      done("worker quiet w1", aFetchedJob, "Worker w1 is quiet and gets no new jobs"),
      { line: "worker quiet nobody", code: 3, err: /not found/ },
      { line: "worker stop w1", out: "Worker w1 was asked to stop\n" },
      { line: "worker resume w1", out: "Worker w1 can fetch jobs again\n" },
    ],
  },
  { command: "operation …", cases: [{ line: "operation show bulk_0_0", code: 3, err: /not found/ }] },
  {
    command: "event list, event tail",
    cases: [{ line: "event list -o json", given: aJob, json: { events: anything } }],
  },
  { command: "webhook …", cases: [{ line: "webhook list -o json", json: anything }] },
  { command: "key …", cases: [{ line: "key list -o json", json: anything }] },
  { command: "role …", cases: [{ line: "role list -o json", json: anything }] },
  { command: "namespace …", cases: [{ line: "namespace list -o json", json: anything }] },
  { command: "audit", cases: [{ line: "audit -o json", json: { audit_logs: anything } }] },
  {
    command: "cluster …",
    cases: [
      { line: "cluster status -o json", json: { mode: text, nodes: anything } },
      { line: "cluster status", out: /^node-1 leads, 1 of 1 voters answer; none to spare\n\nNODE +ROLE +VOTER/ },
      { line: "cluster add node-2 127.0.0.1:1", code: 1, err: /not listening for other nodes/ },
      { line: "cluster remove node-1 --yes", code: 5, err: /the only one/ },
      { line: "cluster recover", code: 2, err: /--data-dir is missing/ },
      { line: "cluster drain node-1", code: 5, err: /the only one/ },
      { line: "cluster undrain node-1", code: 5, err: /the only one/ },
      { line: "cluster transfer", code: 5, err: /the only one/ },
    ],
  },
  { command: "context …", cases: [{ line: "context list", out: /./ }] },
  {
    command: "completion <shell>",
    cases: [
      { line: "completion bash", out: /complete -o default -F _corvo corvo/ },
      { line: "completion zsh", out: /bashcompinit/ },
      { line: "completion fish", out: /complete -c corvo/ },
    ],
  },
  {
    command: "help",
    cases: [
      { line: "--help", out: /^Corvo is a durable job queue\..*\nUsage: corvo <command>.*\nGet started/s },
      { line: "help enqueue", out: /^Add a job to a queue\..*\nUsage: corvo enqueue.*\nExamples:/s },
    ],
  },
];

const general: readonly CliRow[] = [
  {
    command: "failures",
    cases: [
      { line: "queues --nope", code: 2, err: /^error: unknown option "--nope"/ },
      { line: "queues --server http://127.0.0.1:1", code: 6, err: /^error: cannot reach/ },
      { line: "queues --server http://127.0.0.1:1", around: { env: { CORVO_EXIT_CODES: "legacy" } }, code: 1 },
      { line: "enqueue '' {}", code: 2, err: /queue/ },
    ],
  },
];

export const cliSections: readonly { title: string; rows: readonly CliRow[] }[] = [
  { title: "General", rows: general },
  { title: "Jobs", rows: jobs },
  { title: "Queues", rows: queues },
  { title: "Search and bulk", rows: searching },
  { title: "Administration", rows: admin },
  { title: "Beyond Corvo v0.3", rows: [...ours, ...more] },
];
