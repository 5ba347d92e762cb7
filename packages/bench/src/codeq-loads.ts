import { beginMessage, endMessage, putBytes, putInt32, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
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

async function cycles(producer: FrameStream, worker: FrameStream, run: Run, load: Shape): Promise<void> {
  const hello = event(events.hello, () => putText(w, bytesTag(1), "any"));
  await Promise.all([producer.exchange(hello), worker.exchange(hello)]);
  const ready = event(events.ready, () => {
    putText(w, bytesTag(1), load.queue);
    putInt32(w, numberTag(3), load.enqueue);
  });
  let seq = 0;
  for (let count = run.take(load.enqueue); count > 0; count = run.take(load.enqueue)) {
    const startMs = performance.now();
    const created = batch(events.createBatch, count, () => {
      putInt32(w, numberTag(1), ++seq);
      putText(w, bytesTag(2), load.queue);
      putText(w, bytesTag(3), load.payload);
    });
    confirmed(await producer.exchange(created), answers.createAckBatch);
    const tasks = itemsOf(await worker.exchange(ready), answers.taskBatch);
    const results = batch(events.resultBatch, tasks.length, (i) => {
      putBytes(w, bytesTag(1), valuesOf(tasks[i], 1)[0]);
      putText(w, bytesTag(2), "COMPLETED");
      putText(w, bytesTag(3), "{}");
    });
    run.done(confirmed(await worker.exchange(results), answers.resultAckBatch), (performance.now() - startMs) * 1000);
  }
}

const w = new Writer(64 * 1024);

function nested(field: number, write: () => void): void {
  const at = beginMessage(w, bytesTag(field));
  write();
  endMessage(w, at);
}

function event(field: number, write: () => void): Uint8Array {
  w.pos = 5;
  nested(field, write);
  return envelope(w.copy());
}

function batch(field: number, count: number, write: (i: number) => void): Uint8Array {
  return event(field, () => {
    for (let i = 0; i < count; i++) nested(1, () => write(i));
  });
}

function itemsOf(answer: Uint8Array, field: number): Uint8Array[] {
  const [found] = valuesOf(answer, field);
  if (found === undefined) throw new Error(`unexpected answer: ${Buffer.from(answer)}`);
  return valuesOf(found, 1);
}

/** The number of acknowledgements. Throws if one lacks `ok`. */
function confirmed(answer: Uint8Array, field: number): number {
  const acks = itemsOf(answer, field);
  for (const ack of acks) if (valuesOf(ack, 2).length === 0) throw new Error(`refused: ${Buffer.from(ack)}`);
  return acks.length;
}

/** The bytes of each value of a field; empty for a number. The message has no fields of fixed size. */
function valuesOf(message: Uint8Array, field: number): Uint8Array[] {
  let pos = 0;
  const varint = (): number => {
    const byte = message[pos++];
    return byte < 128 ? byte : byte - 128 + 128 * varint();
  };
  const values: Uint8Array[] = [];
  while (pos < message.length) {
    const tag = varint();
    const number = varint();
    const end = tag & 2 ? pos + number : pos;
    if (tag >> 3 === field) values.push(message.subarray(pos, end));
    pos = end;
  }
  return values;
}
