// What a job token allows, and when it stops working.
import { once } from "node:events";
import { connect } from "node:http2";
import { text } from "node:stream/consumers";
import { Caller } from "@corvo/transport";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { accesses } from "./all-methods.js";
import { AuthServer, admin, as, password } from "./auth-server.js";
import { callAny, targetOf, walkedTransports } from "./call-any.js";
import { serve } from "./harness.js";
import { IdentityProvider } from "./identity-provider.js";
import { entriesIn, follow, lineOf, runningJob } from "./output-client.js";
import type { Rest } from "./rest.js";
import { withoutSearch } from "./small-files.js";
import { apart, oneShard } from "./tenant-layouts.js";

const page = { origin: "https://app.example.com" };
const read = (rest: Rest, { path }: { path: string }, token: string) =>
  rest.get(`${path}?follow=false&token=${token}`, page);

describe.each([oneShard, apart])("$name", (layout) => {
  const auth = new AuthServer({ ...withoutSearch, "log-level": "debug", "strict-requests": "true" }, layout);
  let browser: Rest;
  let app: Rest;
  const newKey = (role: string, more = {}) => auth.newKey({ name: role, role, namespace: "acme", ...more });
  beforeAll(async () => {
    browser = auth.server.rest;
    app = browser.with(as(await newKey("app")));
  });

  test("a token reads its job's output from any origin, and log lines only if it may", async () => {
    const job = await runningJob(app);
    await job.write([{ kind: "log", text: "internal" }, "public"]);
    const response = await read(browser, job, await job.token());
    expect(entriesIn(response.text).map(lineOf)).toEqual(["2 public"]);
    expect(response.headers["access-control-allow-origin"]).toBe(page.origin);
    expect(entriesIn((await read(browser, job, await job.token({ logs: true }))).text)).toHaveLength(2);
    expect(auth.server.lines.join()).toContain(job.path);
    expect(auth.server.lines.join()).not.toContain("corvo_job.");

    const withKey = await app.get(`${job.path}?follow=false`, page);
    expect(withKey.headers["access-control-allow-origin"]).toBeUndefined();
    const allowedHeaders = async (path: string) =>
      (await browser.call("OPTIONS", path, undefined, page)).headers["access-control-allow-headers"];
    expect(await allowedHeaders(job.path)).toContain("Last-Event-ID");
    expect(await allowedHeaders("signals")).toContain("Authorization");
    expect(await allowedHeaders("enqueue")).toBeUndefined();
  });

  test("a token reads questions only if it was created for that", async () => {
    const job = await runningJob(app);
    const start = [{ name: "review", kind: "question", wait: { question: "Is this fraud?" } }];
    await app.post("steps", { updates: [{ job_id: job.id, fence: job.fence, start }] });
    await job.write(["public"]);
    const lines = async (options: object) =>
      entriesIn((await read(browser, job, await job.token(options))).text).map(lineOf);
    expect(await lines({ logs: true })).toEqual(["2 public"]);
    expect(await lines({ questions: true })).toEqual(["1 Is this fraud?", "2 public"]);
  });

  test("tokens leave room for other signals and for the application's", async () => {
    const job = await runningJob(app);
    const send = async (sender: Rest, name: string) => (await sender.post("signals", { job_id: job.id, name })).status;
    const accepted: number[] = [];
    for (let i = 0; i < 81; i++) {
      const holder = browser.with(as(await job.token({ signals: [`say-${i}`] })));
      const statuses = await Promise.all(Array.from({ length: 21 }, () => send(holder, `say-${i}`)));
      expect(statuses).toContain(429);
      accepted.push(statuses.filter((status) => status === 200).length);
    }
    expect(accepted).toEqual([...Array(80).fill(20), 0]);
    expect([await send(app, "say-0"), await send(app, "paid")]).toEqual([200, 200]);
  });

  test("an admin's token allows nothing but its own job's output", async () => {
    const [job, other] = [await runningJob(browser.with(admin)), await runningJob(browser.with(admin))];
    const token = await job.token();
    const target = targetOf(auth.server);
    for (const [turn, access] of accesses.filter(({ caller }) => caller !== Caller.anybody).entries())
      for (const transport of walkedTransports(access, turn)) {
        const outcome = await callAny(
          target,
          transport,
          access,
          token,
          ({ name }) => ({ job_id: other.id, name: "x" })[name],
        );
        expect(outcome?.code, access.method.name).toBe("permission_denied");
      }
    for (const path of [other.path, "events", "metrics", "admin/backup"])
      expect((await browser.get(path, as(token))).status, path).toBe(403);
  });

  test("a token cannot be changed, and a URL cannot carry any other credential", async () => {
    const job = await runningJob(app);
    const [prefix, body] = (await job.token({ logs: true })).split(".");
    const signature = (await job.token()).split(".")[2];
    for (const token of [
      `${prefix}.${body}.${signature}`,
      `${prefix}.${body}`,
      `${prefix}.bnVsbA.${signature}`,
      "",
      encodeURIComponent(password),
    ])
      expect((await read(browser, job, token)).status, token).toBe(401);
  });

  test("a key that cannot see a job gets neither its output nor a token", async () => {
    const [running, finished] = [await runningJob(app), await runningJob(app)];
    await finished.complete();
    for (const more of [{ namespace: "umbrella" }, { queue_scope: "other" }]) {
      const stranger = browser.with(as(await newKey("operator", more)));
      for (const { id, path } of [running, finished])
        expect([(await stranger.get(path)).status, (await stranger.post(`jobs/${id}/tokens`)).status]).toEqual([
          404, 404,
        ]);
    }
  });

  test("a token sends only the signals that it lists, and only if its creator may", async () => {
    const [job, other] = [await runningJob(app), await runningJob(app)];
    const token = await job.token({ signals: ["stop"] });
    const send = async (body: object) =>
      (await browser.post(`signals?token=${token}`, { name: "stop", ...body })).status;
    expect(await send({ job_id: job.id, request_id: "order-1" })).toBe(200);
    for (const body of [{ job_id: job.id, name: "paid" }, { job_id: other.id }]) expect(await send(body)).toBe(403);
    expect((await app.post("signals", { job_id: other.id, name: "paid", request_id: "order-1" })).status).toBe(200);
    expect(
      (await browser.post(`jobs/${job.id}/tokens`, { signals: ["stop"] }, as(await newKey("readonly")))).status,
    ).toBe(403);
  });

  test("a token cannot send values that would leave no room for its job's steps", async () => {
    const job = await runningJob(app);
    const holder = browser.with(as(await job.token({ signals: ["say"] })));
    const signal = (length: number) => ({ job_id: job.id, name: "say", value: "x".repeat(length) });
    expect((await holder.post("signals", signal(4094))).status).toBe(200);
    expect((await holder.post("signals", signal(4095))).json.reason).toBe("TOO_LARGE");
    expect((await app.post("signals", signal(4095))).status).toBe(200);
  });

  test.each(["expires", "loses its key"])("a stream closes when its token %s", async (what) => {
    const job = await runningJob(app);
    const key = await newKey("worker");
    const token = await job.token({ ttl: "5s" }, browser.with(as(key)));
    const lines = await follow(auth.server.url, `${job.path}?token=${token}`);
    if (what === "expires") await auth.server.advance(5000);
    else expect((await auth.call("DELETE", "/auth/keys", { key_hash: key }, admin)).status).toBe(200);
    await job.write(["too late"]);
    expect(await lines()).toEqual([]);
    expect((await read(browser, job, token)).status).toBe(401);
  });
});

