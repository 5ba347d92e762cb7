// Manages queues with the AWS SDK, and checks which permissions each action needs.
import type { SQS } from "@aws-sdk/client-sqs";
import { beforeAll, expect, test } from "vitest";
import { admin, password } from "./auth-server.js";
import { awsClient, outcomeOf, sqsKey } from "./aws-client.js";
import { serve, type TestServer } from "./harness.js";
import { TestQueue } from "./sqs-queue.js";

let server: TestServer;
let sqs: SQS;
const clientWith = async (key: object): Promise<SQS> => awsClient(server.url, await sqsKey(server.rest, key));
beforeAll(async () => {
  server = await serve({ "admin-password": password });
  sqs = await clientWith({ role: "admin" });
});

test("creating a queue again succeeds unless an attribute differs", async () => {
  const create = (Attributes = {}) => sqs.createQueue({ QueueName: "again", Attributes });
  const urls = await Promise.all([1, 2, 3].map(async () => (await create({ VisibilityTimeout: "5" })).QueueUrl));
  expect(urls).toEqual(Array(3).fill(`${server.url}/000000000000/again`));
  expect(await outcomeOf(create())).toBe("ok");
  expect(await outcomeOf(create({ DelaySeconds: "0" }))).toBe("ok");
  expect(await outcomeOf(create({ VisibilityTimeout: "6" }))).toBe("400 QueueNameExists");
});

test("every queue of Corvo is an SQS queue, and takes the attributes of its first CreateQueue", async () => {
  await server.rest.with(admin).add("mail/é.send");
  const { QueueUrl } = await sqs.getQueueUrl({ QueueName: "mail/é.send" });
  await sqs.createQueue({ QueueName: "mail/é.send", Attributes: { VisibilityTimeout: "1800" } });
  expect(await new TestQueue(sqs, "", QueueUrl).attributes()).toMatchObject({
    VisibilityTimeout: "1800",
    ApproximateNumberOfMessages: "1",
  });
});

