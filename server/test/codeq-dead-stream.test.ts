import { connect } from "node:http2";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { WorkerEventSchema } from "@corvo/gen/workerpb/worker_pb.js";
import { expect, onTestFinished, test } from "vitest";
import { encode } from "../src/rpc/messages.js";
import { devToken, serveCodeq } from "./codeq-server.js";

const patience = { timeout: 20_000 };

test.each(["dies", "reads at last"])("tasks for a worker that does not read are not lost if it %s", async (end) => {
  const server = await serveCodeq(devToken);
  const client = server.as("dev-token");
  const queue = async (name = "slow") => (await client.get(`admin/queues/${name}`)).json;
  const session = connect(server.url);
  onTestFinished(() => session.destroy());
  const path = "/workerpb.WorkerStream/Stream";
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc" });
  stream.on("error", () => {});
  const send = (event: MessageInitShape<typeof WorkerEventSchema>) =>
    stream.write(encodeEnvelope(0, encode(WorkerEventSchema, event)));
  send({ event: { case: "hello", value: { token: "dev-token" } } });
  for (let i = 0; i < 20; i++) send({ event: { case: "ready", value: { commands: ["slow"], leaseSeconds: 3600 } } });
  // The server reads no more events once its buffer is full, so all must have arrived before.
  send({ event: { case: "ready", value: { commands: ["last"] } } });
  await client.add("last");
  await expect.poll(() => queue("last"), patience).toMatchObject({ inProgress: 1 });
  for (let i = 0; i < 20; i++) await client.add("slow", { payload: "x".repeat(200_000), maxAttempts: 1 });
  await expect.poll(() => queue(), patience).toMatchObject({ inProgress: 20 });
  if (end === "dies") {
    session.destroy();
    // The others are in the send buffer.
    await expect.poll(async () => (await queue()).ready, patience).toBeGreaterThanOrEqual(12);
  } else {
    let bytes = 0;
    stream.on("data", ({ length }) => (bytes += length));
    await expect.poll(() => Math.floor(bytes / 200_000), patience).toBe(20);
  }
});
