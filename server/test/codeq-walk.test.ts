import { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { TaskService } from "@corvo/gen/codeq/v1/task_pb.js";
import { restBindings, restExtensions } from "@corvo/transport";
import { expect, test } from "vitest";
import { type CodeqServer, serveCodeq } from "./codeq-server.js";

/** Stands in everything that the other tenant has. */
const secret = "top-secret";
const command = "shared-name";
const topic = "policy";

/** Every endpoint in the protos, so new ones are tested without a change here. */
const endpoints = [TaskService, SubscriptionService, OperationService]
  .flatMap(({ methods }) => [...methods])
  .flatMap((method) => restBindings(method, restExtensions))
  .map(({ verb, segments }) => ({ verb, segments }));

interface Victim {
  tasks: string[];
  subscription: string;
}

/** A task in each state, a topic and a subscription of the tenant `acme`. */
async function victimOf(server: CodeqServer): Promise<Victim> {
  const [producer, worker] = [server.as("producer-of-acme"), server.as("worker-of-acme")];
  const add = (more: object = {}) =>
    producer.add(command, { payload: secret, idempotencyKey: `${secret} ${Math.random()}`, maxAttempts: 1, ...more });
  const done = await add({ priority: 9 });
  await worker.take(command);
  await worker.post(`tasks/${done}/result`, { status: "COMPLETED", result: { secret } });
  const dead = await add({ priority: 9 });
  await worker.take(command);
  await worker.post(`tasks/${dead}/nack`, { reason: secret });
  const held = await add({ priority: 9 });
  await worker.take(command, 3600);
  const tasks = [done, dead, held, await add({ idempotencyKey: "key" }), await add({ delaySeconds: 3600 })];
  const policy = { priorityTiers: [1], maxAttempts: 1, deadLetterTopicRef: secret };
  expect((await producer.call("PUT", `admin/topics/${topic}`, policy)).status).toBe(201);
  const subscribed = await worker.post("workers/subscriptions", { callbackUrl: `http://127.0.0.1:9/${secret}` });
  return { tasks, subscription: subscribed.json.subscriptionId };
}

/** All that `acme` sees of its own data. */
async function dataOf(server: CodeqServer, { tasks }: Victim): Promise<unknown[]> {
  const own = server.as("producer-of-acme");
  const paths = ["admin/queues", `admin/queues/${command}`, `admin/topics/${topic}`];
  const all = tasks.flatMap((id) => [`tasks/${id}`, `tasks/${id}/result`]);
  return Promise.all([...paths, ...all].map(async (path) => (await own.get(path)).json));
}

test("no endpoint shows or changes anything of another tenant, whatever the credential is", async () => {
  const server = await serveCodeq();
  const victim = await victimOf(server);
  const before = await dataOf(server, victim);
  expect(JSON.stringify(before)).toContain(secret);
  const body = {
    ...{ command, commands: [command], eventTypes: [command], payload: 1, idempotencyKey: "key", count: 10 },
    ...{ status: "COMPLETED", result: {}, includeActive: true, callbackUrl: "http://127.0.0.1:9/" },
    tasks: [{ command, payload: 1, idempotencyKey: "key" }],
    results: victim.tasks.map((taskId) => ({ taskId, status: "COMPLETED", result: {} })),
  };
  const policy = { priorityTiers: [2], maxAttempts: 2 };
  const reached = new Set<string>();
  for (const token of ["producer", "admin", "worker", "only-mail", "nobody"])
    for (const { verb, segments } of endpoints)
      for (const id of [...victim.tasks, victim.subscription]) {
        const values: Record<string, string> = { id, command, topic_name: topic };
        const path = segments.map((part) => (typeof part === "string" ? part : values[part.name])).join("/");
        const query = verb === "DELETE" ? "?deletionPolicy=Delete" : "";
        const sent = verb === "POST" ? body : verb === "PUT" ? policy : undefined;
        const { status, text } = await server.as(token).call(verb, path.replace("v1/codeq/", "") + query, sent);
        expect([verb, path, token, text.includes(secret)]).toEqual([verb, path, token, false]);
        if (token === "nobody") expect([verb, path, status]).toEqual([verb, path, 401]);
        else if (status < 300)
          reached.add(`${verb} ${segments.map((part) => (typeof part === "string" ? part : "*")).join("/")}`);
      }
  // The walk is worth something only if these tokens reach data of their own tenant.
  expect(reached.size).toBeGreaterThan(8);
  expect(await dataOf(server, victim)).toEqual(before);
  const renewed = await server.as("worker-of-acme").post(`workers/subscriptions/${victim.subscription}/heartbeat`);
  expect(renewed.status).toBe(200);
});
