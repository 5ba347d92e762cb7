// What other namespaces, keys with a queue scope and narrow roles can do with limits, groups and sequences.
import { describe, expect, it } from "vitest";
import { AuthServer, admin } from "./auth-server.js";
import { inMemory } from "./in-memory.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";
import { layouts } from "./tenant-layouts.js";

async function clientOf(auth: AuthServer, role: string, namespace: string, queue_scope?: string): Promise<Rest> {
  return auth.server.rest.with({ "x-api-key": await auth.newKey({ name: role, role, namespace, queue_scope }) });
}

/** Calls every method that names an existing limit, and returns the statuses. The last call deletes the limit. */
async function manage(who: Rest, name: string): Promise<number[]> {
  const path = `limits/${name}`;
  const responses = [
    await who.get(path),
    await who.get(`${path}/keys`),
    await who.post(`${path}/keys`, { key: "k", concurrency: 9 }),
    await who.post(`${path}/pause`, { key: "k" }),
    await who.post(`${path}/resume`, { key: "k" }),
    await who.delete(path),
  ];
  return responses.map(({ status }) => status);
}

describe.each(layouts)("$name", (layout) => {
  const auth = new AuthServer(withoutSearch, layout);

  it("a key with a queue scope manages exactly the limits whose queues are all in its scope", async () => {
    const [all, scoped] = [await clientOf(auth, "operator", "acme"), await clientOf(auth, "operator", "acme", "mine")];
    await all.call("PUT", "limits/shared", { queues: ["mine", "theirs"], concurrency: 1 });
    await all.call("PUT", "limits/own", { queues: ["mine"], concurrency: 1 });
    expect((await scoped.get("limits")).json.limits).toMatchObject([{ name: "own" }]);
    expect((await scoped.call("PUT", "limits/shared", { queues: ["mine"] })).status).toBe(403);
    expect(await manage(scoped, "shared")).toEqual(Array(6).fill(403));
    expect(await manage(scoped, "own")).toEqual(Array(6).fill(200));
  });

  it("a limit stays closed to a key with a queue scope while jobs outside the scope use it", async () => {
    const [all, scoped] = [await clientOf(auth, "operator", "acme"), await clientOf(auth, "operator", "acme", "mine")];
    await all.call("PUT", "limits/narrowed", { queues: ["mine", "theirs"], concurrency: 1 });
    const id = await all.add("theirs", { flow: { limits: [{ name: "narrowed", key: "ada@example.com" }] } });
    await all.call("PUT", "limits/narrowed", { queues: ["mine"], concurrency: 1 });
    expect(await manage(scoped, "narrowed")).toEqual(Array(6).fill(403));
    await all.post(`jobs/${id}/cancel`);
    expect(await manage(scoped, "narrowed")).toEqual(Array(6).fill(200));
  });

  it("other namespaces neither see nor change a limit, a group or a sequence", async () => {
    const acme = await clientOf(auth, "operator", "acme");
    await acme.call("PUT", "limits/secret", { queues: ["q"], concurrency: 1 });
    const sequence = { key: "k", mode: "cancel" };
    const id = await acme.add("q", { flow: { group: "g", limits: [{ name: "secret" }], sequence } });
    for (const namespace of ["beta", "default"]) {
      const other = await clientOf(auth, "operator", namespace);
      expect(await manage(other, "secret")).toEqual(Array(6).fill(404));
      expect((await other.get("limits")).json.limits).toEqual([]);
      expect((await other.get("demand?queues=q,acme::q")).json.demand).toBe(0);
      expect((await other.get("queues/acme::q/groups")).json.groups ?? []).toEqual([]);
      for (const queue of ["q", "acme::q"]) await other.post("enqueue", { queue, flow: { sequence } });
    }
    expect((await acme.job(id)).state).toBe("pending");
  });

  it("a producer cannot cancel or change a job that was not enqueued with the same mode", async () => {
    const worker = await clientOf(auth, "worker", "acme");
    const acme = await clientOf(auth, "operator", "acme");
    for (const mode of ["cancel", "replace", "collect"]) {
      const id = await acme.add("modes", { payload: [1], flow: { sequence: { key: mode } } });
      const sequence = { key: mode, mode, size: mode === "collect" ? 5 : undefined };
      await worker.add("modes", { payload: [2], flow: { sequence } });
      expect(await acme.job(id)).toMatchObject({ state: "pending", payload: [1] });
    }
  });

  it("an operator can lift the largest debt that a worker can report", async () => {
    const [acme, worker] = [await clientOf(auth, "operator", "acme"), await clientOf(auth, "worker", "acme")];
    await acme.call("PUT", "limits/slow", { queues: ["debt"], rate: 1, period_ms: 86_400_000 });
    const flow = { limits: [{ name: "slow", key: "k" }] };
    const [first, second] = [await worker.add("debt", { flow }), await worker.add("debt", { flow })];
    await worker.take("debt");
    await worker.post(`ack/${first}`, { limits: [{ name: "slow", cost: 1e9 }] });
    expect((await worker.get(`jobs/${second}/explain`)).text).toContain("has reached its rate");
    expect((await acme.post("limits/slow/resume", { key: "k" })).status).toBe(200);
    expect((await worker.take("debt")).job_id).toBe(second);
  });

  it("only its own namespace hears of a tripped key", async () => {
    const [acme, other] = [await clientOf(auth, "operator", "acme"), await clientOf(auth, "operator", "default")];
    const worker = await clientOf(auth, "worker", "acme");
    await acme.call("PUT", "limits/crm", { queues: ["outage"], breaker: true, breaker_failures: 1 });
    const id = await worker.add("outage");
    await worker.take("outage");
    await worker.post(`fail/${id}`, { error: "refused" });
    const trippedFor = async (client: typeof acme) => {
      const { conditions = [] } = (await client.post("live", { topics: ["overview"] })).json;
      return conditions.filter(({ kind }: { kind: string }) => kind === "breaker_tripped");
    };
    expect(await trippedFor(acme)).toMatchObject([{ subject: "crm", example: "refused" }]);
    expect(await trippedFor(other)).toEqual([]);
    expect((await worker.post("limits/crm/reset")).status).toBe(403);
  });

  it("lists with commas do not get around the limit of 100 queues in a request for demand", async () => {
    const { json } = await auth.server.rest.get(`demand?queues=${Array(101).fill("q").join(",")}`, admin);
    expect(json.reason).toBe("TOO_LARGE");
  });
});

