// Takes the leader of a simulated cluster away while it continues the children of a retried job.

import { readFileSync } from "node:fs";
import type { DescMessage } from "@bufbuild/protobuf";
import { CancelJobRequestSchema, RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestSchema, FetchRequestSchema, FetchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { internalCommand } from "@corvo/replica";
import { expect, test } from "vitest";
import { decodePlain, encodePlain } from "../wire/messages.js";
import { Cluster } from "./cluster.js";
import type { Machine } from "./machine.js";

const children = 150;

const pendingChildren = ({ engine }: Machine) => engine?.queues().find(({ name }) => name === "child")?.pending ?? 0;

test("a new leader continues the children that the old one has left", async () => {
  const core = await WebAssembly.compile(readFileSync(coreUrl));
  const cluster = new Cluster({ seed: 1, core, founders: 3, syncMsMax: 4 });
  const { world, links } = cluster;
  await cluster.form(3);
  const first = await cluster.serving();
  const call = (verb: Verb, schema: DescMessage, request: object) =>
    world.await(first.process!.opened.replica.call(internalCommand(verb, encodePlain(schema, request))));
  const fetchParent = async () => {
    const response = await call(Verb.FETCH, FetchRequestSchema, { queues: ["parent"], workerId: "w" });
    return decodePlain<{ jobId: string; fence: number }>(FetchResponseSchema, response as Uint8Array);
  };

  await call(Verb.ENQUEUE, EnqueueRequestSchema, { queue: "parent" });
  const { jobId, fence } = await fetchParent();
  const steps = Array.from({ length: children }, (_, i) => ({ name: `${i}`, call: { job: { queue: "child" } } }));
  await call(Verb.WRITE_STEPS, WriteStepsRequestSchema, { updates: [{ jobId, fence, steps }] });
  await call(Verb.CANCEL, CancelJobRequestSchema, { jobId, force: true });
  await call(Verb.RETRY, RetryJobRequestSchema, { jobId });
  await fetchParent();

  await cluster.until(() => pendingChildren(first) > 0, "some children have continued");
  links.isolate(first.name);
  expect(pendingChildren(first)).toBeLessThan(children);
  const isDone = (machine: Machine) => pendingChildren(machine) === children;
  await cluster.until(() => cluster.machines.some(isDone), "the new leader has continued the rest");
  links.heal();
  await cluster.until(() => cluster.machines.every(isDone), "the old leader has caught up");
  for (const { engine } of cluster.machines) {
    engine!.checkInvariants();
    expect(engine!.hasCallsToContinue).toBe(false);
  }
});
