import { wellMachine } from "../../packages/cli/test/support/run-cli.js";
import { aFetchedJob, aJob, aQueue } from "../rest/given.js";
import type { World } from "../rest/row.js";
import { anything } from "../rest/shape.js";
import type { CliRow } from "./row.js";

const aScheduleSet = async (world: World) => {
  const queue = world.queue();
  await world.rest.call("PUT", `schedule-sets/${queue}`, { allow_empty: true });
  return { queue };
};

const aSchedule = async (world: World) => {
  const queue = world.queue();
  await world.rest.call("PUT", `schedules/${queue}`, { cron: "0 9 * * *", job: { queue } });
  return { queue };
};
const aLimit = async (world: World) => {
  const queue = world.queue();
  await world.rest.call("PUT", `limits/${queue}`, { queues: [queue], concurrency: 2 });
  await world.rest.add(queue, { flow: { group: "acme", limits: [{ name: queue, key: "acme" }] } });
  return { queue };
};
const aBatch = async (world: World) => {
  const { json } = await world.rest.post("batch", { callback_queue: world.queue() });
  return { batch: String(json?.batch_id) };
};
const aWebhook = async (world: World) => {
  const id = world.queue();
  await world.rest.post("webhooks", { id, url: "https://hooks.example.com/x", enabled: true });
  return { hook: id };
};
const aNamespace = async (world: World) => {
  const name = world.queue().replaceAll(".", "-");
  await world.rest.post("namespaces", { name });
  return { name };
};
const failed = async (world: World) => {
  const values = await aFetchedJob(world);
  await world.rest.post(`fail/${values.id}`, { error: "boom", fence: values.fence });
  return values;
};
const parked = async (world: World) => {
  const values = await aFetchedJob(world);
  await world.rest.post("steps", { updates: [{ job_id: values.id, fence: values.fence, park: "a mistake" }] });
  return values;
};
const anErrorGroup = async (world: World) => {
  const { queue } = await failed(world);
  return { group: (await world.rest.get(`errors?queue=${queue}`)).json.groups[0].id as string };
};
const contexts = { env: { CORVO_CONFIG_DIR: "/config" } };
const withServer = { load: { server: () => import("@corvo/server") } };

