import { createHmac } from "node:crypto";
import { Webhook } from "standardwebhooks";
import { afterEach, beforeAll, describe, expect, it } from "vitest";
import { isPublicAddress } from "../src/features/webhooks/addresses.js";
import { WebhookClient } from "../src/features/webhooks/client.js";
import { backoffMs } from "../src/features/webhooks/pace.js";
import { serve, type TestServer } from "./harness.js";
import { Receiver } from "./receiver.js";
import type { Rest } from "./rest.js";

const timeoutMs = 2000;
let server: TestServer;
beforeAll(async () => {
  server = await serve({ "read-view": "false", "webhook-allow-private": "true", "webhook-timeout": `${timeoutMs}ms` });
});

const receivers: Receiver[] = [];
async function receiver(behave?: Receiver["behave"]): Promise<Receiver> {
  const made = await new Receiver().start();
  if (behave) made.behave = behave;
  receivers.push(made);
  return made;
}
afterEach(async () => {
  for (const hook of (await server.rest.get("webhooks")).json) await server.rest.delete(`webhooks/${hook.id}`);
  for (const one of receivers.splice(0)) await one.stop();
});

async function hook(to: Receiver | string, more: Record<string, unknown> = {}, at = server): Promise<string> {
  const url = typeof to === "string" ? to : `${to.url}/hook`;
  const { status, json, text } = await at.rest.post("webhooks", { url, enabled: true, ...more });
  if (status !== 200) throw new Error(`${status} ${text}`);
  return json.id;
}

/** The webhook as it is listed when all deliveries that are due have been attempted. */
async function shown(id: string, at = server) {
  await at.idle();
  return (await at.rest.get("webhooks")).json.find((one: { id: string }) => one.id === id);
}

