import { once } from "node:events";
import { connect } from "node:net";
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve({ "read-view": "false" });
});

const [data, headers, reset, settings, ping] = [0, 1, 3, 4, 6];
const [noError, cancel] = [0, 8];
const bytesOf = (...parts: (string | number[] | Buffer)[]) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const frame = (type: number, flags: number, id: number, body: Buffer) =>
  bytesOf([0, body.length >> 8, body.length & 255, type, flags, 0, 0, 0, id], body);
const field = (number: number, value: Buffer) => bytesOf([(number << 3) | 2, value.length], value);

/** Sends the beginning of a body over HTTP/2. `code`: that of its reset. Undefined: the stream ends normally. */
async function upload(path: string, type: string, body: Buffer, more: object, code?: number): Promise<void> {
  const socket = connect(server.port, "127.0.0.1");
  let heard = "";
  socket.on("data", (part) => (heard += part.toString("latin1")));
  const thenPing = async (text: string, ...frames: Buffer[]) => {
    socket.write(bytesOf(...frames, frame(ping, 0, 0, bytesOf(text))));
    while (!heard.includes(text)) await once(socket, "data");
  };
  const head = { ":method": "POST", ":scheme": "http", ":authority": "localhost", ":path": path, "content-type": type };
  const block = Object.entries({ ...head, ...more }).map(([name, value]) =>
    bytesOf([0, name.length], name, [value.length], value),
  );
  const preface = bytesOf("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", frame(settings, 0, 0, bytesOf()));
  await thenPing("the body", preface, frame(headers, 4, 1, bytesOf(...block)), frame(data, 0, 1, body));
  const end = code === undefined ? frame(data, 1, 1, bytesOf()) : frame(reset, 0, 1, bytesOf([0, 0, 0, code]));
  await thenPing("its end.", end);
  await thenPing("later on");
  await server.rest.add("afterwards"); // commands are applied in order
  socket.destroy();
}

test.each([
  ["whole", {}, undefined, 1],
  ["cancelled", {}, cancel, 0],
  ["reset", {}, noError, 0],
  ["cancelled-with-length", { "content-length": "999" }, cancel, 0],
  ["reset-with-length", { "content-length": "999" }, noError, 0],
])("a body that was cut off adds no job: %s", async (name, more, code, jobs) => {
  const batch = field(1, field(1, bytesOf(`rpc-${name}`)));
  await upload("/corvo.v1.WorkerService/EnqueueBatch", "application/proto", batch, more, code);
  await upload(`/api/v1/webhooks/rest-${name}`, "text/plain", bytesOf("amount=10"), more, code);
  const { text } = await server.rest.get("queues");
  expect([`"rpc-${name}"`, `"rest-${name}"`].filter((queue) => text.includes(queue))).toHaveLength(2 * jobs);
});
