// Sends, receives and deletes messages with the AWS SDK, which also checks the MD5 digest of every body.
import type { MessageAttributeValue, SendMessageRequest, SQS } from "@aws-sdk/client-sqs";
import { beforeAll, describe, expect, test } from "vitest";
import { awsClient, outcomeOf } from "./aws-client.js";
import { serve, type TestServer } from "./harness.js";
import { jobIdOf, TestQueue } from "./sqs-queue.js";

let server: TestServer;
let sqs: SQS;
beforeAll(async () => {
  server = await serve();
  sqs = awsClient(server.url);
});

const text = (StringValue: string, DataType = "String"): MessageAttributeValue => ({ DataType, StringValue });

describe("sending", () => {
  const deep = `${'{"a":'.repeat(200)}1${"}".repeat(200)}`;
  const large = ['"'.repeat(2 ** 20), `{ "a" : "${"é".repeat(5000)}" }`];
  const bodies = [
    '{ "a" :1.0}',
    "<é>",
    ' \r\n{"a":"\\ud800"}\t',
    '"quoted"',
    "null",
    "[1, 2]",
    " ",
    "{",
    "#{}",
    "\ufeff{}",
    "😀",
  ];

  test("a body returns byte for byte", async () => {
    const queue = await TestQueue.create(sqs);
    for (const body of [...bodies, deep, ...large]) {
      const { MessageId } = await queue.send(body);
      expect(MessageId).toMatch(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
      expect(await queue.receive()).toMatchObject([{ MessageId, Body: body }]);
    }
  });

  test("attributes return with their digest, and only if the client asks for them", async () => {
    const queue = await TestQueue.create(sqs);
    const MessageAttributes = {
      customNumberTypeAttrib: text("4563442423554324324264524243.32543234", "Number.float"),
      attribName1: text("attribValue 1"),
      binaryAttribute: { DataType: "Binary", BinaryValue: new TextEncoder().encode("Hello binary world!") },
    };
    const MessageSystemAttributes = { AWSTraceHeader: text("Root=1-5759e988-bd862e3fe1be46a994272793") };
    const sent = await queue.send("hello", { MessageAttributes, MessageSystemAttributes });
    // The digests are the examples of the npm package aws-md5-of-message-attributes.
    expect(sent.MD5OfMessageAttributes).toBe("c932db14a896c663f83c260297d594ff");
    const peek = async (...MessageAttributeNames: string[]) =>
      (await queue.receive({ MessageAttributeNames, VisibilityTimeout: 0 }))[0];
    for (const all of ["All", ".*"])
      expect(await peek(all)).toMatchObject({ MessageAttributes, MD5OfMessageAttributes: sent.MD5OfMessageAttributes });
    expect((await peek("attrib.*", "other")).MD5OfMessageAttributes).toBe("19e27d4e946b072f3f58da80d94fd778");
    const plain = await peek();
    expect(plain.MessageAttributes).toBeUndefined();
    expect(plain.Attributes?.AWSTraceHeader).toBe(MessageSystemAttributes.AWSTraceHeader.StringValue);
  });

  const eleven = Object.fromEntries([..."abcdefghijk"].map((name) => [name, text("1")]));
  test.each<[Partial<SendMessageRequest>, string]>([
    [{ MessageBody: "" }, "MissingParameter"],
    [{ MessageBody: "\0" }, "InvalidMessageContents"],
    [{ MessageBody: "\ud800" }, "InvalidMessageContents"],
    [{ MessageBody: "é".repeat(513) }, "InvalidParameterValue"],
    [{ MessageAttributes: { a: text("x".repeat(1020)) } }, "InvalidParameterValue"],
    [{ MessageAttributes: eleven }, "InvalidParameterValue"],
    [{ MessageAttributes: { "AWS.x": text("1") } }, "InvalidParameterValue"],
    [{ MessageAttributes: { "a..b": text("1") } }, "InvalidParameterValue"],
    [{ MessageAttributes: { a: text("") } }, "InvalidParameterValue"],
    [{ MessageAttributes: { a: text("one", "Number") } }, "InvalidParameterValue"],
    [{ MessageAttributes: { a: text("1", "Date") } }, "InvalidParameterValue"],
    [{ DelaySeconds: 901 }, "InvalidParameterValue"],
    [{ MessageDeduplicationId: "a" }, "InvalidParameterValue"],
    [{ MessageGroupId: "a b" }, "InvalidParameterValue"],
    [{ QueueUrl: "missing" }, "QueueDoesNotExist"],
  ])("rejects the invalid message %#", async (request, error) => {
    const queue = await TestQueue.create(sqs, { MaximumMessageSize: "1024" });
    expect(await outcomeOf(queue.send("hello", request))).toBe(`400 ${error}`);
    expect(await queue.receive()).toEqual([]);
  });

  test("a message waits for its own delay, or else for that of its queue", async () => {
    const queue = await TestQueue.create(sqs, { DelaySeconds: "10" });
    await queue.send("usual");
    await queue.send("early", { DelaySeconds: 0 });
    await queue.send("late", { DelaySeconds: 20 });
    expect(await queue.bodies()).toEqual(["early"]);
    await server.advance(10_000);
    expect(await queue.bodies()).toEqual(["usual"]);
  });

  test("a message expires only if its queue has set a retention period", async () => {
    const [usual, short] = [await TestQueue.create(sqs), await TestQueue.create(sqs, { MessageRetentionPeriod: "60" })];
    const [kept, expired] = [await usual.send(), await short.send()];
    await server.advance(61_000);
    expect((await server.rest.job(jobIdOf(kept))).expire_at).toBeUndefined();
    expect((await server.rest.job(jobIdOf(expired))).state).toBe("dead");
  });

  test("the groups of a standard queue take turns", async () => {
    const queue = await TestQueue.create(sqs);
    for (const group of ["noisy", "noisy", "noisy", "quiet"]) await queue.send(group, { MessageGroupId: group });
    const messages = await queue.receive({ MaxNumberOfMessages: 2 });
    expect(messages.map(({ Attributes }) => Attributes?.MessageGroupId).sort()).toEqual(["noisy", "quiet"]);
  });
});

describe("visibility", () => {
  test("a message returns when its timeout has passed, and keeps the time of its first delivery", async () => {
    const queue = await TestQueue.create(sqs);
    const SentTimestamp = `${server.clock.nowMs()}`;
    await queue.send();
    await server.advance(1000);
    const ApproximateFirstReceiveTimestamp = `${server.clock.nowMs()}`;
    for (const ApproximateReceiveCount of ["1", "2", "3", "4"]) {
      const [{ Attributes }] = await queue.receive();
      expect(Attributes).toMatchObject({ SentTimestamp, ApproximateFirstReceiveTimestamp, ApproximateReceiveCount });
      await server.advance(29_990);
      expect(await queue.receive()).toEqual([]);
      await server.advance(11);
    }
  });

  test("a client can shorten, extend and end the timeout of its delivery", async () => {
    const queue = await TestQueue.create(sqs);
    await queue.send();
    const [first] = await queue.receive();
    await queue.hide(first, 1);
    await server.advance(1001);
    expect(await outcomeOf(queue.hide(first, 5))).toBe("400 MessageNotInflight");
    const [second] = await queue.receive({ VisibilityTimeout: 5 });
    expect(await outcomeOf(queue.hide(first, 5))).toBe("400 MessageNotInflight");
    await queue.hide(first, 0);
    await queue.hide(second, 100);
    await server.advance(99_000);
    expect(await queue.receive()).toEqual([]);
    await queue.hide(second, 0);
    expect(await queue.receive()).toMatchObject([{ Attributes: { ApproximateReceiveCount: "3" } }]);
  });

  test("a long poll ends with a new message, with one that returns, or after its own time", async () => {
    const queue = await TestQueue.create(sqs, { ReceiveMessageWaitTimeSeconds: "20", VisibilityTimeout: "2" });
    expect(await server.timeOut(queue.bodies(), 20_000)).toEqual([]);
    const waiting = queue.bodies();
    await server.whenFetchesWait();
    await queue.send();
    expect(await waiting).toEqual(["hello"]);
    expect(await queue.bodies({ WaitTimeSeconds: 0 })).toEqual([]);
    expect(await server.timeOut(queue.bodies(), 2001)).toEqual(["hello"]);
  });
});

describe("deleting", () => {
  test.each(["in time", "late", "with an earlier receipt"])(
    "a message that is deleted %s never returns",
    async (when) => {
      const queue = await TestQueue.create(sqs);
      await queue.send();
      const [message] = await queue.receive();
      if (when !== "in time") await server.advance(30_001);
      if (when === "with an earlier receipt") expect(await queue.receive()).toHaveLength(1);
      await queue.delete(message);
      await queue.delete(message);
      await server.advance(60_000);
      expect(await queue.receive()).toEqual([]);
      expect((await server.rest.job(jobIdOf(message))).state).toBe("completed");
    },
  );

  test("a receipt acts only on its own queue, and on no job that a worker holds or that nobody has received", async () => {
    const [queue, other] = [await TestQueue.create(sqs), await TestQueue.create(sqs)];
    await queue.send();
    const [message] = await queue.receive({ VisibilityTimeout: 0 });
    expect(await outcomeOf(other.delete(message))).toBe("404 ReceiptHandleIsInvalid");
    expect(await outcomeOf(queue.delete({ ReceiptHandle: "nonsense" }))).toBe("404 ReceiptHandleIsInvalid");
    await other.delete({ ReceiptHandle: message.ReceiptHandle!.replace(queue.name, other.name) });

    const { job_id, fence } = await server.rest.take(queue.name);
    await queue.delete(message);
    await queue.delete({ ReceiptHandle: `${job_id}.${fence}.${queue.name}` });
    expect((await server.rest.job(job_id)).state).toBe("active");

    const fresh = jobIdOf(await queue.send());
    await queue.delete({ ReceiptHandle: `${fresh}.1.${queue.name}` });
    expect((await server.rest.job(fresh)).state).toBe("pending");
  });
});

describe("batches", () => {
  test("each entry has its own result", async () => {
    const queue = await TestQueue.create(sqs);
    const { QueueUrl } = queue;
    const Entries = ["a", "\0", "c"].map((MessageBody, i) => ({ Id: `m${i}`, MessageBody }));
    expect(await sqs.sendMessageBatch({ QueueUrl, Entries })).toMatchObject({
      Successful: [{ Id: "m0" }, { Id: "m2" }],
      Failed: [{ Id: "m1", Code: "InvalidMessageContents", SenderFault: true }],
    });
    const [a, c] = await queue.receive();
    const receipts = Object.entries({ a, x: { ReceiptHandle: "x" }, c }).map(([Id, { ReceiptHandle }]) => ({
      Id,
      ReceiptHandle,
    }));
    expect(await sqs.deleteMessageBatch({ QueueUrl, Entries: receipts.slice(0, 2) })).toMatchObject({
      Successful: [{ Id: "a" }],
      Failed: [{ Id: "x", Code: "ReceiptHandleIsInvalid" }],
    });
    const changes = receipts.map((entry) => ({ ...entry, VisibilityTimeout: entry.Id === "c" ? 0 : 5 }));
    expect(await sqs.changeMessageVisibilityBatch({ QueueUrl, Entries: changes })).toMatchObject({
      Successful: [{ Id: "c" }],
      Failed: [{ Id: "x" }, { Id: "a", Code: "AWS.SimpleQueueService.MessageNotInflight" }],
    });
    expect(await queue.bodies()).toEqual(["c"]);
  });

  test.each([
    [[], 1, "EmptyBatchRequest"],
    [[..."abcdefghijk"], 1, "TooManyEntriesInBatchRequest"],
    [["a", "a"], 1, "BatchEntryIdsNotDistinct"],
    [["a.b"], 1, "InvalidBatchEntryId"],
    [["a", "b"], 600_000, "BatchRequestTooLong"],
  ])("rejects the batch %j of %i bytes each", async (ids, bytes, error) => {
    const { QueueUrl } = await TestQueue.create(sqs);
    const Entries = ids.map((Id) => ({ Id, MessageBody: "x".repeat(bytes) }));
    expect(await outcomeOf(sqs.sendMessageBatch({ QueueUrl, Entries }))).toBe(`400 ${error}`);
  });
});

describe("FIFO queues", () => {
  const fifo = { FifoQueue: "true", ContentBasedDeduplication: "true" };

  test("a group's next message waits until the previous one is deleted", async () => {
    const queue = await TestQueue.create(sqs, fifo);
    const Entries = ["a1", "a2", "b1"].map((Id) => ({ Id, MessageBody: Id, MessageGroupId: Id[0] }));
    const { Successful = [] } = await sqs.sendMessageBatch({ QueueUrl: queue.QueueUrl, Entries });
    const numbers = Successful.map(({ SequenceNumber }) => SequenceNumber);
    expect([...new Set(numbers)].sort()).toEqual(numbers);
    const [a1, b1] = await queue.receive();
    expect(a1.Attributes).toMatchObject({ MessageGroupId: "a", SequenceNumber: numbers[0] });
    await queue.delete(b1);
    await server.advance(30_001);
    expect(await queue.bodies({ VisibilityTimeout: 0 })).toEqual(["a1"]);
    await queue.delete(a1);
    expect(await queue.bodies()).toEqual(["a2"]);
  });

  test("a duplicate is dropped for five minutes, even after the first message was deleted", async () => {
    const queue = await TestQueue.create(sqs, fifo);
    const Entries = ["a", "b"].map((Id) => ({ Id, MessageBody: "same", MessageGroupId: Id }));
    const [first, second] = (await sqs.sendMessageBatch({ QueueUrl: queue.QueueUrl, Entries })).Successful ?? [];
    expect(second.MessageId).toBe(first.MessageId);
    const [message, ...others] = await queue.receive();
    await queue.delete(message);
    await server.advance(299_000);
    await queue.send("other", {
      MessageGroupId: "a",
      MessageDeduplicationId: message.Attributes?.MessageDeduplicationId,
    });
    expect([...others, ...(await queue.receive())]).toEqual([]);
    await server.advance(1000);
    await queue.send("same", { MessageGroupId: "a" });
    expect(await queue.bodies()).toEqual(["same"]);
  });

  test("deduplication can apply to each group, and needs an ID", async () => {
    const queue = await TestQueue.create(sqs, { FifoQueue: "true", DeduplicationScope: "messageGroup" });
    const ids = { MessageGroupId: "a", MessageDeduplicationId: "1" };
    for (const MessageGroupId of ["a", "b", "a"]) await queue.send(MessageGroupId, { ...ids, MessageGroupId });
    expect((await queue.attributes()).ApproximateNumberOfMessages).toBe("2");
    expect(await outcomeOf(queue.send("x", { MessageGroupId: "a" }))).toBe("400 InvalidParameterValue");
    expect(await outcomeOf(queue.send("x", { MessageDeduplicationId: "2" }))).toBe("400 MissingParameter");
    expect(await outcomeOf(queue.send("x", { ...ids, DelaySeconds: 1 }))).toBe("400 InvalidParameterValue");
  });

  test("a repeated attempt to receive gets the same messages while they are in flight", async () => {
    const queue = await TestQueue.create(sqs, fifo);
    for (const body of ["1", "2"]) await queue.send(body, { MessageGroupId: "a" });
    const attempt = { ReceiveRequestAttemptId: "attempt" };
    const messages = await queue.receive(attempt);
    expect(await queue.receive(attempt)).toEqual(messages);
    await queue.delete(messages[0]);
    expect(await queue.bodies(attempt)).toEqual(["2"]);
  });
});

describe("dead letters", () => {
  test("a message moves when it would exceed its receives, and gets them again if it is moved back", async () => {
    const dead = await TestQueue.create(sqs);
    const queue = await TestQueue.create(sqs, { RedrivePolicy: dead.asTarget(2) });
    const { MessageId } = await queue.send("<poison>", { MessageAttributes: { a: text("1") } });
    const [message] = await queue.receive();
    await server.advance(30_001);
    expect(await queue.bodies({ VisibilityTimeout: 0 })).toEqual(["<poison>"]);
    expect(await queue.receive()).toEqual([]);
    await queue.delete(message);

    const { reasons } = (await server.rest.get(`jobs/${jobIdOf(message)}/explain`)).json;
    expect(reasons[0]).toMatchObject({ code: "dead_letter", name: queue.name });
    const DeadLetterQueueSourceArn = (await queue.attributes()).QueueArn;
    expect(await dead.receive({ VisibilityTimeout: 0, MessageAttributeNames: ["a"] })).toMatchObject([
      {
        MessageId,
        Body: "<poison>",
        MessageAttributes: { a: text("1") },
        Attributes: { ApproximateReceiveCount: "3", DeadLetterQueueSourceArn },
      },
    ]);
    await server.rest.post(`jobs/${jobIdOf(message)}/move`, { queue: queue.name });
    for (const count of [1, 1, 0]) expect(await queue.receive({ VisibilityTimeout: 0 })).toHaveLength(count);
  });

  test("a FIFO group goes on after a dead letter", async () => {
    const dead = await TestQueue.create(sqs, { FifoQueue: "true" });
    const queue = await TestQueue.create(sqs, { FifoQueue: "true", RedrivePolicy: dead.asTarget(1) });
    for (const body of ["1", "2"]) await queue.send(body, { MessageGroupId: "a", MessageDeduplicationId: body });
    expect(await queue.bodies({ VisibilityTimeout: 0 })).toEqual(["1"]);
    expect(await queue.bodies({ WaitTimeSeconds: 20 })).toEqual(["2"]);
    expect(await dead.receive()).toMatchObject([{ Body: "1", Attributes: { MessageGroupId: "a" } }]);
  });

  test("a message stays in its queue if the target has been deleted", async () => {
    const dead = await TestQueue.create(sqs);
    const queue = await TestQueue.create(sqs, { RedrivePolicy: dead.asTarget(1) });
    await sqs.deleteQueue({ QueueUrl: dead.QueueUrl });
    await queue.send();
    for (let i = 0; i < 2; i++) expect(await queue.bodies({ VisibilityTimeout: 0 })).toEqual(["hello"]);
  });
});