describe("webhooks over REST", () => {
  it("are enabled when they are new, and otherwise stay as they are unless the request says so", async () => {
    const enabledAfter = async (enabled?: boolean): Promise<boolean> =>
      (await shown(await hook("https://hooks.example/x", { id: "switch", enabled }))).enabled;
    expect([await enabledAfter(), await enabledAfter()]).toEqual([true, true]);
    expect([await enabledAfter(false), await enabledAfter(), await enabledAfter(true)]).toEqual([false, false, true]);
  });

  it("return the same generated secret to a retried request, also in the next hour", async () => {
    const hourMs = 3_600_000;
    const set = (id: string) =>
      server.rest.post("webhooks", { url: "https://hooks.example/x", generate_secret: true, request_id: id });
    await server.advance(2 * hourMs - (server.clock.nowMs() % hourMs) - 1000);
    const first = await set("first");
    expect(first.json.secret).toMatch(/^whsec_[A-Za-z0-9+/]{32}$/);
    expect((await set("first")).json).toEqual(first.json);
    await server.advance(2000);
    expect((await set("first")).json).toEqual(first.json);
    expect((await server.rest.get("webhooks")).json).toHaveLength(1);
    expect((await set("second")).json.secret).not.toBe(first.json.secret);
  });

  it("accept any secret, and give the spelling with which a Standard Webhooks library verifies it", async () => {
    const secret = "5f4dcc3b5aa765d61d8327deb882cf99";
    const to = await receiver();
    const { json } = await server.rest.post("webhooks", { url: to.url, secret });
    await server.rest.post(`webhooks/${json.id}/test`, {});
    await server.idle();
    const [{ body, headers }] = to.received;
    // The library's `verify` would compare the server's virtual clock with the real one.
    const sentAt = new Date(Number(headers["webhook-timestamp"]) * 1000);
    const signedWith = (key: string) => new Webhook(key).sign(String(headers["webhook-id"]), sentAt, body);
    expect(signedWith(secret)).not.toBe(headers["webhook-signature"]);
    expect(signedWith(json.standard_secret)).toBe(headers["webhook-signature"]);

    await server.rest.post("webhooks/callback-secret/set", { secret });
    const revealed = await server.rest.post("webhooks/callback-secret/reveal", {});
    expect(revealed.json).toEqual({ secret, standard_secret: json.standard_secret });
  });

  it("are set, listed, changed and deleted; a secret is shown once", async () => {
    const made = await server.rest.post("webhooks", {
      url: "https://hooks.example/x",
      events: ["Completed", " dead "],
      generate_secret: true,
    });
    expect(made.status).toBe(200);
    expect(made.json).toEqual({
      status: "ok",
      id: expect.stringMatching(/^wh_[0-9a-f]{26}$/),
      secret: expect.stringMatching(/^whsec_[A-Za-z0-9+/]{32}$/),
    });
    const { id } = made.json;
    const listed = await server.rest.get("webhooks");
    expect(listed.json).toEqual([
      {
        id,
        namespace: "default",
        url: "https://hooks.example/x",
        events: ["completed", "dead"],
        has_secret: true,
        enabled: true,
        retry_limit: 20,
        created_at: expect.stringMatching(/Z$/),
        version: expect.stringMatching(/./),
        delivered: 0,
        pending: 0,
        dead: 0,
        dropped: 0,
      },
    ]);
    expect(listed.text).not.toContain(made.json.secret);
    const changed = await server.rest.post("webhooks", {
      id,
      url: "https://hooks.example/y",
      enabled: true,
      retry_limit: -1,
    });
    expect(changed.json).toEqual({ status: "ok", id });
    expect(await shown(id)).toMatchObject({
      url: "https://hooks.example/y",
      events: ["completed", "dead"],
      has_secret: true,
      enabled: true,
      retry_limit: 20,
    });
    await server.rest.post("webhooks", { id, url: "https://hooks.example/y", remove_secret: true });
    expect(await shown(id)).toMatchObject({ has_secret: false });
    expect((await server.rest.delete(`webhooks/${id}`)).json).toEqual({ status: "deleted", id });
    expect((await server.rest.delete(`webhooks/${id}`)).json).toEqual({ status: "deleted", id });
  });

  it("refuse what is none", async () => {
    const post = async (body: unknown) => {
      const { status, json } = await server.rest.post("webhooks", body);
      return [status, json.code, json.error];
    };
    expect(await post({})).toEqual([400, "WEBHOOK_ERROR", "url is required"]);
    expect(await post({ url: "ftp://x" })).toEqual([400, "WEBHOOK_ERROR", "url must start with http:// or https://"]);
    expect((await post({ url: "http://" }))[2]).toContain("use a valid URL");
    expect((await post({ url: "http://ada:pw@x.example" }))[2]).toBe(
      'Invalid value for "url": remove the user name or password from the URL.',
    );
    expect((await post({ url: "http://x.example", retry_limit: 101 }))[2]).toBe(
      'Invalid value 101 for "retry_limit": use a number of at most 100.',
    );
    expect((await post({ url: "http://x.example", validate_only: true }))[0]).toBe(200);
    expect((await server.rest.get("webhooks")).json).toEqual([]);
    expect((await server.rest.post("webhooks/none/redeliver")).status).toBe(404);
    expect((await server.rest.post("webhooks/none/test")).json).toEqual({
      error: 'webhook "none" not found',
      code: "NOT_FOUND",
      reason: "NOT_FOUND",
      field: "id",
    });
    expect((await server.rest.get("webhooks/none/deliveries")).status).toBe(404);
  });
});

