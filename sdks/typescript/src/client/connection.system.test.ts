import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { CorvoClient, CorvoError, connect } from "../index.js";
import { openTransport } from "../transport/node-transport.js";
import { connectWeb } from "../web.js";

let server: TestServer;
let client: ReturnType<typeof connect>;
beforeAll(async () => {
  server = await serveInRealTime();
  client = connect({ url: `${server.url}/` });
});
afterAll(async () => {
  client.close();
  await server.stop();
});
const refused = (call: Promise<unknown>): Promise<CorvoError> =>
  call.then(
    () => Promise.reject(new Error("was not refused")),
    (error) => (error instanceof CorvoError ? error : Promise.reject(error)),
  );

test.each(["serverInfo", "enqueue"])("a client that has never connected warns once in %s", async (call) => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const lonely = connect({ url: "http://127.0.0.1:1", tries: 3, backoff: { baseMs: 1, capMs: 1 } });
  expect(await refused(call === "enqueue" ? lonely.enqueue("q", 1) : lonely.serverInfo())).toMatchObject({
    reason: "UNAVAILABLE",
    code: "unavailable",
  });
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/127.0.0.1:1: no server.*keeps trying/), "CorvoWarning"]]);
});

test("only a client without a configured URL is told how to start a server", async () => {
  const { routes } = openTransport({ urls: ["http://127.0.0.1:1"], isDefaultUrl: true, tls: {}, transport: "auto" });
  await expect(new CorvoClient({ transport: routes.transport, tries: 1 }).serverInfo()).rejects.toThrow(
    /corvo dev.*CORVO_SERVER/,
  );
});

describe.each([
  { kind: "an enqueue", open: connect, call: (client: CorvoClient, o = {}) => client.enqueue("q", 1, o) },
  { kind: "another call", open: connect, call: (client: CorvoClient, o = {}) => client.ack("job", o) },
  { kind: "a call of a page", open: connectWeb, call: (client: CorvoClient, o = {}) => client.ack("job", o) },
])("$kind that waits for its token", ({ open, call }) => {
  test.each(["close", "signal"])("ends by %s", async (how) => {
    const stop = new AbortController();
    const bearerToken = (): Promise<string> => {
      setImmediate(how === "close" ? client.close : () => stop.abort());
      return new Promise(() => {});
    };
    const client: CorvoClient = open({ url: "http://127.0.0.1:1", bearerToken });
    expect(await refused(call(client, { signal: stop.signal }))).toMatchObject({ reason: "CANCELLED" });
  });
});

test("a server that says nothing: the time is over when it is over", async () => {
  const sockets: Socket[] = [];
  const silent = createServer((socket) => sockets.push(socket)).listen(0, "127.0.0.1");
  await once(silent, "listening");
  const waiting = connect({ url: `http://127.0.0.1:${(silent.address() as { port: number }).port}` });
  expect(await refused(waiting.enqueue("silent", 1, { requestTimeoutMs: 100 }))).toMatchObject({
    reason: "TIMEOUT",
    outcomeUnknown: true,
  });
  waiting.close();
  for (const socket of sockets) socket.destroy();
  silent.close();
});

test("closing ends what waits and what comes", async () => {
  const closing = connect({ url: server.url });
  await closing.serverInfo();
  const fetching = refused(closing.fetch(["closing"]));
  const listening = closing.subscribe({ queues: ["closing"] }).next();
  await closing.serverInfo();
  closing.close();
  expect(await fetching).toMatchObject({ reason: "CANCELLED", message: "the client was closed" });
  expect(await listening).toMatchObject({ done: true });
  expect(await refused(closing.serverInfo())).toMatchObject({ reason: "CANCELLED" });
});

test("many calls that wait for their next try, and many connections one after another, cause only one warning", async () => {
  const warnings: Error[] = [];
  const warned = (warning: Error): void => void warnings.push(warning);
  process.on("warning", warned);
  const lonely = connect({ url: "http://127.0.0.1:1", tries: 2, backoff: { baseMs: 1, capMs: 10 } });
  await Promise.all(Array.from({ length: 20 }, () => refused(lonely.serverInfo())));
  for (let i = 0; i < 12; i++) await refused(lonely.serverInfo());
  lonely.close();
  await new Promise(setImmediate);
  process.off("warning", warned);
  expect(warnings).toMatchObject([{ name: "CorvoWarning" }]);
});
