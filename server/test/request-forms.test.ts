// Unusual forms of ordinary requests: invalid cursors, absolute URLs and dry runs.
import { once } from "node:events";
import { get } from "node:http";
import { text } from "node:stream/consumers";
import { methods } from "@corvo/gen/corvo/cli.js";
import { expect, test } from "vitest";
import { serve } from "./harness.js";

const { rest, url } = await serve();

test("every list rejects an invalid cursor, or says that it has started again", async () => {
  const id = await rest.add("listed");
  const lists = Object.entries(methods).flatMap(([method, { routes, fields }]) =>
    fields.flatMap(({ name }) => (/^(cursor|page_token|after_seq)$/.test(name) ? { method, name, ...routes[0] } : [])),
  );
  expect(lists.length).toBeGreaterThan(6);
  for (const { method, name, verb, path } of lists) {
    const target = path.replace("/api/v1/", "").replace(/\{\w+\}/, id);
    const { status, json } =
      verb === "GET" ? await rest.get(`${target}?${name}=junk`) : await rest.post(target, { [name]: "junk" });
    if (method === "listSteps") expect(json.restarted).toBe(true);
    else expect.soft([status, json.field], method).toEqual([400, name]);
  }
});

test("the event stream warns that it ignores an invalid position", async () => {
  const warning = async (position: string) => {
    const response = await fetch(`${url}/api/v1/events?last_event_id=${position}`);
    await response.body!.cancel();
    return response.headers.get("corvo-warning");
  };
  expect([await warning("junk"), await warning("1")]).toEqual([expect.stringContaining("last event ID"), null]);
});

test("a target can be an absolute URL, whose host counts instead of the Host header", async () => {
  await rest.add("absolute");
  const request = async (path: string, host = "localhost") => {
    const [response] = await once(get(url, { path, headers: { host }, agent: false }), "response");
    return { status: response.statusCode, body: await text(response) };
  };
  expect(await request(`${url}/api/v1/queues?min_index=1`, "elsewhere.example")).toEqual({
    status: 200,
    body: expect.stringContaining('"absolute"'),
  });
  const foreign = await request("/api/v1/queues", "elsewhere.example");
  expect(foreign.status).not.toBe(200);
  expect((await request("HTTP://elsewhere.example/api/v1/queues")).status).toBe(foreign.status);
  expect((await request("http://user@localhost/api/v1/queues")).status).toBe(404);
});

test.each(["retry", "delete", "cancel", "requeue", "hold", "approve", "reject"])(
  "the dry run of a bulk %s has the counts of the real action",
  async (action) => {
    const queue = `dry.${action}`;
    const job_ids: string[] = [];
    for (let i = 0; i < 5; i++) job_ids.push(await rest.add(queue, { max_attempts: 1 }));
    await rest.post(`fail/${(await rest.take(queue)).job_id}`, { error: "no" });
    await rest.take(queue);
    await rest.post(`jobs/${job_ids[2]}/hold`, {});
    await rest.delete(`jobs/${job_ids[3]}`);
    const counts = async (request: object) => {
      const { affected, skipped } = (await rest.post("jobs/bulk", { action, ...request })).json;
      return { affected, skipped };
    };
    const byId = await counts({ job_ids, validate_only: true });
    const byFilter = await counts({
      filter: { queue, state: ["pending", "active", "held", "dead"] },
      validate_only: true,
    });
    const real = await counts({ job_ids });
    expect(real.affected).toBeGreaterThan(0);
    expect([byId, byFilter.affected]).toEqual([real, real.affected]);
  },
);