describe("deliveries", () => {
  it("are signed, in Corvo's form, in order", async () => {
    const to = await receiver();
    const id = await hook(to, { secret: "s3cret", queues: ["mail"] });
    const jobId = await server.rest.add("mail", { payload: 1 });
    await server.rest.add("other");
    await server.rest.take("mail");
    await server.rest.post(`ack/${jobId}`, {});
    const received = await to.until((all) => all.length === 4);
    expect(received.map((one) => one.json.event.type).sort()).toEqual([
      "completed",
      "enqueued",
      "queue_created",
      "started",
    ]);
    expect(received.filter((one) => one.json.event.job_id === jobId).map((one) => one.json.event.type)).toEqual([
      "enqueued",
      "started",
      "completed",
    ]);
    const stream = (await server.rest.get("cluster/events?queues=mail")).json.events;
    for (const { json, headers, body, path } of received) {
      expect(path).toBe("/hook");
      const { id: eventId, ...event } = json.event;
      expect(stream).toContainEqual(event);
      expect(json).toMatchObject({ webhook_id: id, sent_at: expect.stringMatching(/^\d{4}-.*Z$/) });
      expect(headers).toMatchObject({
        "content-type": "application/json",
        "x-corvo-webhook-id": id,
        "x-corvo-webhook-event": event.type,
        "x-corvo-event-id": eventId,
      });
      expect(headers["x-corvo-signature"]).toBe(`sha256=${createHmac("sha256", "s3cret").update(body).digest("hex")}`);
      const signed = `${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`;
      expect(headers["webhook-signature"]).toBe(`v1,${createHmac("sha256", "s3cret").update(signed).digest("base64")}`);
      expect(headers["webhook-id"]).toBe(eventId);
      expect(Number(headers["webhook-timestamp"])).toBe(Math.floor(server.clock.nowMs() / 1000));
    }
    expect(new Set(received.map((one) => one.json.event.id)).size).toBe(4);
    expect(await shown(id)).toMatchObject({
      delivered: 4,
      pending: 0,
      dead: 0,
      last_status_code: 200,
      last_delivery_at: expect.any(String),
    });
  });

  it("are repeated with the same event id after errors, resets and silence, and hold up their job only", async () => {
    const bad: (number | "reset" | "hang")[] = [500, "reset", "hang", 200];
    let tries = 0;
    const to = await receiver((one) => (one.json.event.queue === "bad" ? bad[tries++]! : 200));
    const id = await hook(to, { events: ["enqueued", "cancelled"], retry_limit: 10 });
    const jobId = await server.rest.add("bad");
    await server.rest.post(`jobs/${jobId}/cancel`);
    bad.push(200);
    await Promise.all(Array.from({ length: 20 }, () => server.rest.add("good")));
    await server.idle();
    const { received } = to;
    expect(received.filter((one) => one.json.event.queue === "good")).toHaveLength(20);
    /** The next attempt comes after its backoff, which is random within a quarter. */
    const expectRetryAfter = async (backoffMs: number): Promise<void> => {
      const before = received.length;
      await server.advance(backoffMs * 0.75 - 1);
      expect(received).toHaveLength(before);
      server.clock.jump(backoffMs * 0.5 + 1);
      await to.until((all) => all.length > before);
    };
    await expectRetryAfter(200);
    await expectRetryAfter(800);
    server.clock.jump(timeoutMs);
    await expectRetryAfter(1800);
    await server.idle();
    const ofJob = received.filter((one) => one.json.event.job_id === jobId);
    expect(ofJob.map((one) => one.json.event.type)).toEqual([
      "enqueued",
      "enqueued",
      "enqueued",
      "enqueued",
      "cancelled",
    ]);
    expect(new Set(ofJob.slice(0, 4).map((one) => one.json.event.id)).size).toBe(1);
    expect(await shown(id)).toMatchObject({ delivered: 22, pending: 0, dead: 0 });
  });

  it("become dead letters after their attempts, are listed with the reason and delivered again by hand", async () => {
    let answer: number | { redirect: string } = 503;
    const elsewhere = await receiver();
    const to = await receiver(() => answer);
    const id = await hook(to, { events: ["enqueued"], retry_limit: 2 });
    const jobId = await server.rest.add("dl");
    await server.advance(250);
    expect(await shown(id)).toMatchObject({ dead: 1, pending: 0, last_status_code: 503, last_error: "http 503" });
    const listed = (await server.rest.get(`webhooks/${id}/deliveries?state=dead`)).json.deliveries;
    expect(listed).toEqual([
      {
        event_id: to.received[0].json.event.id,
        seq: to.received[0].json.event.seq,
        type: "enqueued",
        job_id: jobId,
        queue: "dl",
        at: expect.any(String),
        state: "dead",
        attempts: 2,
        last_status_code: 503,
        last_error: "http 503",
        dead_at: expect.any(String),
      },
    ]);
    expect((await server.rest.get(`webhooks/${id}/deliveries?state=pending`)).json).toEqual({ deliveries: [] });
    expect((await server.rest.get(`webhooks/${id}/deliveries?state=lost`)).status).toBe(400);
    // Redirects are not followed: they fail like all responses except 2xx.
    answer = { redirect: `${elsewhere.url}/stolen` };
    expect(
      (await server.rest.post(`webhooks/${id}/redeliver`, { event_ids: [listed[0].event_id, "evt_none"] })).json,
    ).toEqual({
      status: "ok",
      redelivered: 1,
    });
    await server.advance(250);
    expect(to.received).toHaveLength(4);
    expect(await shown(id)).toMatchObject({ dead: 1, last_error: "http 302" });
    expect(elsewhere.received).toEqual([]);
    answer = 204;
    expect((await server.rest.post(`webhooks/${id}/redeliver`)).json).toEqual({ status: "ok", redelivered: 1 });
    const received = await to.until((all) => all.length === 5);
    expect(new Set(received.map((one) => one.json.event.id)).size).toBe(1);
    expect(await shown(id)).toMatchObject({ delivered: 1, dead: 0, pending: 0 });
    expect((await server.rest.post(`webhooks/${id}/redeliver`)).json).toEqual({ status: "ok", redelivered: 0 });
  });

  it("one endpoint that hangs holds up no other; not more than eight go to one at a time", async () => {
    const slow = await receiver(() => "hang");
    const quick = await receiver();
    const stuck = await hook(slow, { events: ["enqueued"] });
    await hook(quick, { events: ["enqueued"] });
    await Promise.all(Array.from({ length: 40 }, () => server.rest.add("fan")));
    await quick.until((all) => all.length === 40);
    expect(await slow.until((all) => all.length >= 8)).toHaveLength(8);
    expect((await server.rest.get("webhooks")).json).toContainEqual(
      expect.objectContaining({ id: stuck, pending: 40 }),
    );
  });

  it("a test is sent, whatever the webhook wants", async () => {
    const to = await receiver();
    const id = await hook(to, { events: ["dead"], enabled: false });
    const { json } = await server.rest.post(`webhooks/${id}/test`);
    const [received] = await to.until((all) => all.length === 1);
    expect(received.json.event).toMatchObject({ id: json.event_id, type: "webhook_test" });
    expect(await shown(id)).toMatchObject({ delivered: 1, enabled: false });
  });

  it("what was not delivered before a restart is delivered after it, and nothing of what was", async () => {
    const first = await serve({ "read-view": "false", "webhook-allow-private": "true" });
    let open = false;
    const to = await receiver((one) => (open || one.json.event.queue === "now" ? 200 : 500));
    const id = await hook(to, { events: ["enqueued"], retry_limit: 100 }, first);
    await first.rest.add("now");
    expect((await shown(id, first)).delivered).toBe(1);
    const later = await Promise.all(Array.from({ length: 30 }, () => first.rest.add("later")));
    await first.idle();
    await first.stop();
    open = true;
    const before = to.received.length;
    const second = await serve({ "read-view": "false", "webhook-allow-private": "true" }, first.dir);
    await second.idle();
    await second.advance(60_000); // The webhook has been backing off.
    expect((await shown(id, second)).delivered).toBe(31);
    const after = to.received.slice(before).map((one) => one.json.event.job_id);
    expect(after.sort()).toEqual(later.sort());
    const ids = new Map<string, Set<string>>();
    for (const { json } of to.received)
      ids.set(json.event.job_id, (ids.get(json.event.job_id) ?? new Set()).add(json.event.id));
    expect([...ids.values()].every((of) => of.size === 1)).toBe(true);
    await second.stop();
  });
});

