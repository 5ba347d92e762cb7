import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { connectWeb } from "./web.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});
afterAll(() => server.stop());

test("add, fetch, acknowledge, listen with nothing but fetch, over HTTP/1.1", async () => {
  const fetched = vi.fn(globalThis.fetch);
  const client = connectWeb({ url: server.url, fetch: fetched, apiKey: "key", bearerToken: async () => "token" });
  const listening = client.subscribe({ queues: ["web"], types: ["enqueued", "started", "progress", "completed"] });
  const { id } = await client.enqueue("web", { from: "a page" });
  expect((await listening.next()).value).toMatchObject({ type: "enqueued", jobId: id });
  const waiting = client.fetch(["web-later"], { waitMs: 60_000 });
  const [job] = await client.fetch<{ from: string }>(["web"], { leaseSeconds: 30 });
  expect(job.payload.from).toBe("a page");
  expect((await listening.next()).value).toMatchObject({ type: "started" });
  expect(await client.heartbeat(new Map([[id, { fence: job.fence, progress: { done: 1 } }]]))).toEqual(
    new Map([[id, "ok"]]),
  );
  await client.ack(id, { fence: job.fence, result: [1] });
  expect((await listening.next()).value).toMatchObject({ type: "progress", data: { done: 1 } });
  expect((await listening.next()).value).toMatchObject({ type: "completed" });
  await listening.return();
  expect(await client.job(id)).toMatchObject({ state: "completed", result: [1] });
  await client.enqueue("web-later", 1);
  expect(await waiting).toHaveLength(1);
  await expect(client.ack(id)).rejects.toMatchObject({ code: "invalid_argument", reason: "WRONG_STATE" });
  const [url, init] = fetched.mock.calls[0];
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/corvo\.v1\.WorkerService\//);
  const headers = new Headers(init?.headers);
  expect(headers.get("x-corvo-no-stale-reads")).toBe("1");
  expect([headers.get("x-api-key"), headers.get("authorization"), headers.get("x-corvo-client-name")]).toEqual([
    "key",
    "Bearer token",
    "corvo-typescript",
  ]);
});

test("a wait that is left is left on the server too", async () => {
  const client = connectWeb({ url: server.url });
  const controller = new AbortController();
  const waiting = client.fetch(["web-left"], { signal: controller.signal });
  const listening = client.subscribe({ queues: ["web-left"], signal: controller.signal }).next();
  await client.serverInfo();
  controller.abort();
  await expect(waiting).rejects.toMatchObject({ reason: "CANCELLED" });
  expect(await listening).toMatchObject({ done: true });
  client.close();
  await expect(client.serverInfo()).rejects.toMatchObject({ reason: "CANCELLED" });
});

test("a page may carry it: no module of Node, small", async () => {
  const root = fileURLToPath(new URL("../../..", import.meta.url));
  const { outputFiles, metafile } = await build({
    stdin: {
      contents: 'import { connectWeb } from "@corvo/sdk/web"; export default connectWeb;',
      resolveDir: root,
    },
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    platform: "browser",
    format: "esm",
    target: "es2022",
    external: ["@opentelemetry/api"], // an optional peer dependency: only available if the page loads it
  });
  const text = outputFiles[0].text;
  // The package's entry is itself a bundle, whose comments name the files that it contains.
  const sources = Object.keys(metafile.inputs).join() + readFileSync(`${root}sdks/typescript/dist/browser.mjs`, "utf8");
  expect(new Set(sources.match(/connect-node|dist\/(web\.js|worker\.js|node\.js|steps\/)/g))).toEqual(
    new Set(["dist/web.js"]),
  );
  expect(text).not.toMatch(/["']node:/);
  const bytes = gzipSync(text).length;
  console.log(`the client for browsers: ${text.length} bytes, ${bytes} gzipped`);
  expect(bytes).toBeLessThan(100_000);
  const bundled = await import(`data:text/javascript,${encodeURIComponent(text)}`);
  const client = bundled.default({ url: server.url });
  const { id } = await client.enqueue("web-bundled", 1);
  await client.signal(id, "paid");
  expect(await client.steps(id)).toMatchObject({ unreadSignals: [{ name: "paid", value: true }] });
});

test("a fetch that does not wait gets its job from a server that needs half a second to respond", async () => {
  const slowServer: typeof fetch = async (url, init) => {
    const response = await fetch(url, init);
    if (Number(new Headers(init?.headers).get("connect-timeout-ms")) >= 500) return response;
    await response.arrayBuffer();
    return Response.json({ code: "deadline_exceeded" }, { status: 504 });
  };
  const client = connectWeb({ url: server.url, fetch: slowServer, backoff: { baseMs: 1, capMs: 1 } });
  const id = await server.rest.add("slow");
  expect(await client.fetch(["slow"], { waitMs: 0 })).toMatchObject([{ id, attempt: 1 }]);
  client.close();
});

test("does not follow a redirect, which would pass the API key on", async () => {
  const proxy = createServer((request, response) =>
    response.writeHead(307, { location: server.url + request.url }).end(),
  );
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const client = connectWeb({ url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, tries: 1 });
  await expect(client.enqueue("redirected", 1)).rejects.toThrow("responded with a redirect");
});
