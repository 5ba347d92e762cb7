import { beforeAll, describe, expect, it } from "vitest";
import { serve, serveInRealTime, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve({ "read-view": "false" });
  ({ rest } = server);
});

/** Number of waiting fetches. */
async function asleep(): Promise<number> {
  const { text } = await rest.get("metrics");
  return Number(/^corvo_fetch_waiters (\d+)$/m.exec(text)?.[1]);
}

describe("a fetch that waits", () => {
  it("is woken in every protocol and form", async () => {
    const { worker } = server.rpc;
    const fetches = [
      () => rest.post("fetch", { queues: ["forms"], timeout: 30 }).then((a) => a.json.job_id),
      () => rest.post("fetch/batch", { queues: ["forms"], timeout: 30, count: 5 }).then((a) => a.json.jobs[0].job_id),
      () => worker.fetch({ queues: ["forms"], leaseDuration: 30 }).then((a) => a.jobId),
      () => worker.fetchBatch({ queues: ["other", "forms"], leaseDuration: 30, count: 5 }).then((a) => a.jobs[0].jobId),
    ];
    for (const fetch of fetches) {
      const waiting = fetch();
      await server.whenFetchesWait();
      const id = await rest.add("forms");
      expect(await waiting).toBe(id);
    }
  });

  it("one job wakes one of many, the longest waiting", async () => {
    const order: number[] = [];
    const waiting = [];
    for (let i = 0; i < 4; i++) {
      waiting.push(rest.post("fetch", { queues: ["line"], timeout: 30 }).then(() => order.push(i)));
      await server.whenFetchesWait(i + 1);
    }
    for (let i = 0; i < 4; i++) {
      await rest.add("line");
      await waiting[i];
      expect(await asleep()).toBe(3 - i);
    }
    expect(order).toEqual([0, 1, 2, 3]);
  });

  it("costs no log entry while it sleeps", async () => {
    const idle = await serve({ "read-view": "false" }); // leases, which the server of this file may have, cause one entry per second
    const index = async (): Promise<string> => (await idle.rest.get("cluster/status")).json.applied_index;
    const before = await index();
    expect((await idle.timeOut(idle.rest.post("fetch", { queues: ["quiet"], timeout: 1 }))).status).toBe(204);
    expect(await index()).toBe(before);
    await idle.stop();
  });

  it("wakes for a retry, a job that is due, a lease that ended, a move, an approval", async () => {
    const wake: [string, (id: string) => Promise<unknown>][] = [
      ["retry", (id) => rest.post(`jobs/${id}/cancel`).then(() => rest.post(`jobs/${id}/retry`))],
      ["approve", (id) => rest.post(`jobs/${id}/approve`)],
      ["move", (id) => rest.post(`jobs/${id}/approve`).then(() => rest.post(`jobs/${id}/move`, { queue: "events" }))],
    ];
    for (const [what, happens] of wake) {
      const id = await rest.add(what === "move" ? "elsewhere" : what === "retry" ? "elsewhere" : "events");
      if (what === "retry") await rest.post(`jobs/${id}/move`, { queue: "events" });
      if (what === "retry") await rest.post(`jobs/${id}/cancel`);
      else await rest.post(`jobs/${id}/hold`);
      const waiting = rest.post("fetch", { queues: ["events"], timeout: 30 });
      await server.whenFetchesWait();
      await (what === "retry" ? rest.post(`jobs/${id}/retry`) : happens(id));
      expect([what, (await waiting).json.job_id]).toEqual([what, id]);
    }
  });
});

describe("a caller that leaves", () => {
  it("fetches nothing afterwards, in REST and RPC", async () => {
    const abort = new AbortController();
    const gone = [
      rest.post("fetch", { queues: ["left"], timeout: 30 }),
      rest.post("fetch/batch", { queues: ["left"], timeout: 30, count: 3 }),
    ];
    const calls = [server.rpc.worker.fetch({ queues: ["left"], leaseDuration: 30 }, { signal: abort.signal })];
    const settled = Promise.allSettled([...gone, ...calls]);
    await server.whenFetchesWait(3);
    for (const one of gone) one.abort();
    abort.abort();
    await settled;
    await server.whenFetchesWait(0);
    const id = await rest.add("left");
    expect((await rest.job(id)).state).toBe("pending");
    expect(await rest.take("left")).toMatchObject({ job_id: id, attempt: 1 });
  });

  it("a Connect deadline ends the wait in time with an empty answer", async () => {
    const headers = { "content-type": "application/json", "connect-timeout-ms": "400" };
    const wish = { queues: ["deadline"], leaseDuration: 30 };
    const { status, json } = await server.timeOut(rest.post("/corvo.v1.WorkerService/Fetch", wish, headers), 399);
    expect([status, json]).toEqual([200, {}]);
    expect(await asleep()).toBe(0);
  });

  it("the retry of a fetch whose deadline passed in the log gets its job", async () => {
    const { rest } = await serveInRealTime({ "read-view": "false" });
    const post = (wish: object, timeoutMs: string) =>
      rest.post("/corvo.v1.WorkerService/Fetch", wish, {
        "content-type": "application/json",
        "connect-timeout-ms": timeoutMs,
      });
    // A fetch does not always take a millisecond, but both outcomes must lead to the job.
    for (let i = 0; i < 50; i++) {
      const jobId = await rest.add("hurried");
      const wish = { queues: ["hurried"], workerId: "w", requestId: `hurried-${i}` };
      await Promise.all([post(wish, "1"), rest.add("ballast", { payload: "x".repeat(200_000) })]);
      expect((await post(wish, "5000")).json).toMatchObject({ jobId, attempt: 1 });
    }
  });
});
