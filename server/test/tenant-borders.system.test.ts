// Names, IDs and keys that could carry something across the border of a namespace or of a key's queue scope.
import { describe, expect, it } from "vitest";
import { AuthServer, admin } from "./auth-server.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";
import { allLayouts } from "./tenant-layouts.js";

describe.each(allLayouts)("$name", (layout) => {
  const auth = new AuthServer({ ...withoutSearch, "webhook-allow-private": "true" }, layout);

  /** Returns a client with a new operator key, which is named after its namespace. */
  async function operatorOf(namespace: string, queue_scope?: string): Promise<Rest> {
    const key = await auth.newKey({ name: namespace, role: "operator", namespace, queue_scope });
    return auth.server.rest.with({ "x-api-key": key });
  }

  it("events without a queue are not shown to another namespace", async () => {
    const [acme, beta, plain] = [await operatorOf("acme"), await operatorOf("beta"), await operatorOf("default")];
    for (const who of [acme, beta, plain]) {
      await who.post(`batch/${(await who.post("batch", {})).json.batch_id}/seal`);
      const { id } = (await who.post("webhooks", { url: "http://127.0.0.1:1/", enabled: false, events: ["dead"] }))
        .json;
      await who.post(`webhooks/${id}/test`);
    }
    const seen = async (who: Rest): Promise<string[]> => {
      const { events } = (await who.get("cluster/events")).json;
      return events.map((event: Record<string, string>) => `${event.type} ${event.actor} ${event.queue ?? ""}`).sort();
    };
    const eventsOf = (actor: string, queue = "") => [
      `batch_completed ${actor} ${queue}`,
      `webhook_test ${actor} ${queue}`,
    ];
    expect(await seen(plain)).toEqual(eventsOf("default"));
    expect((await seen(beta)).filter((event) => !event.includes("beta"))).toEqual([]);
    const ofOthers = layout.hasShards ? [] : [...eventsOf("acme", "acme::"), ...eventsOf("beta", "beta::")];
    expect(await seen(auth.server.rest.with(admin))).toEqual([...eventsOf("default"), ...ofOthers].sort());
  });

  it("names of default that only look like those of another namespace stay in default", async () => {
    const [plain, umbrella] = [await operatorOf("default"), await operatorOf("umbrella")];
    const odd = [`${"X".repeat(100)}::q`, "Not Valid::q", "umbrella::"];
    for (const queue of odd) await plain.add(queue);
    await plain.call("PUT", "schedules/umbrella::", { cron: "@every 1h", job: { queue: "q" } });
    expect((await umbrella.get("queues")).json).toEqual([]);
    expect((await umbrella.get("schedules")).json.schedules).toEqual([]);
    const names = (await plain.get("queues")).json.map(({ name }: { name: string }) => name);
    expect(names).toEqual(expect.arrayContaining(odd));
  });

  it("an enqueue to another namespace does not show whether its batch exists", async () => {
    const plain = await operatorOf("default");
    const real = (await (await operatorOf("beta")).post("batch", {})).json.batch_id;
    for (const batch_id of [real, `${real.slice(0, -4)}ff${real.slice(-2)}`])
      expect((await plain.post("enqueue", { queue: "beta::q", batch_id })).status).toBe(403);
  });

  it("a batch ID can be prefixed with its own namespace, and with no other", async () => {
    const [acme, beta] = [await operatorOf("acme"), await operatorOf("beta")];
    const id = (await acme.post("batch", {})).json.batch_id;
    const statuses = (who: Rest) =>
      Promise.all(
        [id, `acme::${id}`, `beta::${id}`].map(
          async (batch_id) => (await who.post("enqueue", { queue: "q", batch_id })).status,
        ),
      );
    expect(await statuses(acme)).toEqual([201, 201, 404]);
    expect(await statuses(beta)).toEqual([404, 404, 404]);
  });

  it("a key with a queue scope cannot add jobs to a batch whose callback is outside the scope", async () => {
    const [acme, mail] = [await operatorOf("acme"), await operatorOf("acme", "mail*")];
    const parent = await mail.add("mail.parent");
    await mail.take("mail.parent");
    for (const [callback_queue, reason] of [
      ["pay", "NOT_FOUND"],
      ["mail", undefined],
    ]) {
      const job = { queue: "mail", batch_id: (await acme.post("batch", { callback_queue })).json.batch_id };
      const answers = [
        await mail.post("enqueue", job),
        await mail.post(`jobs/${parent}/commit`, { keep: true, jobs: [job] }),
      ];
      expect(answers.map(({ json }) => json.reason)).toEqual([reason, reason]);
    }
  });

  it("a key with a queue scope takes an idempotency key for one queue, and meets those of its namespace", async () => {
    const [acme, scoped, beta] = [await operatorOf("acme"), await operatorOf("acme", "s*"), await operatorOf("beta")];
    const add = async (who: Rest, queue: string, idempotency_key: string) =>
      (await who.post("enqueue", { queue, idempotency_key })).json.job_id;
    expect(await add(scoped, "s1", "a")).not.toBe(await add(acme, "s2", "a"));
    const first = await acme.add("s1", { idempotency_key: "b" });
    expect(await add(scoped, "s1", "b")).toBe(first);
    expect((await scoped.post("enqueue", { queue: "s2", idempotency_key: "b" })).json.reason).toBe("ALREADY_EXISTS");
    expect(await beta.add("s1", { idempotency_key: "b" })).not.toBe(first);
  });

  it("a job can depend only on jobs that its caller can see, whether they are live or finished", async () => {
    const [acme, beta, scoped] = [await operatorOf("acme"), await operatorOf("beta"), await operatorOf("acme", "w-*")];
    for (const [owner, queue, status] of [
      [acme, "w-seen", 201],
      [acme, "hidden", 404],
      [beta, "w-seen", 404],
    ] as const) {
      const id = await owner.add(queue);
      const dependent = async () => (await scoped.post("enqueue", { queue: "w-after", depends_on: [id] })).status;
      expect(await dependent()).toBe(status);
      await owner.post(`ack/${(await owner.take(queue)).job_id}`);
      expect(await dependent()).toBe(status);
    }
  });
});