describe("where deliveries may go", () => {
  it("a URL with a private address is rejected at once, with the name of the flag", async () => {
    const { rest, stop } = await serve({ "read-view": "false" });
    for (const host of ["10.1.2.3", "0x7f.1", "[::1]", "[::ffff:127.0.0.1]", "LocalHost"]) {
      const url = `http://${host}/hook`;
      const job = { queue: "q", callback_url: url };
      for (const [path, body] of [
        ["webhooks", { url }],
        ["enqueue", job],
        ["enqueue/batch", { jobs: [job] }],
        ["schedules", { name: "s", cron: "@daily", job }],
        ["/v1/codeq/tasks", { command: "q", payload: 1, webhook: url }],
        ["/v1/codeq/workers/subscriptions", { callbackUrl: url }],
      ] as const) {
        const { status, json } = await rest.post(path, body);
        expect([path, status, json.error]).toEqual([path, 400, expect.stringContaining("--webhook-allow-private")]);
      }
    }
    expect((await rest.post("webhooks", { url: "http://10.1.2.3/", enabled: false })).status).toBe(200);
    expect((await rest.post("enqueue", { queue: "q", callback_url: "http://8.8.8.8/" })).status).toBe(201);
    await stop();
  });

  it("a webhook that was once allowed reaches no private address without the flag", async () => {
    const to = await receiver();
    const open = await serve({ "read-view": "false", "webhook-allow-private": "true" });
    const ids: string[] = [];
    for (const host of ["127.0.0.1", "localhost", "[::ffff:127.0.0.1]"])
      ids.push(await hook(to.url.replace("127.0.0.1", host), { events: ["enqueued"], retry_limit: 1 }, open));
    await open.stop();
    const closed = await serve({ "read-view": "false" }, open.dir);
    await closed.rest.add("q");
    for (const id of ids)
      expect((await shown(id, closed)).last_error).toContain("start the server with --webhook-allow-private");
    expect(to.received).toEqual([]);
    await closed.stop();
  });

  it("addresses are told apart, however they are written", () => {
    const not = [
      "127.0.0.1",
      "127.9.9.9",
      "10.1.2.3",
      "172.16.0.1",
      "172.31.255.255",
      "192.168.1.1",
      "169.254.169.254",
      "100.64.0.1",
      "0.0.0.0",
      "224.0.0.1",
      "255.255.255.255",
    ];
    not.push(
      "::1",
      "::",
      "fe80::1",
      "fe80::1%eth0",
      "fd00::1",
      "::ffff:10.0.0.1",
      "::ffff:7f00:1",
      "64:ff9b::7f00:1",
      "2002:7f00:1::",
      "ff02::1",
      "::127.0.0.1",
      "::8.8.8.8",
      "010.0.0.1",
      "",
      "localhost",
    );
    for (const address of not) expect([address, isPublicAddress(address)]).toEqual([address, false]);
    for (const address of ["1.1.1.1", "172.32.0.1", "8.8.8.8", "2606:4700::1111", "::ffff:8.8.8.8"])
      expect([address, isPublicAddress(address)]).toEqual([address, true]);
  });

  it("a name that resolves to a private address gains nothing, nor one that changes its mind", async () => {
    const to = await receiver();
    const port = new URL(to.url).port;
    const body = Buffer.from("{}");
    const lookup = ((
      _name: string,
      _options: unknown,
      callback: (error: null, all: { address: string; family: number }[]) => void,
    ) => callback(null, [{ address: "127.0.0.1", family: 4 }])) as never;
    const poster = new WebhookClient({ allowPrivate: false, timeoutMs: 1000, lookup });
    expect(await poster.post(`http://public.example:${port}/`, {}, body)).toEqual({
      status: 0,
      error: expect.stringContaining("127.0.0.1 is a loopback or private network address"),
    });
    // The check of the socket's address works alone: the name was valid when it was resolved.
    const answers = [true, false];
    const second = new WebhookClient({ allowPrivate: false, timeoutMs: 1000, lookup, allowed: () => answers.shift()! });
    expect(await second.post(`http://changing.example:${port}/`, {}, body)).toEqual({
      status: 0,
      error: expect.stringContaining("127.0.0.1 is a loopback"),
    });
    expect(answers).toEqual([]);
    second.close();
    expect(to.received).toEqual([]);
    poster.close();
  });

  it("reports what cannot be sent as a failure: a user name without an encoding, a line break in a header", async () => {
    const client = new WebhookClient({ allowPrivate: true, timeoutMs });
    const body = Buffer.from("{}");
    const failed = { status: 0, error: expect.stringMatching(/./) };
    expect(await client.post("http://%ff@127.0.0.1:9/", {}, body)).toEqual(failed);
    expect(await client.post("http://127.0.0.1:9/", { tracestate: "a\nb" }, body)).toEqual(failed);
    client.close();
  });

  it("waits longer after each failure, never the same for all", () => {
    expect(backoffMs(1, 0.5)).toBe(200);
    expect(backoffMs(3, 0.5)).toBe(1800);
    expect([backoffMs(2, 0), backoffMs(2, 0.999)]).toEqual([600, expect.closeTo(1000, -1)]);
    expect(backoffMs(100, 0.5)).toBe(300_000);
  });
});

