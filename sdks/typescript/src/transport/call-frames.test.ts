// How frames of calls fail, and how they wake their callers. conformance/sdks/cases/call-frames.yaml tests them against
// a real server.
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { Code, ConnectError, type ConnectRouter } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { expect, onTestFinished, test } from "vitest";
import { type ConnectOptions, connect } from "../client/node.js";
import { callsMethod } from "./call-frame-codec.js";

/** Starts a server that denies every cancellation. `paths` has the methods of its POST requests. */
async function denying(more: (router: ConnectRouter) => void = () => {}, options: ConnectOptions = {}) {
  const paths: string[] = [];
  const routes = (router: ConnectRouter): void => {
    router.rpc(JobService.method.cancelJob, () => Promise.reject(new ConnectError("no", Code.PermissionDenied)));
    more(router);
  };
  const server = createServer(connectNodeAdapter({ routes }));
  server.on("request", ({ url, headers }) => {
    if (headers["content-type"] === "application/proto") paths.push(url.split("/")[2]);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = connect({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tries: 1, ...options });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  const cancelThree = () => Promise.all([1, 2, 3].map(() => client.cancel("job").catch(({ reason }) => reason)));
  return { client, paths, cancelThree };
}

const denied = Array(3).fill("PERMISSION_DENIED");

test("calls go alone to a server without frames, and get their own errors", async () => {
  const { paths, cancelThree } = await denying();
  expect([await cancelThree(), await cancelThree()]).toEqual([denied, denied]);
  expect(paths).toEqual(["StreamCalls", ...Array(6).fill("CancelJob")]);
});

test("a client's first call needs no other request", async () => {
  const { client, paths } = await denying();
  await expect(client.cancel("job")).rejects.toMatchObject({ reason: "PERMISSION_DENIED" });
  expect(paths).toEqual(["CancelJob"]);
});

test("a response without all results leaves the outcome of each call unknown", async () => {
  const { paths, cancelThree } = await denying(({ rpc }) => rpc(callsMethod, () => ({ results: [{}] })));
  expect(await cancelThree()).toEqual(Array(3).fill("UNAVAILABLE"));
  expect(paths).toEqual(["StreamCalls"]);
});

test("calls whose tokens come from a function never share a request", async () => {
  const { paths, cancelThree } = await denying(undefined, { bearerToken: () => "token" });
  expect(await cancelThree()).toEqual(denied);
  expect(paths).toEqual(Array(3).fill("CancelJob"));
});

test("a frame wakes 16 callers in each turn of the event loop, each in its own context", async () => {
  const { client } = await denying(({ rpc }) =>
    rpc(callsMethod, ({ calls }) => ({ results: calls.map(() => ({ error: { code: "not_found" } })) })),
  );
  const context = new AsyncLocalStorage<number>();
  const wokenByTurn = new Set<number>();
  let woken = 0;
  function watch(): void {
    if (woken === 40) return;
    wokenByTurn.add(woken);
    setImmediate(watch);
  }
  watch();
  async function caller(): Promise<number | undefined> {
    await client.cancel("job").catch(() => {});
    woken++;
    return context.getStore();
  }
  const numbers = [...Array(40).keys()];
  expect(await Promise.all(numbers.map((n) => context.run(n, caller)))).toEqual(numbers);
  expect([...wokenByTurn]).toEqual([0, 16, 32]);
});
