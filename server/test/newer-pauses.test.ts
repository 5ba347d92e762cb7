// A resume that names the pause that its sender saw never ends someone else's newer pause.
import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve(withoutSearch);
  const { rest } = server;
  await rest.post("schedules", { name: "nightly", cron: "@daily", job: { queue: "nightly" } });
  await rest.call("PUT", "limits/api", { queues: ["limited"], concurrency: 1 });
  await Promise.all([rest.add("group.a"), rest.add("work")]);
  await rest.post("fetch", { queues: ["work"], worker_id: "w" });
});

const pausables = [
  { path: "queues/mail", read: "queues/mail", again: "drain" },
  { path: "queues/-/patterns/group.*", read: "queues/group.a" },
  { path: "schedules/nightly", read: "schedules/nightly" },
  { path: "limits/api", read: "limits/api/keys?key=acme", body: { key: "acme" } },
  { path: "workers/w", read: "workers", pause: "quiet", again: "stop" },
];

describe.each(pausables)("$path", ({ path, read, body, pause = "pause", again = pause }) => {
  const post = (action: string, more = {}) => server.rest.post(`${path}/${action}`, { ...body, ...more });
  const look = async () => /"pause_id":"(\d+)"/.exec((await server.rest.get(read)).text)?.[1];

  it.each([[[again]], [["resume", pause]]])("stays paused after a colleague's %j", async (actions) => {
    await post(pause);
    const seen = await look();
    for (const action of actions) expect((await post(action)).status).toBe(200);
    expect((await post("resume", { pause_id: seen })).json).toMatchObject({ reason: "WRONG_STATE", field: "pause_id" });

    const newer = await look();
    expect(newer).toBeDefined();
    for (const _ of ["first", "second"]) expect((await post("resume", { pause_id: newer })).status).toBe(200);
    expect(await look()).toBeUndefined();
  });
});

it("gives only the request that began a pause an ID to undo it with", async () => {
  const { queue } = server.rpc;
  const first = await queue.pauseQueue({ name: "undone" });
  await queue.resumeQueue({ name: "undone", pauseId: first.pauseId });
  const second = await queue.pauseQueue({ name: "undone" });
  expect([first.pauseId, ""]).not.toContain(second.pauseId);
  expect((await queue.pauseQueue({ name: "undone" })).pauseId).toBe("");
});

it("does not speak of a newer pause of a key that has expired", async () => {
  const post = (action: string, more: object) => server.rest.post(`limits/api/${action}`, { key: "brief", ...more });
  const { pause_id } = (await post("pause", { duration_ms: 1000 })).json;
  await post("pause", { duration_ms: 2000 });
  expect((await post("resume", { pause_id })).json.reason).toBe("WRONG_STATE");
  await server.advance(3000);
  expect((await post("resume", { pause_id })).status).toBe(200);
});

it("counts saving a schedule as paused as a newer pause", async () => {
  const { rest } = server;
  const schedule = { name: "saved", cron: "@daily", job: { queue: "saved" } };
  await rest.post("schedules", schedule);
  await rest.post("schedules/saved/pause");
  const { pause_id } = (await rest.get("schedules/saved")).json;
  await rest.post("schedules", { ...schedule, paused: true });
  expect((await rest.post("schedules/saved/resume", { pause_id })).json.reason).toBe("WRONG_STATE");
});