it("a callback says that its job's result could not be stored", async () => {
  const { rest, stop } = await serve({ "read-view": "false", "webhook-allow-private": "true" });
  const to = await receiver();
  await rest.add("q", { callback_url: to.url });
  await rest.post(`ack/${(await rest.take("q")).job_id}`, { result_error: "too large" });
  const [{ json }] = await to.until((all) => all.length > 0);
  expect(json.event).toMatchObject({ type: "completed", data: { result_error: "too large" } });
  await stop();
});

it.each(["1", "2"])("signs every callback with its namespace's secret (%s shards)", async (shards) => {
  const flags = { "read-view": "false", "webhook-allow-private": "true", "raft-shards": shards };
  const first = await serve(flags);
  const to = await receiver();
  const reveal = async (rest: Rest) =>
    (await rest.post("webhooks/callback-secret/reveal", { request_id: "same" })).json.secret;
  /** Finishes a job, and returns the secret after it has verified the job's callback with it. */
  async function verifiedSecret(rest: Rest): Promise<string> {
    const before = to.received.length;
    await rest.post(`jobs/${await rest.add("signed", { callback_url: to.url })}/cancel`);
    const { headers, body } = (await to.until((all) => all.length > before))[before];
    expect(headers).toHaveProperty("webhook-signature");
    const secret = await reveal(rest);
    expect(headers["x-corvo-signature"]).toBe(`sha256=${createHmac("sha256", secret).update(body).digest("hex")}`);
    return secret;
  }
  const { rest } = first;
  await hook(to, { id: "callbacks", secret: "unrelated", events: ["dead"] }, first);
  const ofDefault = await verifiedSecret(rest);
  expect((await rest.get("webhooks")).json).toMatchObject([
    { id: "callbacks" },
    { id: "corvo-callbacks", has_secret: true },
  ]);
  expect((await rest.post("webhooks", { id: "corvo-callbacks", url: to.url })).json.field).toBe("id");
  await rest.delete("webhooks/corvo-callbacks");
  expect(await verifiedSecret(rest)).toBe(ofDefault);

  const [acme, umbrella] = ["acme", "umbrella"].map((name) => rest.with({ "X-Corvo-Namespace": name }));
  const ofAcme = await reveal(acme);
  expect(await verifiedSecret(acme)).toBe(ofAcme);
  expect(new Set([ofDefault, ofAcme, await verifiedSecret(umbrella)]).size).toBe(3);
  expect((await acme.post("webhooks/callback-secret/set", { secret: "" })).status).toBe(400);
  await acme.post("webhooks/callback-secret/set", { secret: "rotated" });
  expect(await verifiedSecret(acme)).toBe("rotated");
  await first.stop();
  expect(await reveal((await serve(flags, first.dir)).rest)).toBe(ofDefault);
});
