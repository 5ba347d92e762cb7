// What the tests of servers with several shards have in common.
import { createClient } from "@connectrpc/connect";
import { ProducerStream } from "@corvo/gen/producerpb/producer_pb.js";
import { WorkerStream } from "@corvo/gen/workerpb/worker_pb.js";
import { expect } from "vitest";
import { admin, password } from "./auth-server.js";
import { Stream, transportTo } from "./codeq-stream.js";
import type { TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

export const fourShards = { "raft-shards": "4", "admin-password": password, "webhook-allow-private": "true" };

/** The headers of an admin who selects a namespace. */
export const adminIn = (namespace: string): Record<string, string> => ({ ...admin, "x-corvo-namespace": namespace });

/** Returns a REST client of an admin who selects a namespace. */
export const within = ({ rest }: TestServer, namespace: string): Rest => rest.with(adminIn(namespace));

/** Returns the shard of each namespace, by its name. */
export async function placement(server: TestServer): Promise<Record<string, number>> {
  const shards = await shardsOf(server);
  return Object.fromEntries(shards.flatMap(({ namespaces }, shard) => namespaces.map((name) => [name, shard])));
}

export interface ShardStatus {
  leader_id: string;
  live_jobs: number;
  state_bytes: number;
  applied_total: number;
  namespaces: string[];
}

export async function shardsOf({ rest }: TestServer): Promise<ShardStatus[]> {
  return (await rest.get("cluster/status", admin)).json.groups;
}

/** Fetches the next job of a queue, completes it and returns its ID. */
export async function complete(rest: Rest, queue: string, ack: object = {}): Promise<string> {
  const { job_id } = await rest.take(queue, 60);
  expect((await rest.post(`ack/${job_id}`, ack)).status).toBe(200);
  return job_id;
}

/**
 * Creates a task over codeQ's producer stream, completes it over the worker stream, and returns its ID. The tokens are in
 * the first message of each stream, so the server cannot tell the namespace from the headers.
 */
export async function completeOverCodeqStreams(server: TestServer, producerToken: string, workerToken: string) {
  const transport = transportTo(server);
  const [producers, workers] = [createClient(ProducerStream, transport), createClient(WorkerStream, transport)];
  const [producer, worker] = [new Stream(producers.stream), new Stream(workers.stream)];
  // A client need not wait for the response to its Hello.
  producer.send({ event: { case: "hello", value: { token: producerToken } } });
  producer.send({ event: { case: "create", value: { seq: 1n, command: "streamed", payload: Buffer.from("1") } } });
  expect((await producer.next())?.event.case).toBe("helloAck");
  const created = (await producer.next())?.event;
  expect(created).toMatchObject({ case: "createAck", value: { ok: true } });
  const { taskId } = created!.value as { taskId: string };

  worker.send({ event: { case: "hello", value: { token: workerToken } } });
  expect((await worker.next())?.event.case).toBe("helloAck");
  worker.send({ event: { case: "ready", value: { commands: ["streamed"] } } });
  expect((await worker.next())?.event).toMatchObject({ case: "task", value: { task: { id: taskId } } });
  worker.send({ event: { case: "result", value: { taskId, status: "COMPLETED" } } });
  expect((await worker.next())?.event).toMatchObject({ value: { ok: true, taskId } });
  for (const stream of [producer, worker]) {
    stream.close();
    expect(await stream.next()).toBeUndefined();
  }
  return taskId;
}
