import { beginMessage, endMessage, putInt32, putRange, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { CreateAckBatchReader, CreateAckReader } from "@corvo/gen/producerpb/producer_fast.js";
import { ResultAckBatchReader, ResultAckReader, TaskBatchReader, TaskReader } from "@corvo/gen/workerpb/worker_fast.js";
import { type Measured, Run, type UnaryLoad } from "./loads.js";
import { envelope } from "./stream-client.js";
import type { Api } from "./stream-pairs.js";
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
const answers = { taskBatch: 8, resultAckBatch: 9 };
const numberTag = (field: number): number => field << 3;
const bytesTag = (field: number): number => (field << 3) | 2;

/** codeQ's two streams: a batch of tasks, a Ready, a batch of results. */
export const codeqStreams: Api = {
  producerPath: "/producerpb.ProducerStream/Stream",
  workerPath: "/workerpb.WorkerStream/Stream",
  async begin(producer, worker, { queue, payload, count }) {
    const hello = event(events.hello, () => putText(w, bytesTag(1), "any"));
    await Promise.all([producer.exchange(hello), worker.exchange(hello)]);
    const ready = event(events.ready, () => {
      putText(w, bytesTag(1), queue);
      putInt32(w, numberTag(3), count);
    });
    const create = batch(events.createBatch, count, (i) => {
      putInt32(w, numberTag(1), i + 1);
      putText(w, bytesTag(2), queue);
      putText(w, bytesTag(3), payload);
    });
    let held: Uint8Array | undefined;
    return {
      add: async () => confirmed(bodyOf(await producer.exchange(create)), createAcks, createAck),
      async work() {
        const sent = [worker.exchange(ready)];
        if (held !== undefined) sent.push(worker.exchange(resultsFor(held)));
        let completed = 0;
        for (const answer of await Promise.all(sent)) {
          const body = bodyOf(answer);
          if (answer[0] === bytesTag(answers.taskBatch)) held = body;
          else if (answer[0] === bytesTag(answers.resultAckBatch)) completed = confirmed(body, resultAcks, resultAck);
          else throw new Error(`unexpected answer: ${Buffer.from(answer)}`);
        }
        return completed;
      },
    };
  },
};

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