test("without API keys, a token works from other pages and after a restart, until authentication is turned on", async () => {
  const first = await serve(withoutSearch);
  const job = await runningJob(first.rest);
  await job.write(["x".repeat(5000), "a"]);
  const token = await job.token();
  await first.stop();
  const { rest, url } = await serve(withoutSearch, first.dir);
  const session = connect(url);
  onTestFinished(() => session.destroy());
  const stream = session.request({ ":path": `/api/v1/${job.path}?token=${token}&follow=false`, ...page });
  expect((await once(stream, "response"))[0]["access-control-allow-origin"]).toBe(page.origin);
  expect(entriesIn(await text(stream))).toHaveLength(2);
  expect((await read(rest, await runningJob(rest), token)).status).toBe(403);
  expect((await read(rest, job, "wrong")).status).toBe(401);
  expect((await rest.get(job.path, page)).json.code).toBe("PROTECTED_MODE");
  await rest.post("auth/keys", { name: "admin", role: "admin" });
  expect((await read(rest, job, token)).status).toBe(401);
});

test("a user of single sign-on or of the dashboard can create a token, which is revoked when they sign out", async () => {
  const provider = await IdentityProvider.start();
  const sso = { "oidc-issuer-url": provider.issuer, "oidc-client-id": "corvo", "oidc-group-roles": "ops=operator" };
  const { rest } = await serve({ ...withoutSearch, ...sso, "admin-password": password });
  const job = await runningJob(rest.with(as(await provider.token("ada", { groups: ["ops"] }))));
  expect((await read(rest, job, await job.token())).status).toBe(200);

  const dashboard = rest.with({ "connect-protocol-version": "1", "content-type": "application/json" });
  const { headers } = await dashboard.post("/corvo.v1.AuthService/SignIn", { key: password });
  const signedIn = dashboard.with({ cookie: headers["set-cookie"]![0].split(";")[0] });
  const token = await job.token({}, signedIn);
  expect((await read(rest, job, token)).status).toBe(200);
  await signedIn.post("/corvo.v1.AuthService/SignOut", {});
  expect((await read(rest, job, token)).status).toBe(401);
});