/** Commands that Corvo v0.3 does not have, one line or two of each. */
export const more: readonly CliRow[] = [
  {
    command: "list",
    cases: [
      {
        line: "list --where 'queue:{queue} state:pending'",
        given: aJob,
        out: /^JOB +QUEUE +STATE +ATTEMPT +CREATED +DETAILS\n\{id\} /,
      },
      { line: "list --where 'stat:dead'", code: 2, err: /did you mean state\?/ },
      { line: "list --queue {queue} --tag plan:vip -o name", given: aJob, code: 2, err: /must be key=value/ },
      { line: "list --queue emials -o name", err: /no queue "emials"/i },
    ],
  },
  {
    command: "queue pause <queue>",
    cases: [
      { line: "queue pause new-{queue}", given: aJob, out: "Queue new-{queue} paused\n", err: /no queue "new-/i },
    ],
  },
  {
    command: "server",
    cases: [
      { line: "server --help", around: withServer, out: /^Usage: corvo server \[flags\]$/m },
      { line: "server --data-dri x", around: withServer, code: 2, err: /did you mean --data-dir\?/ },
    ],
  },
  {
    command: "job release <job-id>",
    cases: [
      { line: "job release {id}", given: aFetchedJob, out: "Job {id} released\n" },
      { line: "job release {id} --cancel", given: aFetchedJob, out: "Job {id} cancelled\n" },
    ],
  },
  {
    command: "job commit <job-id>",
    cases: [
      {
        line: `job commit {id} --result '{"n":1}' --job '{"queue":"{queue}.b"}'`,
        given: aFetchedJob,
        out: /^Job \{id\}: completed; added job_\S+\n$/,
      },
    ],
  },
  {
    command: "queue set-depth <queue> <max>",
    cases: [{ line: "queue set-depth {queue} 5", given: aQueue, out: "Queue {queue}: at most 5 waiting jobs\n" }],
  },
  {
    command: "job dependencies, children",
    cases: [
      { line: "job dependencies {id}", given: aJob, out: /./ },
      { line: "job children {id}", given: aJob, out: /^0 children: / },
    ],
  },
  {
    command: "batch create, enqueue",
    cases: [
      { line: "batch create --callback {queue}", given: aQueue, out: /^Batch opened: batch_\S+\n$/ },
      { line: `batch enqueue {queue} '[{"n":1},{"n":2}]'`, given: aQueue, out: /^Batch batch_\S+: 2 jobs enqueued\n$/ },
    ],
  },
  {
    command: "batch seal, show, list",
    cases: [
      { line: "batch seal {batch}", given: aBatch, out: /^Batch completed; callback job_\S+\n$/ },
      { line: "batch show {batch}", given: aBatch, out: /^Batch \{batch\}: open\n/ },
      { line: "batch list -o json", given: aBatch, json: anything },
    ],
  },
  { command: "schedule list", cases: [{ line: "schedule list -o json", given: aSchedule, json: anything }] },
  {
    command: "schedule set, show, next",
    cases: [
      {
        line: "schedule set {queue} '@every 5m' {queue}",
        given: aQueue,
        out: "Schedule {queue} created: @every 5m\n",
      },
      { line: "schedule show {queue} -o json", given: aSchedule, json: { name: "{queue}" } },
      { line: "schedule next '0 9 * * *' --timezone Europe/Madrid --count 2", out: /^(\S+Z\n){2}$/ },
      { line: "schedule set {queue} '61 * * * *' {queue}", given: aQueue, code: 2, err: /invalid cron/ },
    ],
  },
  {
    command: "schedule declare, delete-set",
    cases: [
      {
        line: `schedule declare {queue} '{"schedules":[{"name":"{queue}","cron":"@daily","job":{"queue":"q"}}]}' --take-over`,
        given: aSchedule,
        out: "Set {queue} declared: 0 created, 1 updated, 0 deleted\n",
      },
      { line: `schedule declare {queue} '{}'`, given: aQueue, code: 2, err: /an array named "schedules"/ },
      { line: "schedule delete-set {queue}", given: aScheduleSet, out: "Set {queue} deleted\n" },
    ],
  },
  {
    command: "job steps, signal, logs",
    cases: [
      { line: "job steps {id}", given: aJob, out: "No steps\n" },
      {
        line: "job signal {id} paid",
        given: aJob,
        out: "Signal paid sent to {id}, and kept until a step waits for it\n",
      },
      { line: "cancel {id} -o name | corvo logs -", given: aJob, out: /The job is cancelled/ },
    ],
  },
  {
    command: "mcp",
    cases: [{ line: "mcp --http nowhere", code: 2, err: /not a valid address/ }],
  },
  {
    command: "outbox schema, relay, status",
    cases: [
      { line: "outbox schema postgres", out: /^CREATE TABLE corvo_outbox \(/ },
      { line: "outbox relay mysql://app@localhost/shop", code: 2, err: /must start with postgres:\/\/ or sqlite:/ },
      { line: "outbox status", code: 2, err: /no database URL was provided/ },
    ],
  },
  {
    command: "schedule pause, resume, run, delete",
    cases: [
      { line: "schedule pause {queue}", given: aSchedule, out: "Schedule {queue} paused\n" },
      { line: "schedule resume {queue}", given: aSchedule, out: "Schedule {queue} resumed\n" },
      { line: "schedule run {queue}", given: aSchedule, out: /^Job enqueued: job_\S+ \(schedule \{queue\}\)\n$/ },
      { line: "schedule delete {queue}", given: aSchedule, out: "Schedule {queue} deleted\n" },
    ],
  },
  {
    command: "error list",
    cases: [
      { line: "error list", given: failed, out: /^GROUP +QUEUE +FAILURES/ },
      { line: "error list --parked", given: parked, out: /^GROUP +QUEUE +PARKED +CAUSE/ },
    ],
  },
  {
    command: "error messages",
    cases: [{ line: "error messages {group}", given: anErrorGroup, out: /^JOBS +MESSAGE\n +1 +\S/ }],
  },
  {
    command: "error resolve, mute, open, note",
    cases: [
      { line: "error resolve {group}", given: anErrorGroup, out: "Group {group} is resolved\n" },
      { line: "error mute {group}", given: anErrorGroup, out: "Group {group} is muted\n" },
      { line: "error open {group}", given: anErrorGroup, out: "Group {group} is open\n" },
      { line: "error note {group} known", given: anErrorGroup, out: "Note saved for group {group}\n" },
    ],
  },
  {
    command: "operation list, items, watch, cancel",
    cases: [
      { line: "operation list -o json", json: anything },
      { line: "operation items bulk_0_0", code: 3, err: /not found/ },
      { line: "operation watch bulk_0_0", code: 3, err: /not found/ },
      { line: "operation cancel bulk_0_0", code: 3, err: /not found/ },
    ],
  },
  {
    command: "event tail",
    cases: [
      {
        line: "event tail --queue {queue} --type enqueued --after 0 --limit 1 -o json",
        given: aJob,
        json: { type: "enqueued" },
      },
    ],
  },
  {
    command: "webhook set, disable, enable, test, deliveries, redeliver, delete",
    cases: [
      {
        line: "webhook set https://hooks.example.com/x --id {queue} --event completed",
        given: aQueue,
        out: "Webhook {queue} set\n",
      },
      { line: "webhook disable {hook}", given: aWebhook, out: "Webhook {hook} disabled\n" },
      { line: "webhook enable {hook}", given: aWebhook, out: "Webhook {hook} enabled\n" },
      { line: "webhook test {hook}", given: aWebhook, out: /^Test event evt_\S+ queued/ },
      { line: "webhook deliveries {hook} -o json", given: aWebhook, json: anything },
      { line: "webhook redeliver {hook}", given: aWebhook, out: /./ },
      { line: "webhook delete {hook} -y", given: aWebhook, out: "Webhook {hook} deleted\n" },
    ],
  },
  {
    command: "webhook callback-secret, set-callback-secret",
    cases: [
      { line: "webhook set-callback-secret whsec_c2V0IHlvdXIgb3duIHJhbmRvbSBrZXku", out: "Callback secret replaced\n" },
      { line: "webhook callback-secret", out: /^whsec_\S+\n$/ },
    ],
  },
  {
    command: "key create, revoke, roles, assign, unassign, sqs",
    cases: [
      { line: "key create x --role admin --dry-run", out: /would succeed; nothing was changed/ },
      { line: "key create x --role opertor", code: 2, err: /did you mean operator\?/ },
      { line: "key revoke nobody -y", code: 3, err: /there is no key with the name/ },
      { line: "key roles nobody", code: 3, err: /there is no key with the name/ },
      { line: "key assign nobody operator", code: 3, err: /there is no key with the name/ },
      { line: "key unassign nobody operator", code: 3, err: /there is no key with the name/ },
      { line: "key sqs nobody", code: 3, err: /there is no key with the name/ },
    ],
  },
  {
    command: "role set, delete",
    cases: [
      { line: "role set pauser --allow queues:pause+resume", out: "Role pauser set\n", err: /^$/ },
      {
        line: "role set slip --allow queue:pause",
        out: "Role slip set\n",
        err: /^note: no API method uses the permission queue:pause/,
      },
      { line: "role delete slip", out: /./ },
    ],
  },
  {
    command: "namespace create, rate-limit, delete",
    cases: [
      {
        line: "namespace create {queue}",
        given: async (world) => ({ queue: world.queue().replaceAll(".", "-") }),
        out: "Namespace {queue} created\n",
      },
      { line: "namespace rate-limit {name} --write-rps 5", given: aNamespace, out: "Limits of {name} updated\n" },
      { line: "namespace delete {name}", given: aNamespace, out: "Namespace {name} deleted\n" },
    ],
  },
  {
    command: "auth status, whoami, login, logout",
    cases: [
      { line: "auth status", out: /^Authentication is off: / },
      { line: "whoami", out: /^anonymous \(admin\) in namespace default\n/ },
      { line: "login", code: 2, err: /key/ },
      { line: "logout", around: contexts, out: /./ },
    ],
  },
  { command: "doctor", cases: [{ line: "doctor -o json", around: wellMachine, json: { findings: anything } }] },
  {
    command: "job purge",
    cases: [
      {
        line: "job purge",
        out: "Finished jobs purged: 0 (0 completed, 0 dead, 0 cancelled)\n",
        err: /corvo retention set/,
      },
      { line: "job purge --older-than 0s", code: 2, err: /Delete all finished jobs.*\n.*pass --yes/ },
      {
        line: "job purge --older-than 24h --dry-run",
        out: "would purge 0 completed, 0 dead and 0 cancelled jobs; nothing was changed (dry run)\n",
      },
    ],
  },
  {
    command: "backup create, list; restore, undelete, verify",
    cases: [
      { line: "backup create b.backup -o name", out: "b.backup\n" },
      { line: "undelete nowhere.backup", code: 3, err: /there is no file nowhere\.backup/ },
      { line: "restore nowhere.backup", code: 3, err: /there is no file nowhere\.backup/ },
      {
        line: "backup list s3://acme/corvo",
        // The compiler treats a class in the sources and the same class in the build as different types.
        around: { load: { backups: () => import("../../server/src/index.js") as never } },
        code: 2,
        err: /set CORVO_BACKUP_KEY/,
      },
      {
        line: "verify /nowhere",
        around: { load: { storage: () => import("@corvo/storage") } },
        code: 3,
        err: /is not a Corvo data directory/,
      },
    ],
  },
  {
    command: "limit list, set, show, keys, pause, resume, probe, reset, delete",
    cases: [
      { line: "limit list", given: aLimit, out: /^LIMIT +CONCURRENCY +RATE +IN USE +PENDING/ },
      { line: "limit list -o name", given: aLimit, out: /^\{queue\}$/m },
      {
        line: "limit set {queue} --key acme --concurrency 20",
        given: aLimit,
        out: "Limit {queue}, key acme: 20 at a time\n",
      },
      { line: "limit show {queue}", given: aLimit, out: /^Capacity: +2 at a time for each key$/m },
      { line: "limit show nowhere", code: 3, err: /nowhere/ },
      { line: "limit keys {queue}", given: aLimit, out: /^acme +open +1 +0\/2/m },
      { line: "limit pause {queue} --key acme", given: aLimit, out: /paused until you run corvo limit resume/ },
      { line: "limit resume {queue} --key acme", given: aLimit, out: "Limit {queue}, key acme: resumed\n" },
      { line: "limit probe {queue} --key acme", given: aLimit, code: 5, err: /has no circuit breaker/ },
      { line: "limit reset {queue}", given: aLimit, code: 2, err: /pass the key to reset with --key/ },
      { line: "limit delete {queue}", given: aLimit, code: 5, err: /unfinished job/ },
    ],
  },
  {
    command: "job waiting-steps",
    cases: [{ line: "job waiting-steps --queue {queue}", given: aLimit, out: /No jobs are waiting at a step/ }],
  },
  {
    command: "group list, set-weight, set-depth; queue set-ageing, demand",
    cases: [
      { line: "group list {queue}", given: aLimit, out: /^acme +1 +1 +0 +1$/m },
      { line: "group set-weight {queue} acme 3", given: aLimit, out: "Queue {queue}: group acme has weight 3\n" },
      { line: "group set-depth {queue} none", given: aLimit, out: "Queue {queue}: no limit on the size of a group\n" },
      { line: "queue set-ageing {queue} 30s", given: aLimit, out: /one priority level for every 30s/ },
      { line: "queue set-ageing {queue} none", given: aLimit, out: "Queue {queue}: no priority ageing\n" },
      { line: "queue demand {queue}", given: aLimit, out: "Demand: 1 (0 running, 1 could start now)\n" },
    ],
  },
  {
    command: "retention show, set, reset; queue set-text-index",
    cases: [
      { line: "retention show {queue}", given: aLimit, out: /^Keep dead jobs: +7d \(server default\)$/m },
      { line: "retention set {queue} --dead 30d", given: aLimit, out: "Retention of queue {queue}: dead 30d\n" },
      { line: "retention reset {queue}", given: aLimit, out: "Retention of queue {queue}: the server's defaults\n" },
      { line: "queue set-text-index {queue} on", given: aLimit, out: "Queue {queue}: text index on\n" },
    ],
  },
  {
    command: "apply <file>; export-config",
    cases: [
      {
        line: "apply - --dry-run",
        around: { stdin: "budgets: [{scope: tag, target: 'applied:never', daily_usd: 1}]" },
        code: 10,
        out: /^\+ budget tag applied:never$/m,
      },
      { line: "export-config", given: aLimit, out: /^limits:\n {2}- name: /m },
    ],
  },
  {
    command: "debug runtime, profile",
    cases: [
      { line: "debug runtime -o json", json: { heap_inuse_bytes: anything } },
      { line: "debug profile p --kind nope", code: 2, err: /nope/ },
    ],
  },
  { command: "bench", cases: [{ line: "bench --help", around: { load: { bench: () => import("@corvo/bench") } } }] },
  {
    command: "context set, use, delete",
    cases: [
      { line: "context set prod --servers https://corvo.example.com", around: contexts, out: "Context prod saved\n" },
      { line: "context use nowhere", around: contexts, code: 3, err: /nowhere/ },
      { line: "context delete nowhere", around: contexts, code: 3, err: /nowhere/ },
    ],
  },
];
