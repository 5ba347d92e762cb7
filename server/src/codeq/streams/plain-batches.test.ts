import type { DescMessage, MessageInitShape } from "@bufbuild/protobuf";
import { encodeAckBatchRequest, encodeEnqueueBatchRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { CreateAckBatchSchema, type CreateTaskBatch, ProducerEventSchema } from "@corvo/gen/producerpb/producer_pb.js";
import { ResultAckBatchSchema, type ResultBatch, WorkerEventSchema } from "@corvo/gen/workerpb/worker_pb.js";
import { type ClientVerb, commandRule, formatJobId, parseJobId, type ValidRequest, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { decode, encode } from "../../rpc/messages.js";
import { isCommand, requestOf } from "../create.js";
import { jobIdOf, taskIdOf } from "../ids.js";
import { type CodeqSettings, codeqDefaults } from "../settings.js";
import { limitTexts } from "../short-fields.js";
import { written } from "../written.js";
import { encodeAccepted, encodeAdded, readPlainResults, readPlainTasks } from "./plain-batches.js";
import { readReady } from "./read-batches.js";

let state = 1;
/** The same numbers in each run. */
function below(end: number): number {
  state = (Math.imul(state, 1103515245) + 12345) >>> 0;
  return Math.floor((state / 2 ** 32) * end);
}
const oneOf = <T>(...values: T[]): T => values[below(values.length)];
const rarely = <T>(usual: T, ...others: T[]): T => (below(12) === 0 ? oneOf(...others) : usual);
const some = <T>(make: () => T): T[] => Array.from({ length: below(5) }, make);
const anyJobId = (): string => formatJobId(below(2 ** 42), below(2 ** 40));
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** Events, each also with a changed byte, cut, and twice. */
function* events<Type extends DescMessage>(type: Type, make: () => MessageInitShape<Type>): Generator<Uint8Array> {
  for (let i = 0; i < 2500; i++) {
    const bytes = encode(type, make());
    yield Buffer.concat([Buffer.of(0), bytes]).subarray(1);
    for (const byte of [0, 0xff, below(256), below(256)]) yield bytes.with(below(bytes.length), byte);
    yield bytes.slice(0, below(bytes.length));
    yield Buffer.concat([bytes, bytes]);
  }
}

/** Nothing else checks these commands. */
function expectValid(verb: ClientVerb, request: Uint8Array): void {
  const valid = commandRule(verb).validate(request, { payloadBytesMax: 180, rest: false });
  expect((valid as ValidRequest).body, hex(request)).toBe(request);
}

function anyTask() {
  return {
    seq: rarely(BigInt(below(300)), 0n, 2n ** 53n - 1n, 2n ** 53n + 1n, 2n ** 64n - 1n),
    command: rarely(oneOf("a", "a", "Mail", "é"), "", " a", "a\n", "\ufeffa", "c".repeat(256), "n::", "c".repeat(257)),
    payload: Buffer.from(rarely(oneOf("", "{}", `"${"p".repeat(below(200))}"`), " ", "x")),
    priority: oneOf(0, 0, 9, 12, -1),
    maxAttempts: oneOf(0, 0, 3, -1, 2 ** 31 - 1),
    ...rarely<object>(
      {},
      { webhook: "https://example.com" },
      { idempotencyKey: "k" },
      { delaySeconds: oneOf(-1, 1) },
      { runAt: { seconds: 5n } },
      { traceParent: "0".repeat(55) },
      { traceState: "s" },
    ),
  };
}

const countsTwice: CodeqSettings = { ...codeqDefaults, attemptCounting: "codeq" };

test.each([codeqDefaults, countsTwice])("plain tasks give the command of the general way (%#)", (settings) => {
  let read = 0;
  const make = () => ({ event: { case: "createBatch" as const, value: { tasks: some(anyTask) } } });
  for (const bytes of events(ProducerEventSchema, make)) {
    const plain = readPlainTasks(bytes, { codeq: settings, payloadBytesMax: 180 });
    if (plain === undefined) continue;
    read++;
    const event = decode(ProducerEventSchema, bytes);
    limitTexts(ProducerEventSchema, event);
    const { tasks } = event.event.value as CreateTaskBatch;
    const jobs = tasks.map((task) => {
      const payload = task.payload.length === 0 ? "null" : task.payload;
      return requestOf({ ...task, command: task.command.trim(), payload }, task.idempotencyKey, settings, 0);
    });
    expect(tasks.every(({ command, delaySeconds }) => isCommand(command) && delaySeconds === 0)).toBe(true);
    expect(hex(plain.request), hex(bytes)).toBe(hex(written(encodeEnqueueBatchRequest, { jobs })));
    expectValid(Verb.ENQUEUE_BATCH, plain.request);
    const commands = plain.kinds.flatMap(({ command, count }) => Array(count).fill(command));
    expect(commands).toEqual(tasks.map(({ command }) => command));

    const jobIds = tasks.map(anyJobId);
    const acks = tasks.map(({ seq }, i) => ({ seq, ok: true, taskId: taskIdOf(jobIds[i]) }));
    const answer = encode(EnqueueBatchResponseSchema, { jobIds });
    expect(hex(written(encodeAdded, { seqs: plain.seqs, answer }))).toBe(hex(encode(CreateAckBatchSchema, { acks })));
  }
  expect(read).toBeGreaterThan(1000);
});

function anyResult() {
  const jobId = anyJobId();
  const id = taskIdOf(jobId);
  return {
    taskId: rarely(id, "", jobId, id.toUpperCase(), `${id}0`, id.replace("-4", "-5"), id.replace(/0$/, "1")),
    status: rarely("COMPLETED", "FAILED", "", "completed"),
    resultJson: Buffer.from(rarely(oneOf("", "{}", `{"a":"${"r".repeat(below(200))}"}`), "[]", " {}", "{")),
    error: rarely("", "e"),
  };
}

test("plain results give the command of the general way", () => {
  let read = 0;
  const make = () => ({ event: { case: "resultBatch" as const, value: { results: some(anyResult) } } });
  for (const bytes of events(WorkerEventSchema, make)) {
    const workerId = rarely(oneOf("w", "é".repeat(100)), "é".repeat(1000), "\ud800");
    const plain = readPlainResults(bytes, workerId);
    if (plain === undefined) continue;
    read++;
    const { results } = decode(WorkerEventSchema, bytes).event.value as ResultBatch;
    for (const { status, error, resultJson } of results)
      expect([status, error, resultJson[0] ?? 0x7b]).toEqual(["COMPLETED", "", 0x7b]);
    expectValid(Verb.ACK_BATCH, plain.request);
    expect(plain.ids).toEqual(results.map(({ taskId }) => parseJobId(jobIdOf(taskId))));
    const acks = results.map(({ taskId }) => ({ taskId, ok: true }));
    expect(hex(written(encodeAccepted, plain))).toBe(hex(encode(ResultAckBatchSchema, { acks })));
    const items = results.map(({ taskId, resultJson }) => ({
      jobId: jobIdOf(taskId),
      workerId,
      resultJson: resultJson.length === 0 ? "{}" : resultJson,
    }));
    expect(hex(plain.request), hex(bytes)).toBe(hex(written(encodeAckBatchRequest, { items })));
  }
  expect(read).toBeGreaterThan(1000);
});

test("a Ready is read as on the general way", () => {
  let read = 0;
  const make = () => {
    const value = { commands: some(() => anyTask().command), leaseSeconds: oneOf(0, 300, -1), count: oneOf(0, 64, -1) };
    return { event: { case: "ready" as const, value } };
  };
  for (const bytes of events(WorkerEventSchema, make)) {
    const value = readReady(bytes);
    if (value === undefined) continue;
    read++;
    const general = decode(WorkerEventSchema, bytes);
    limitTexts(WorkerEventSchema, general);
    expect({ case: "ready", value }, hex(bytes)).toEqual(general.event);
  }
  expect(read).toBeGreaterThan(1000);
});
