import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { createClient } from "@connectrpc/connect";
import {
  type CreateAckBatch,
  type CreateTaskSchema,
  type ServerEvent as ProducerAnswer,
  type ProducerEventSchema,
  ProducerStream,
} from "@corvo/gen/producerpb/producer_pb.js";
import {
  type ResultAckBatch,
  type ResultSchema,
  type TaskBatch,
  type ServerEvent as WorkerAnswer,
  type WorkerEventSchema,
  WorkerStream,
} from "@corvo/gen/workerpb/worker_pb.js";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { scaled } from "../../tools/scale.js";
import { cleanUps } from "./clean-up.js";
import { type CodeqServer, devToken, serveCodeq, staticToken, testTokens } from "./codeq-server.js";
import { Stream, transportTo } from "./codeq-stream.js";

let server: CodeqServer;
let transport: ReturnType<typeof transportTo>;

beforeAll(async () => {
  server = await serveCodeq();
  transport = transportTo(server);
});

type Init<M extends Parameters<typeof createClient>[0]["methods"][number]["input"]> = MessageInitShape<M>;

const producers = (over = transport): Stream<Init<typeof ProducerEventSchema>, ProducerAnswer> => {
  const client = createClient(ProducerStream, over);
  return new Stream((events) => client.stream(events));
};
const workers = (over = transport): Stream<Init<typeof WorkerEventSchema>, WorkerAnswer> => {
  const client = createClient(WorkerStream, over);
  return new Stream((events) => client.stream(events));
};

test("a producer gets one acknowledgement for each task, and can close its side at once", async () => {
  const stream = producers();
  stream.send({ event: { case: "hello", value: { token: "producer" } } });
  expect((await stream.next())?.event).toMatchObject({
    case: "helloAck",
    value: { subject: "producer", tenantId: "" },
  });
  const create = (seq: bigint, command: string, payload: string) =>
    stream.send({ event: { case: "create", value: { seq, command, payload: Buffer.from(payload) } } });
  create(1n, " Stream ", '{"n":1}');
  create(2n, "", "1");
  create(3n, "stream", "{");
  const tasks = [
    { seq: 4n, command: "stream" },
    { seq: 5n, command: "stream", delaySeconds: -1 },
  ];
  stream.send({ event: { case: "createBatch", value: { tasks } } });
  stream.send({ event: { case: "hello", value: { token: "producer" } } });
  stream.close();
  const answers: ProducerAnswer["event"][] = [];
  for (let next = await stream.next(); next !== undefined; next = await stream.next()) answers.push(next.event);
  const acks = answers.flatMap((one) => (one.case === "createAck" ? [one.value] : []));
  expect(acks.sort((a, b) => Number(a.seq - b.seq))).toMatchObject([
    { seq: 1n, ok: true, taskId: expect.any(String) },
    { seq: 2n, ok: false, errorMessage: "command is required" },
    { seq: 3n, ok: false, errorMessage: "invalid payload" },
  ]);
  expect(answers).toContainEqual(
    expect.objectContaining({
      case: "createAckBatch",
      value: expect.objectContaining({
        acks: [
          expect.objectContaining({ seq: 4n, ok: true }),
          expect.objectContaining({ seq: 5n, errorMessage: "delaySeconds must be >= 0" }),
        ],
      }),
    }),
  );
  expect(answers).toContainEqual(
    expect.objectContaining({ case: "error", value: expect.objectContaining({ message: "already-authenticated" }) }),
  );
  expect((await server.as("worker").get(`tasks/${acks[0].taskId}`)).json).toMatchObject({
    command: "Stream",
    payload: '{"n":1}',
  });
});

