// Tests that the webhook sender's thread reports responses, timeouts and its own shutdown.

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { ManualClock } from "@corvo/protocol";
import { expect, it, onTestFinished } from "vitest";
import { WebhookSender } from "./sender.js";

async function endpoint(respond: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => socket.on("error", () => {}).once("data", () => respond(socket)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

function sender(clock = new ManualClock()): WebhookSender {
  const made = new WebhookSender(clock, { allowPrivate: true, timeoutMs: 60_000 });
  onTestFinished(() => made.close());
  return made;
}

const body = Buffer.from("{}");

it.each([
  [3, { status: 204, error: "" }],
  [1000, { status: 0, error: "the endpoint sent more than 10 informational (1xx) responses" }],
])("an answer after %i interim responses gives %o", async (count, result) => {
  const url = await endpoint((socket) => socket.end(`${"HTTP/1.1 102\r\n\r\n".repeat(count)}HTTP/1.1 204\r\n\r\n`));
  expect(await sender().post(url, {}, body)).toEqual(result);
});

it("an attempt without a response fails at its time limit", async () => {
  const clock = new ManualClock();
  const url = await endpoint(() => clock.advance(60_000));
  expect(await sender(clock).post(url, {}, body)).toEqual({ status: 0, error: "no response within 60000 ms" });
});

it("attempts fail when the sender is closed", async () => {
  const one = sender();
  const url = await endpoint(() => one.close());
  expect((await one.post(url, {}, body)).error).toBe("the webhook sender thread failed: it was stopped");
  expect((await one.post(url, {}, body)).error).toBe("the server is stopping");
});
