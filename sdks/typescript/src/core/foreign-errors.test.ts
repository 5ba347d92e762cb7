// Checks each translation against the error that the library really throws. Shared cases cover wrong addresses.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../index.js";
import { connectWeb } from "../web.js";
import { toCorvoError } from "./errors.js";
import { isAboutBigInt, isUnencodable } from "./foreign-errors.js";

async function webPage(status: number): Promise<string> {
  const server = createServer((_, response) => response.writeHead(status, { "content-type": "text/html" }).end("<p>"));
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.each([
  [200, "UNAVAILABLE", connect],
  [404, "UNAVAILABLE", connect],
  [401, "UNAUTHENTICATED", connect],
  [405, "UNAVAILABLE", connectWeb],
])("a web page with the status %i is not Corvo's API", async (status, reason, open) => {
  const url = await webPage(status);
  await using client = open({ url, tries: 1 });
  const message = expect.stringContaining(`${url}: the response (HTTP ${status}) does not come from Corvo's API`);
  await expect(client.serverInfo()).rejects.toMatchObject({ reason, message });
});

test("fetch finds no server", async () => {
  await expect(connectWeb({ url: "http://127.0.0.1:2", tries: 1 }).serverInfo()).rejects.toThrow(
    ":2: the connection failed (connect ECONNREFUSED",
  );
});

test("a request that is too large, or cannot be encoded, is not taken for an outage", async () => {
  await using client = connect({ url: await webPage(200) });
  const errorOf = (request: object) =>
    client.rpc.worker.enqueue(request).then(() => expect.unreachable(), toCorvoError);
  expect((await errorOf({ payloadJson: "x".repeat(17 << 20) })).reason).toBe("TOO_LARGE");
  expect(await errorOf({ maxRetries: 0.5 })).toSatisfy(isUnencodable);
});

test("JSON.stringify meets a bigint", async () => {
  await expect(async () => JSON.stringify(1n)).rejects.toSatisfy(isAboutBigInt);
});