test("a worker gets a task for each Ready, however long that takes, and ends it without a result", async () => {
  const stream = workers();
  stream.send({ event: { case: "hello", value: { token: "worker", workerId: "w-7" } } });
  expect((await stream.next())?.event).toMatchObject({ case: "helloAck", value: { workerId: "w-7" } });
  stream.send({ event: { case: "ready", value: { commands: ["slow"], leaseSeconds: 60 } } });
  const waiting = stream.next();
  await server.whenFetchesWait();
  const id = await server.as("producer").add("slow");
  const assigned = (await waiting)?.event;
  expect(assigned).toMatchObject({ case: "task", value: { task: { id, workerId: "w-7", attempts: 1 } } });
  const say = async (event: Init<typeof WorkerEventSchema>["event"]) => {
    stream.send({ event });
    return (await stream.next())?.event;
  };
  expect(await say({ case: "heartbeat", value: { taskId: id } })).toMatchObject({ value: { ok: true } });
  expect(await say({ case: "result", value: { taskId: id, status: "DONE" } })).toMatchObject({
    value: { ok: false, errorMessage: 'invalid status (must be COMPLETED or FAILED): "DONE"' },
  });
  expect(await say({ case: "result", value: { taskId: id, status: "COMPLETED" } })).toMatchObject({
    value: { ok: true, taskId: id },
  });
  expect((await server.as("producer").get(`tasks/${id}/result`)).json).toMatchObject({
    result: { status: "COMPLETED", result: {} },
  });
  for (let i = 0; i < 2; i++) await server.as("producer").add("many", { maxAttempts: 1 });
  const batch = await say({ case: "ready", value: { commands: ["many"], count: 5 } });
  const [one, two] = batch?.case === "taskBatch" ? batch.value.tasks.map((task) => task.id) : [];
  expect(await say({ case: "nack", value: { taskId: one } })).toMatchObject({ value: { ok: true, dlq: true } });
  expect(await say({ case: "abandon", value: { taskId: two } })).toMatchObject({ value: { ok: true } });
  expect(await say({ case: "abandon", value: { taskId: two } })).toMatchObject({
    value: { errorMessage: "not-owner" },
  });
  stream.send({ event: { case: "ready", value: { commands: ["never"] } } });
  stream.close();
  expect(await stream.next()).toBeUndefined();
});

/** Both streams after their Hello. Each function sends an event, and resolves with what the next answer contains. */
async function sessions(to: CodeqServer, producerToken: string, workerToken: string, workerId = "") {
  const over = transportTo(to);
  const [producer, worker] = [producers(over), workers(over)];
  cleanUps.push(() => [producer.close(), worker.close()]);
  producer.send({ event: { case: "hello", value: { token: producerToken } } });
  worker.send({ event: { case: "hello", value: { token: workerToken, workerId } } });
  await Promise.all([producer.next(), worker.next()]);
  return {
    worker,
    async create(tasks: Init<typeof CreateTaskSchema>[]) {
      producer.send({ event: { case: "createBatch", value: { tasks } } });
      return ((await producer.next())!.event.value as CreateAckBatch).acks;
    },
    async ready(command: string) {
      worker.send({ event: { case: "ready", value: { commands: [command], count: 100 } } });
      return ((await worker.next())!.event.value as TaskBatch).tasks;
    },
    /** The errors; empty for a result that was accepted. */
    async end(results: Init<typeof ResultSchema>[]) {
      worker.send({ event: { case: "resultBatch", value: { results } } });
      const { acks } = (await worker.next())!.event.value as ResultAckBatch;
      expect(acks.map(({ taskId, ok }) => [taskId, ok])).toEqual(
        results.map((r, i) => [r.taskId, !acks[i].errorMessage]),
      );
      return acks.map(({ errorMessage }) => errorMessage);
    },
  };
}

const completed = (taskId: string, result: string | Buffer = "") => ({
  taskId,
  status: "COMPLETED",
  resultJson: Buffer.from(result),
});

test("a batch keeps all that its tasks say", async () => {
  const own = await serveCodeq(devToken);
  const { create, ready, end } = await sessions(own, "dev-token", "dev-token", "w");
  const first = { command: "Größe", priority: 7, webhook: "http://127.0.0.1:9/", maxAttempts: 2 };
  const commands = ["größe", "a", "b", "c"];
  const others = commands.map((command, i) => ({ seq: BigInt(i), command }));
  const acks = await create([{ ...first, seq: 2n ** 40n, payload: Buffer.from('"ä"') }, ...others]);
  expect(acks.map(({ seq }) => seq)).toEqual([2n ** 40n, 0n, 1n, 2n, 3n]);
  const tasks = [];
  for (const command of commands) tasks.push(...(await ready(command)));
  expect(tasks.map(({ id }) => id)).toEqual(acks.map(({ taskId }) => taskId));
  const { leaseUntil, createdAt, updatedAt } = (await own.as("dev-token").get(`tasks/${tasks[0].id}`)).json;
  const times = {
    createdAt: timestampFromDate(new Date(createdAt)),
    updatedAt: timestampFromDate(new Date(updatedAt)),
  };
  expect(tasks[0]).toMatchObject({
    ...first,
    ...times,
    leaseUntil,
    attempts: 1,
    workerId: "w",
    tenantId: "dev-tenant",
  });
  expect(tasks.slice(0, 2).map(({ payload }) => Buffer.from(payload).toString())).toEqual(['"ä"', "null"]);
  expect(await end(tasks.map(({ id }, i) => completed(id, i === 0 ? '{"n":1}' : "")))).toEqual(Array(5).fill(""));
  const resultOf = async ({ id }: { id: string }) => (await own.as("dev-token").get(`tasks/${id}/result`)).json.result;
  expect((await Promise.all(tasks.map(resultOf))).map(({ result }) => result)).toEqual([{ n: 1 }, {}, {}, {}, {}]);
  const { text } = await own.rest.get("/metrics");
  for (const series of ['created_total{command="Größe"}', 'completed_total{command="Größe",status="COMPLETED"}'])
    expect(text).toContain(`codeq_task_${series} 2`);
});