describe("when a namespace has used its share of the memory", () => {
  const auth = new AuthServer({ ...withoutSearch, "max-memory": "16MiB" });

  it("limits and settings cannot take more, but the keys and groups in use can still be managed", async () => {
    const acme = await clientOf(auth, "operator", "acme");
    const limit = { queues: ["q"], concurrency: 1 };
    await acme.call("PUT", "limits/api", limit);
    const flow = { group: "busy", limits: [{ name: "api", key: "busy" }] };
    const job = { queue: "q", ...inMemory(200_000), flow };
    for (let added = 0; (await acme.post("enqueue", job)).status === 201; added++) expect(added).toBeLessThan(100);
    // The last part of the share is kept for queues that hold little.
    for (let i = 0; (await acme.post("enqueue", { ...inMemory(200_000), queue: `q${i}` })).status === 201; i++)
      expect(i).toBeLessThan(100);

    const settings = async (key: string) => [
      await acme.post("limits/api/pause", { key }),
      await acme.post("limits/api/keys", { key, concurrency: 2 }),
      await acme.post("queues/q/weight", { group: key, weight: 2 }),
    ];
    const growing = [
      await acme.call("PUT", "limits/new", limit),
      await acme.call("PUT", "limits/api", { ...limit, queues: ["q", "more"] }),
      ...(await settings("new")),
    ];
    expect(growing.map(({ json }) => json.reason)).toEqual(Array(5).fill("MEMORY_FULL"));
    const others = [await acme.call("PUT", "limits/api", { ...limit, rate: 5000 }), ...(await settings("busy"))];
    expect(others.map(({ status }) => status)).toEqual(Array(4).fill(200));
  });
});
