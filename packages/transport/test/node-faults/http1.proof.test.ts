// The faults of Node's HTTP/1.1 server. `plain-node.ts` says how to read a failure.
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { connect as connectTcp, createServer as createTcpServer, type Socket } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { until } from "../healthy.js";
import { Burst, ignore, listen } from "./plain-node.js";

const get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
const chunkedPost = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n";

/** Sends a text in one write, on a new connection. */
function send(port: number, text: string): Socket {
  const client = connectTcp(port, "127.0.0.1").on("error", ignore).resume();
  client.write(text);
  return client;
}

/** Sends two pipelined requests, and returns the second response, which waits for the first. */
async function queuedResponse(): Promise<ServerResponse> {
  const responses: ServerResponse[] = [];
  send(await listen(createServer((_, response) => responses.push(response))), get.repeat(2));
  await until(() => responses.length === 2);
  return responses[1];
}

it("pipelinedMemory is needed: a queued response keeps each write, and counts only its bytes", async () => {
  const response = await queuedResponse();
  response.setHeader("Content-Length", 10_000);
  const accepted = Array.from({ length: 5000 }, () => response.write("a"));
  expect(accepted).not.toContain(false);
  expect((response as unknown as { outputData: unknown[] }).outputData.length).toBeGreaterThanOrEqual(5000);
});

it("takeParserInput is needed: the parser handles all chunks of a read without a pause", async () => {
  const burst = new Burst();
  const server = createServer((request) => request.on("data", (bytes: Buffer) => bytes.forEach(burst.count)));
  send(await listen(server), chunkedPost + "1\r\na\r\n".repeat(5000));
  expect(await burst.size).toBeGreaterThan(1000);
});

it("isPausedByServer is needed: the parser throws for input that comes before Node itself has resumed the socket", async () => {
  const sockets: Socket[] = [];
  const server = createServer(({ socket }, response) => {
    if (sockets.push(socket) > 1) response.write(Buffer.alloc(1_000_000));
  });
  send(await listen(server), get.repeat(3));
  await until(() => sockets.length === 3);
  const socket = sockets[0].resume();
  expect(socket.isPaused()).toBe(false);
  expect(() => socket.emit("data", Buffer.from(get))).toThrow(
    expect.objectContaining({ code: "ERR_INTERNAL_ASSERTION" }),
  );
});

it("discardTrailers is needed: a request keeps its trailers", async () => {
  const server = createServer();
  send(await listen(server), `${chunkedPost}0\r\nx-after: a\r\n\r\n`);
  const [request] = (await once(server, "request")) as IncomingMessage[];
  await once(request.resume(), "end");
  expect(request.rawTrailers).toEqual(["x-after", "a"]);
});

it("startTimeoutChecks is needed: a server that is handed its sockets waits for ever for a request's head", async () => {
  const options = { headersTimeout: 20, connectionsCheckingInterval: 5 };
  const [handed, listening] = [createServer(options), createServer(options)];
  onTestFinished(() => void handed.close());
  const front = createTcpServer((socket) => handed.emit("connection", socket));
  const slow = send(await listen(front), "GET /");
  await once(front, "connection");
  // An ordinary server gives up on two such clients in a row meanwhile.
  const port = await listen(listening);
  for (const _client of [1, 2]) await once(send(port, "GET /"), "close");
  expect(slow.destroyed).toBe(false);
});