test("the tasks of a batch are added or refused one by one, and once for each idempotency key", async () => {
  const { create, ready } = await sessions(server, "producer", "worker");
  const task = { command: "mixed" };
  const keyed = { ...task, idempotencyKey: "mixed" };
  const [one, same] = await create([keyed, keyed]);
  expect([same.ok, same.taskId]).toEqual([true, one.taskId]);
  const wrongs = [{ payload: Buffer.from("{") }, { webhook: "x" }, { command: "a::b" }, { command: "\u0001" }];
  const errors = [];
  for (const wrong of wrongs) errors.push((await create([task, { ...task, ...wrong }])).map((ack) => ack.errorMessage));
  const expected = ["invalid payload", "invalid webhook url", "invalid command", "invalid command"];
  expect(errors).toEqual(expected.map((error) => ["", error]));
  const later = await create([
    { ...task, runAt: { seconds: 4_000_000_000n } },
    { ...task, delaySeconds: 3600 },
  ]);
  expect(later.map(({ ok }) => ok)).toEqual([true, true]);
  expect(await ready("mixed")).toHaveLength(5);
});

test("the results of a batch are accepted or refused one by one, and only from the owner", async () => {
  const { create, ready, end } = await sessions(server, "producer", "worker", "same-name");
  await create(Array(4).fill({ command: "ends" }));
  const [a, b, c, d] = (await ready("ends")).map(({ id }) => id);
  expect(await (await sessions(server, "producer", "worker", "other")).end([completed(a)])).toEqual(["not-owner"]);
  const foreign = await sessions(server, "producer", "worker-of-acme", "same-name");
  expect(await foreign.end([completed(a)])).toEqual(["not-found"]);
  const failed = { taskId: b, status: "FAILED", error: "e" };
  const late = "not-in-progress";
  expect(await end([completed(a), completed(a), failed, completed(b), completed("none"), completed(c, "[]")])).toEqual([
    ...["", late, "", late],
    ...["not-found", "invalid result_json"],
  ]);
  for (const wrong of ["{", Buffer.from('{"a":"\xff"}', "latin1")])
    expect(await end([completed(c, wrong)])).toEqual(["invalid result_json"]);
  expect(await end([completed(c, "{"), completed(d)])).toEqual(["invalid result_json", ""]);
  const parse = vi.spyOn(JSON, "parse");
  onTestFinished(() => parse.mockRestore());
  const long = `{"a":[${"{},".repeat(100_000)}{}]}`;
  expect(await end([{ ...completed("none", long), status: "FAILED" }])).toEqual(["not-found"]);
  expect(parse.mock.calls.filter(([text]) => text === long)).toHaveLength(0);
});

test("each waiting slot gets a task, and one that still waits does not keep the server from stopping", async () => {
  const own = await serveCodeq();
  const { worker, create } = await sessions(own, "producer", "worker");
  for (let slot = 0; slot < 4; slot++) worker.send({ event: { case: "ready", value: { commands: ["slots"] } } });
  await own.whenFetchesWait(4);
  await create(Array(3).fill({ command: "slots" }));
  for (let slot = 0; slot < 3; slot++) expect((await worker.next())?.event.case).toBe("task");
  await own.stop();
});

test("many slots that wait for tasks do not delay the results of others", async () => {
  const stream = workers();
  stream.send({ event: { case: "hello", value: { token: "worker" } } });
  await stream.next();
  for (let i = 0; i < 300; i++) stream.send({ event: { case: "ready", value: { commands: ["idle"] } } });
  stream.send({ event: { case: "heartbeat", value: { taskId: "none" } } });
  expect((await stream.next())?.event).toMatchObject({ case: "heartbeatAck", value: { errorMessage: "not-found" } });
  stream.close();
  expect(await stream.next()).toBeUndefined();
});