const redrive = (name: string, maxReceiveCount: unknown = 1) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:us-east-1:1:${name}`, maxReceiveCount }),
});

test.each<[string, Record<string, string>, string]>([
  ["a.b", {}, "InvalidParameterValue"],
  ["x".repeat(81), {}, "InvalidParameterValue"],
  ["new", { Colour: "red" }, "InvalidAttributeName"],
  ["new", { ContentBasedDeduplication: "true" }, "InvalidAttributeName"],
  ["new", { FifoQueue: "true" }, "InvalidAttributeValue"],
  ["new", { VisibilityTimeout: "43201" }, "InvalidAttributeValue"],
  ["new", { Policy: "[" }, "InvalidAttributeValue"],
  ["new", redrive("missing"), "InvalidAttributeValue"],
  ["new", redrive("target", 0), "InvalidAttributeValue"],
  ["new.fifo", redrive("target"), "InvalidAttributeValue"],
])("rejects the queue %s with %j", async (QueueName, Attributes, error) => {
  await sqs.createQueue({ QueueName: "target" });
  expect(await outcomeOf(sqs.createQueue({ QueueName, Attributes }))).toBe(`400 ${error}`);
  expect(await outcomeOf(sqs.getQueueUrl({ QueueName }))).toBe("400 QueueDoesNotExist");
});

test("concurrent changes of attributes and tags all apply, and go with their queue", async () => {
  const [queue, dead] = [await TestQueue.create(sqs), await TestQueue.create(sqs)];
  const { QueueUrl } = queue;
  await Promise.all([
    sqs.setQueueAttributes({ QueueUrl, Attributes: redrive(dead.name, "3") }),
    sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: "7" } }),
    sqs.tagQueue({ QueueUrl, Tags: { team: "mail", old: "" } }),
  ]);
  await sqs.untagQueue({ QueueUrl, TagKeys: ["old"] });
  expect((await sqs.listQueueTags({ QueueUrl })).Tags).toEqual({ team: "mail" });
  expect(await queue.attributes()).toMatchObject({
    ...redrive(dead.name, 3),
    DelaySeconds: "7",
    VisibilityTimeout: "30",
  });
  const sources = async () => (await sqs.listDeadLetterSourceQueues({ QueueUrl: dead.QueueUrl })).queueUrls;
  expect(await sources()).toEqual([QueueUrl]);
  await sqs.setQueueAttributes({ QueueUrl, Attributes: { RedrivePolicy: "" } });
  expect(await sources()).toEqual([]);
  const some = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["QueueArn", "RedrivePolicy", "FifoQueue"] });
  expect(some.Attributes).toEqual({ QueueArn: `arn:aws:sqs:eu-west-1:000000000000:${queue.name}` });

  await sqs.deleteQueue({ QueueUrl });
  expect(await outcomeOf(sqs.deleteQueue({ QueueUrl }))).toBe("400 QueueDoesNotExist");
  await sqs.createQueue({ QueueName: queue.name });
  expect((await queue.attributes()).DelaySeconds).toBe("0");
});

test("a purge deletes the messages that are visible, delayed and in flight", async () => {
  const queue = await TestQueue.create(sqs);
  const counts = async () =>
    Object.entries(await queue.attributes()).flatMap(([name, n]) => (/^Approx/.test(name) ? n : []));
  for (const DelaySeconds of [0, 0, 0, 5, 5, 5]) await queue.send("hello", { DelaySeconds });
  await queue.receive({ MaxNumberOfMessages: 1 });
  expect(await counts()).toEqual(["2", "1", "3"]);
  await sqs.purgeQueue({ QueueUrl: queue.QueueUrl });
  expect(await counts()).toEqual(["0", "0", "0"]);
});

test("a list has pages, and only the queues of the key's namespace and scope", async () => {
  await server.rest.post("namespaces", { name: "acme" }, admin);
  const tenant = await clientWith({ role: "app", namespace: "acme" });
  for (const QueueName of ["list-c", "list-a", "list-b", "other"]) await tenant.createQueue({ QueueName });
  const names = (urls: string[] = []) => urls.map((url) => url.split("/").at(-1));
  const request = { QueueNamePrefix: "list-", MaxResults: 2 };
  const first = await tenant.listQueues(request);
  const second = await tenant.listQueues({ ...request, NextToken: first.NextToken });
  expect([names(first.QueueUrls), names(second.QueueUrls), second.NextToken]).toEqual([
    ["list-a", "list-b"],
    ["list-c"],
    undefined,
  ]);
  const scoped = await clientWith({ role: "app", namespace: "acme", queue_scope: "other" });
  expect(names((await scoped.listQueues({})).QueueUrls)).toEqual(["other"]);
  expect((await sqs.listQueues(request)).QueueUrls).toBeUndefined();
  expect(await outcomeOf(sqs.sendMessage({ QueueUrl: "acme::other", MessageBody: "x" }))).not.toBe("ok");
});

test("each action needs the permission of the method that it stands for, within the key's queue scope", async () => {
  let created = 0;
  const allowedTo = async (key: object): Promise<string> => {
    const client = await clientWith(key);
    const own = await TestQueue.create(sqs);
    await own.send();
    const [message] = await own.receive();
    const queue = new TestQueue(client, own.name);
    const { QueueUrl } = queue;
    const attempts = {
      url: () => client.getQueueUrl({ QueueName: own.name }),
      settings: () => queue.attributes(),
      send: () => queue.send(),
      receive: () => queue.receive(),
      hide: () => queue.hide(message, 0),
      delete: () => queue.delete(message),
      create: () => client.createQueue({ QueueName: `new-${++created}`, Attributes: { VisibilityTimeout: "1" } }),
      count: () => client.getQueueAttributes({ QueueUrl, AttributeNames: ["ApproximateNumberOfMessages"] }),
      configure: () => client.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: "1" } }),
      redrive: () => client.createQueue({ QueueName: `new-${++created}`, Attributes: redrive(own.name) }),
      purge: () => client.purgeQueue({ QueueUrl }),
      destroy: () => client.deleteQueue({ QueueUrl }),
    };
    const allowed: string[] = [];
    for (const [name, attempt] of Object.entries(attempts)) {
      const outcome = await outcomeOf(attempt());
      if (outcome === "ok") allowed.push(name);
      else expect(outcome, name).toBe("403 AccessDenied");
    }
    return allowed.join(" ");
  };
  const ofWorker = "url settings send receive hide delete create";
  expect(await allowedTo({ role: "readonly" })).toBe("url settings count");
  expect(await allowedTo({ role: "worker" })).toBe(ofWorker);
  expect(await allowedTo({ role: "app" })).toBe(`${ofWorker} count`);
  expect(await allowedTo({ role: "on-call" })).toBe("url settings create count configure purge destroy");
  expect(await allowedTo({ role: "operator" })).toBe(`${ofWorker} count configure redrive purge destroy`);
  expect(await allowedTo({ role: "operator", queue_scope: "new-*" })).toBe("create");
});
