// The pages of a webhook's deliveries count only those that the caller may see.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";

const { call, newKey } = new AuthServer({ ...withoutSearch, "webhook-allow-private": "true" });

it("fills a page although the deliveries of other namespaces come first", async () => {
  const receiver = createServer((_request, response) => response.writeHead(500).end()).listen(0, "127.0.0.1");
  onTestFinished(() => void receiver.close());
  await once(receiver, "listening");
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
  await call("POST", "/webhooks", { id: "all", url, events: ["enqueued"], all_namespaces: true }, admin);
  for (const queue of ["acme::a", "acme::b", "first", "acme::c", "second"])
    await call("POST", "/enqueue", { queue }, admin);

  const operator = as(await newKey({ name: "operator", role: "operator" }));
  const page = async (offset: number) =>
    (await call("GET", `/webhooks/all/deliveries?limit=1&offset=${offset}`, undefined, operator)).json;
  expect([await page(0), await page(1), await page(2)]).toMatchObject([
    { deliveries: [{ queue: "first" }] },
    { deliveries: [{ queue: "second" }] },
    { deliveries: [] },
  ]);
});
