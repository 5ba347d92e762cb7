// Every call that takes a job definition and a payload rejects a wrong payload. Compiled by tests, never run.
import {
  type AsyncTransaction,
  type CorvoClient,
  defineJob,
  type JobContext,
  outbox,
  type SyncTransaction,
  type Worker,
} from "@corvo/sdk";
import { work } from "@corvo/sdk/testing";

const resize = defineJob<{ width: number }>("resize");
const greet = defineJob<{ name: string }>("greet");
const right = { width: 1 };
const wrong = { name: "Ada" };

defineJob<typeof right>("q", { schedule: { cron: "@daily", payload: right } });
defineJob<{ width?: number }>("q", { schedule: { cron: "@daily" } });
defineJob<void>("q", { schedule: { cron: "@daily" } });
defineJob("q", { schedule: [{ cron: "@daily" }] });
// @ts-expect-error
defineJob<typeof right>("q", { schedule: { cron: "@daily", payload: wrong } });
// @ts-expect-error: the default payload has no width
defineJob<typeof right>("q", { schedule: { cron: "@daily" } });

export function lists(client: CorvoClient, job: JobContext, widths: number[]): void {
  const greeting = { job: greet, payload: { name: "Ada" } };
  const resizes = widths.map((width) => ({ job: resize, payload: { width } }));
  const mistake = { job: resize, payload: wrong };
  client.enqueueMany(resizes);
  client.enqueueMany([greeting, { job: resize, payload: right }, { job: "q", payload: 1 }]);
  client.enqueueBatch([greeting, ...resizes]);
  job.commit({ jobs: [greeting, ...resizes] });
  // @ts-expect-error
  client.enqueueMany(widths.map(() => mistake));
  // @ts-expect-error: the payload belongs to the other job in the list
  client.enqueueMany([greeting, mistake]);
  // @ts-expect-error
  client.enqueueBatch([greeting, mistake]);
  // @ts-expect-error
  job.commit({ jobs: [greeting, mistake] });
  const mixedUp = [greeting, mistake];
  // @ts-expect-error
  client.enqueueMany(mixedUp);
}

export function singleJobs(client: CorvoClient, job: JobContext, worker: Worker): void {
  client.call(resize, right);
  // @ts-expect-error
  client.call(resize, wrong);
  client.schedules.put("name", "@daily", resize, right);
  // @ts-expect-error
  client.schedules.put("name", "@daily", resize, wrong);
  job.start("name", resize, right);
  // @ts-expect-error
  job.start("name", resize, wrong);
  job.call("name", resize, right);
  // @ts-expect-error
  job.call("name", resize, wrong);
  job.step("name", () => 1, { undo: { job: resize, payload: right } });
  // @ts-expect-error
  job.step("name", () => 1, { undo: { job: resize, payload: wrong } });
  job.callAll("name", resize, [right]);
  // @ts-expect-error
  job.callAll("name", resize, [right, wrong]);
  work(worker, resize, right);
  // @ts-expect-error
  work(worker, resize, wrong);
}

export function transactions(postgres: AsyncTransaction, sqlite: SyncTransaction): void {
  outbox.add(postgres, resize, right);
  // @ts-expect-error
  outbox.add(postgres, resize, wrong);
  outbox.add(sqlite, resize, right);
  // @ts-expect-error
  outbox.add(sqlite, resize, wrong);
  outbox.row(resize, right);
  // @ts-expect-error
  outbox.row(resize, wrong);
}
