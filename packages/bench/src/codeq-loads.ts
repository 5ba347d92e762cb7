import { beginMessage, endMessage, putInt32, putRange, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { CreateAckBatchReader, CreateAckReader } from "@corvo/gen/producerpb/producer_fast.js";
import { ResultAckBatchReader, ResultAckReader, TaskBatchReader, TaskReader } from "@corvo/gen/workerpb/worker_fast.js";
import { type Measured, Run, type StreamLoad, type UnaryLoad } from "./loads.js";
import { envelope, type FrameStream, StreamPool } from "./stream-client.js";
import { requestHead, UnaryConnection } from "./unary-client.js";

/** Like `unaryLoad` over REST, with codeQ's requests: create, claim, result. */
export async function codeqRestLoad(url: string, load: Omit<UnaryLoad, "protocol">): Promise<Measured> {
  const { hostname, port, host } = new URL(url);
  const run = new Run(load);
  const head = (path: string): Buffer => requestHead(host, `/v1/codeq/tasks${path}`, "application/json", {});
  const heads = { create: head(""), claim: head("/claim") };
  const task = Buffer.from(`{"command":${JSON.stringify(load.queue)},"payload":${load.payload}}`);
  const claim = Buffer.from(JSON.stringify({ commands: [load.queue], leaseSeconds: 30, waitSeconds: 30 }));
  const result = Buffer.from('{"status":"COMPLETED","result":{}}');
  const work = async (connection: UnaryConnection): Promise<void> => {
    const post = async (to: Buffer, sent: Buffer, expected: number): Promise<Buffer> => {
      const { status, body } = await connection.request(to, sent);
      if (status !== expected) throw new Error(`${status} ${body.toString()}`);
      return body;
    };
    while (run.take(1) > 0) {
      const startMs = performance.now();
      await post(heads.create, task, 202);
      if (load.what === "cycle") {
        const { id } = JSON.parse((await post(heads.claim, claim, 200)).toString()) as { id: string };
        await post(head(`/${id}/result`), result, 200);
      }
      run.done(1, (performance.now() - startMs) * 1000);
    }
  };
  const connections = Array.from({ length: load.concurrency }, () => new UnaryConnection(hostname, Number(port)));
  await Promise.all(connections.map((one) => work(one).catch((cause: Error) => run.failed(cause.message))));
  for (const connection of connections) connection.close();
  return run.end();
}

/** Numbers of fields in `producerpb` and `workerpb`. A general codec would cost the client more than the server. */
const events = { hello: 1, createBatch: 3, ready: 2, resultBatch: 7 };
const answers = { createAckBatch: 4, taskBatch: 8, resultAckBatch: 9 };
const numberTag = (field: number): number => field << 3;
const bytesTag = (field: number): number => (field << 3) | 2;

type Shape = Pick<StreamLoad, "jobs" | "ms" | "streams" | "streamsPerConnection" | "queue" | "payload" | "enqueue">;

/** Like the full cycle of `streamLoad`, on codeQ's two streams: a batch of tasks, a Ready, a batch of results. */
export async function codeqStreamLoad(url: string, load: Shape): Promise<Measured> {
  const poolOf = (path: string): StreamPool =>
    new StreamPool(url, load.streamsPerConnection, { ":path": path, "content-type": "application/grpc" });
  const producers = poolOf("/producerpb.ProducerStream/Stream");
  const workers = poolOf("/workerpb.WorkerStream/Stream");
  const run = new Run(load);
  const work = () => cycles(producers.open(), workers.open(), run, load).catch((cause) => run.failed(String(cause)));
  await Promise.all(Array.from({ length: load.streams }, work));
  producers.close();
  workers.close();
  return run.end();
}

/**
 * A frame of Corvo adds, fetches and acknowledges at once, and its fetch gets jobs of earlier frames. So the three events of a
 * round are sent together, too, and its Ready is for the tasks of the round before.
 */
async function cycles(producer: FrameStream, worker: FrameStream, run: Run, load: Shape): Promise<void> {
  const hello = event(events.hello, () => putText(w, bytesTag(1), "any"));
  await Promise.all([producer.exchange(hello), worker.exchange(hello)]);
  const ready = event(events.ready, () => {
    putText(w, bytesTag(1), load.queue);
    putInt32(w, numberTag(3), load.enqueue);
  });
  let seq = 0;
  const create = (): void => {
    putInt32(w, numberTag(1), ++seq);
    putText(w, bytesTag(2), load.queue);
    putText(w, bytesTag(3), load.payload);
  };
  let held: Uint8Array | undefined;
  let hasCreated = false;
  for (let count = run.take(load.enqueue); count > 0 || hasCreated || held; count = run.take(load.enqueue)) {
    const startMs = performance.now();
    const sent = count > 0 ? [producer.exchange(batch(events.createBatch, count, create))] : [];
    if (hasCreated) sent.push(worker.exchange(ready));
    hasCreated = count > 0;
    if (held !== undefined) sent.push(worker.exchange(resultsFor(held)));
    held = undefined;
    for (const answer of await Promise.all(sent)) {
      const body = bodyOf(answer);
      if (answer[0] === bytesTag(answers.taskBatch)) held = body;
      else if (answer[0] === bytesTag(answers.createAckBatch)) confirmed(body, createAcks, createAck);
      else if (answer[0] === bytesTag(answers.resultAckBatch))
        run.done(confirmed(body, resultAcks, resultAck), (performance.now() - startMs) * 1000);
      else throw new Error(`unexpected answer: ${Buffer.from(answer)}`);
    }
  }
}

const w = new Writer(64 * 1024);
const createAcks = new CreateAckBatchReader();
const createAck = new CreateAckReader();
const tasks = new TaskBatchReader();
const task = new TaskReader();
const resultAcks = new ResultAckBatchReader();
const resultAck = new ResultAckReader();

function event(field: number, write: () => void): Uint8Array {
  w.pos = 5;
  const at = beginMessage(w, bytesTag(field));
  write();
  endMessage(w, at);
  return envelope(w.copy());
}

function batch(field: number, count: number, write: (i: number) => void): Uint8Array {
  return event(field, () => {
    for (let i = 0, bytes = 0; i < count; i++) {
      const at = beginMessage(w, bytesTag(1), bytes);
      write(i);
      bytes = endMessage(w, at);
    }
  });
}

function resultsFor(taskBatch: Uint8Array): Uint8Array {
  const { tasksCount, tasksStart, tasksEnd } = tasks.read(taskBatch);
  return batch(events.resultBatch, tasksCount, (i) => {
    const { idStart, idEnd } = task.read(taskBatch, tasksStart[i], tasksEnd[i]);
    putRange(w, bytesTag(1), taskBatch, idStart, idEnd);
    putText(w, bytesTag(2), "COMPLETED");
    putText(w, bytesTag(3), "{}");
  });
}

/** The message in the only field of an answer: what follows its tag and its length. */
function bodyOf(answer: Uint8Array): Uint8Array {
  let at = 1;
  while (answer[at] > 127) at++;
  return answer.subarray(at + 1);
}

/** The number of acknowledgements. Throws if one lacks `ok`. */
function confirmed(
  body: Uint8Array,
  acks: CreateAckBatchReader | ResultAckBatchReader,
  ack: CreateAckReader | ResultAckReader,
): number {
  const { acksCount, acksStart, acksEnd } = acks.read(body);
  for (let i = 0; i < acksCount; i++)
    if (!ack.read(body, acksStart[i], acksEnd[i]).ok) throw new Error(`refused: ${Buffer.from(body)}`);
  return acksCount;
}