test("a stream without a valid token ends", async () => {
  const firstAnswer = async (event: Init<typeof WorkerEventSchema>["event"]): Promise<unknown> => {
    const stream = workers();
    stream.send({ event });
    return stream.next().then(String, (cause: Error) => cause.message);
  };
  expect(await firstAnswer({ case: "ready", value: {} })).toBe("[failed_precondition] first event must be Hello");
  expect(await firstAnswer({ case: "hello", value: {} })).toBe("[unauthenticated] auth failed: missing token");
  expect(await firstAnswer({ case: "hello", value: { token: "x" } })).toBe(
    "[unauthenticated] auth failed: invalid token",
  );
});

test("a batch of tasks fits the 4 MiB that gRPC clients read, and the others keep their attempts", async () => {
  const payload = "x".repeat(250_000);
  for (let i = 0; i < 17; i++) await server.as("producer").add("large", { payload });
  const stream = workers();
  stream.send({ event: { case: "hello", value: { token: "worker" } } });
  await stream.next();
  for (const count of [14, 3]) {
    stream.send({ event: { case: "ready", value: { commands: ["large"], count: 64 } } });
    const event = (await stream.next())?.event;
    expect(event?.case === "taskBatch" && event.value.tasks.map((task) => task.attempts)).toEqual(Array(count).fill(1));
  }
  stream.close();
});

test("a token that names the holder of a task still ends only tasks of its event types", async () => {
  const providers = [staticToken("worker"), staticToken("mailer", { eventTypes: ["MAIL"] })];
  const own = await serveCodeq({ ...testTokens, WORKER_AUTH_CONFIG: JSON.stringify({ providers }) });
  const held = async (command: string) =>
    own
      .as("producer")
      .add(command)
      .then(() => own.as("worker").take(command));
  const [taskId, mail, moreMail] = [await held("pay"), await held("Mail"), await held("MAIL")];
  const stream = workers(transportTo(own));
  const ask = async (event: Init<typeof WorkerEventSchema>["event"]) => {
    stream.send({ event });
    return (await stream.next())?.event.value;
  };
  const batch = (...ids: string[]) =>
    ask({ case: "resultBatch", value: { results: ids.map((id) => ({ taskId: id, status: "COMPLETED" })) } });
  await ask({ case: "hello", value: { token: "mailer", workerId: "worker" } });
  const refusal = { ok: false, errorMessage: "not-owner" };
  expect(await batch(taskId, mail)).toMatchObject({ acks: [refusal, { ok: true }] });
  expect(await batch(moreMail)).toMatchObject({ acks: [{ ok: true }] });
  expect(await ask({ case: "heartbeat", value: { taskId } })).toMatchObject(refusal);
  expect(await ask({ case: "nack", value: { taskId } })).toMatchObject(refusal);
  expect(await ask({ case: "abandon", value: { taskId } })).toMatchObject(refusal);
  expect(await ask({ case: "result", value: { taskId, status: "COMPLETED" } })).toMatchObject(refusal);
  stream.close();
  expect((await own.as("worker").get(`tasks/${taskId}`)).json.status).toBe("IN_PROGRESS");
});

const manyTasks = scaled(2000, 100_000);

test("thousands of tasks of one command survive a restart, and each can be claimed", async () => {
  const first = await serveCodeq();
  const jobs = Array.from({ length: manyTasks / 10 }, () => ({ queue: "many", payload: {} }));
  for (let i = 0; i < 10; i++) expect((await first.rest.post("enqueue/batch", { jobs })).status).toBe(201);
  const last = await first.as("producer").add("many", { priority: 9 });
  await first.stop();
  const second = await serveCodeq(testTokens, {}, first.dir);
  expect((await second.as("admin").get("admin/queues/many")).json.ready).toBe(manyTasks + 1);
  expect(await second.as("worker").take("many", 3600)).toBe(last);
  const stream = workers(transportTo(second));
  stream.send({ event: { case: "hello", value: { token: "worker" } } });
  await stream.next();
  const ids = new Set([last]);
  for (let i = 0; i < manyTasks / 1000; i++) {
    stream.send({ event: { case: "ready", value: { commands: ["many"], count: 1000 } } });
    const event = (await stream.next())?.event;
    if (event?.case === "taskBatch") for (const { id } of event.value.tasks) ids.add(id);
  }
  stream.close();
  expect(ids.size).toBe(manyTasks + 1);
});
