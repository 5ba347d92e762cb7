import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
const ids: Record<string, string> = {};

beforeAll(async () => {
  server = await serve();
  ({ rest } = server);
  ids.a = await rest.add("mail", {
    payload: { user: { id: 42 }, to: "ada@example.com", kinds: ["x", "y"] },
    tags: { tenant: "acme", on: { call: "yes" } },
  });
  ids.b = await rest.add("mail", {
    payload: { user: { id: 7 }, to: "Bob" },
    priority: "high",
    tags: { tenant: "acme", n: 5 },
    unique_key: "k1",
  });
  ids.c = await rest.add("mail", {
    payload: { flag: true, text: "50%_<done>" },
    scheduled_at: new Date(server.clock.nowMs() + 3_600_000).toISOString(),
  });
  ids.d = await rest.add("report.daily", { payload: { empty: null }, max_retries: 1, parent_id: ids.a });
  ids.e = await rest.add("report.weekly", { payload: [1, 2, 3], expire_after: "24h" });
  const { json } = await rest.post("fetch", { queues: ["report.daily"], worker_id: "w1", timeout: 60 });
  await rest.post(`fail/${json.job_id}`, { error: "SMTP 535 auth failed for job 12345" });
  const active = await rest.post("fetch", { queues: ["report.weekly"], worker_id: "w2", timeout: 60 });
  expect(active.json.job_id).toBe(ids.e);
});

const names = (found: { id: string }[]): string =>
  found
    .map((job) => Object.keys(ids).find((name) => ids[name] === job.id) ?? "?")
    .sort()
    .join("");

async function search(filter: Record<string, unknown>) {
  const answer = await rest.post("jobs/search", filter);
  expect(answer.status, answer.text).toBe(200);
  return answer.json;
}

it("finds and counts a job that waits for another, also as the only pending one of its queue", async () => {
  const own = (await serve()).rest;
  const waiting = await own.add("second", { depends_on: [await own.add("first")] });
  const { json } = await own.post("jobs/search", { queue: "second", state: ["pending"] });
  expect(json).toMatchObject({ total: 1, jobs: [{ id: waiting }] });
});

describe("POST /jobs/search", () => {
  it.each<[Record<string, unknown>, string]>([
    [{}, "abcde"],
    [{ queue: "mail" }, "abc"],
    [{ queue: "nothing" }, ""],
    [{ queue_prefix: "report." }, "de"],
    [{ state: ["pending"] }, "ab"],
    [{ state: ["scheduled", "dead"] }, "cd"],
    [{ state: ["no such state"] }, ""],
    [{ queue: "mail", state: ["pending", "scheduled"] }, "abc"],
    [{ priority: "high" }, "b"],
    [{ priority: "urgent" }, "acde"],
    [{ priority: "low" }, ""],
    [{ tags: { tenant: "acme" } }, "ab"],
    [{ tags: { tenant: "acme", n: "5" } }, "b"],
    [{ tags: { "on.call": "yes" } }, "a"],
    [{ tags: { "tenant'; DROP TABLE jobs; --": "x" } }, ""],
    [{ payload_contains: "BOB" }, "b"],
    [{ payload_contains: "ada%com" }, ""],
    [{ payload_contains: "50%_<d" }, "c"],
    [{ payload_contains: "50%-<d" }, ""],
    [{ error_contains: "smtp%535" }, ""],
    [{ job_id_prefix: "job_______" }, ""],
    [{ queue_prefix: "m%" }, ""],
    [{ payload_jq: ".user.id == 42" }, "a"],
    [{ payload_jq: ".user.id != 42" }, "b"],
    [{ payload_jq: ".user.id >= 7" }, "ab"],
    [{ payload_jq: ".flag == true" }, "c"],
    [{ payload_jq: '.to | startswith("Bo")' }, "b"],
    [{ payload_jq: '.kinds | contains("y")' }, "a"],
    [{ payload_jq: ".kinds | length == 2" }, "a"],
    [{ payload_jq: ".kinds | length == 0" }, "bcde"],
    [{ payload_jq: ".user == null" }, "cde"],
    [{ unique_key: "k1" }, "b"],
    [{ worker_id: "w2" }, "e"],
    [{ parent_id: "IDA" }, "d"],
    [{ has_errors: true }, "d"],
    [{ has_errors: false }, "abcde"],
    [{ error_contains: "smtp 535" }, "d"],
    [{ attempt_min: 1 }, "de"],
    [{ attempt_max: 0 }, "abc"],
    [{ created_after: "2000-01-01T00:00:00Z" }, "abcde"],
    [{ created_before: "2000-01-01T00:00:00Z" }, ""],
    [{ scheduled_after: "2000-01-01T00:00:00Z" }, "c"],
    [{ started_after: "2000-01-01T00:00:00Z" }, "de"],
    [{ completed_after: "2000-01-01T00:00:00Z" }, ""],
    [{ expire_after: "2000-01-01T00:00:00Z" }, "e"],
    [{ job_id_prefix: "IDB" }, "b"],
    [{ job_id_prefix: "job_" }, "abcde"],
    [{ job_id_prefix: "job_%" }, ""],
    [{ queue: "mail", tags: { tenant: "acme" }, priority: "high", state: ["pending"], payload_contains: "bob" }, "b"],
  ])("%j", async (filter, expected) => {
    const given = JSON.parse(JSON.stringify(filter).replace("IDA", ids.a).replace("IDB", ids.b));
    const found = await search(given);
    expect(names(found.jobs)).toBe(expected);
    expect(found.total).toBe(expected.length);
    expect(found.has_more).toBe(false);
  });

  it("shows what a list shows", async () => {
    const found = await search({ queue: "mail", priority: "high" });
    expect(found.jobs).toEqual([
      {
        id: ids.b,
        queue: "mail",
        state: "pending",
        payload: { user: { id: 7 }, to: "Bob" },
        priority: 1,
        attempt: 0,
        max_retries: 3,
        unique_key: "k1",
        tags: { tenant: "acme", n: 5 },
        created_at: expect.stringMatching(/Z$/),
      },
    ]);
    expect(found.duration_ms).toBeTypeOf("number");
    expect(found.log_index).toBeGreaterThan(0);
  });

  it("says until when active jobs are leased", async () => {
    const found = await search({ state: ["active", "pending"] });
    const leases = found.jobs.map((job: { id: string; lease_expires_at?: string }) => [job.id, job.lease_expires_at]);
    const { json } = await rest.get(`jobs/${ids.e}`);
    expect(json.lease_expires_at).toMatch(/Z$/);
    expect(leases).toEqual([
      [ids.e, json.lease_expires_at],
      [ids.b, undefined],
      [ids.a, undefined],
    ]);
  });

  it.each(["created_at", "priority", "attempt", "started_at", "completed_at", "nonsense"])(
    "pages by %s without gap or repeat",
    async (sort) => {
      for (const order of ["asc", "desc"]) {
        const all = (await search({ sort, order })).jobs.map((job: { id: string }) => job.id);
        const paged: string[] = [];
        let cursor: string | undefined;
        do {
          const page = await search({ sort, order, limit: 2, cursor });
          paged.push(...page.jobs.map((job: { id: string }) => job.id));
          expect(page.total).toBe(5);
          cursor = page.cursor;
          expect(page.has_more).toBe(cursor !== undefined);
        } while (cursor !== undefined);
        expect(paged).toEqual(all);
        expect(new Set(paged).size).toBe(5);
      }
    },
  );

  it("takes a cursor with an offset, and rejects one that is not from this search", async () => {
    const all = (await search({})).jobs.map((job: { id: string }) => job.id);
    const second = await search({ cursor: Buffer.from('{"offset":2}').toString("base64") });
    expect(second.jobs.map((job: { id: string }) => job.id)).toEqual(all.slice(2));
    const { cursor: newestFirst } = await search({ limit: 1 });
    for (const [cursor, error] of [
      ["???", "The cursor is not valid."],
      [Buffer.from("null").toString("base64"), "The cursor is not valid."],
      [newestFirst, "The cursor belongs to a search with another sort field or order."],
    ]) {
      const { status, json } = await rest.post("jobs/search", { cursor, order: "asc" });
      expect([status, json.field, json.error]).toEqual([400, "cursor", expect.stringContaining(error)]);
    }
  });

  it("refuses a condition that is none", async () => {
    const answer = await rest.post("jobs/search", { payload_jq: ".a; DROP TABLE jobs" });
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({
      error: expect.stringMatching(
        /^build search query: unsupported payload_jq expression: \.a; DROP TABLE jobs\. Use /,
      ),
      code: "VALIDATION_ERROR",
    });
  });

  it("says which index it has seen, and waits for the one that is asked for", async () => {
    const answer = await rest.post("jobs/search", {});
    const index = Number(answer.headers["corvo-log-index"]);
    expect(index).toBeGreaterThan(0);
    const waiting = rest.post("jobs/search", { min_index: index + 50_000 });
    await server.clock.whenTimerIsSet(5000);
    await server.advance(5000);
    const later = await waiting;
    expect([later.status, later.json.code]).toEqual([409, "BEHIND"]);
    // This one will not arrive in time: rejected at once.
    expect((await rest.post("jobs/search", { min_index: index + 1_000_000 })).json.code).toBe("BEHIND");
  });

  it("forgets what is deleted, cleared and destroyed", async () => {
    const gone = await rest.add("gone", { tags: { t: "1" } });
    for (let i = 0; i < 3; i++) await rest.add("gone", {});
    expect((await search({ queue: "gone" })).total).toBe(4);
    await rest.delete(`jobs/${gone}`);
    expect((await search({ queue: "gone" })).total).toBe(3);
    expect((await search({ tags: { t: "1" } })).total).toBe(0);
    await rest.post("queues/gone/clear");
    const kept = await rest.add("gone", {});
    expect((await search({ queue: "gone" })).jobs.map((job: { id: string }) => job.id)).toEqual([kept]);
    await rest.delete("queues/gone");
    expect((await search({ queue: "gone" })).jobs).toEqual([]);
    expect((await search({})).total).toBe(5);
  });
});

describe("numbers and texts", () => {
  const numbers = ["9007199254740992", "9007199254740993", "9007199254740993.0"];
  const raw = (queue: string, payload: string, tags = "{}") =>
    rest.post("enqueue", `{"queue":"${queue}","payload":${payload},"tags":${tags}}`);

  it("are compared as they were written, by searches and bulk actions", async () => {
    const added: string[] = [];
    for (const id of numbers) added.push((await raw("exact", `{"id":${id}}`, `{"id":${id}}`)).json.job_id);
    const filter = { queue: "exact", payload_jq: ".id == 9007199254740993" };
    for (const given of [filter, { queue: "exact", tags: { id: "9007199254740993" } }])
      expect((await search({ ...given, order: "asc" })).jobs.map((job: { id: string }) => job.id)).toEqual(
        added.slice(1),
      );
    expect((await rest.post("jobs/bulk", { action: "cancel", filter })).json.affected).toBe(2);
    expect((await rest.get(`jobs/${added[0]}`)).json.state).toBe("pending");
    await rest.delete("queues/exact");
  });

  it("find texts whatever escapes the payload was written with, and nothing that only looks similar", async () => {
    const texts = [String.raw`"Zu\u00f1iga order_1"`, String.raw`"https:\/\/x.example\/a\u0026b order-1"`, '"orderX1"'];
    const added: string[] = [];
    for (const text of texts) added.push((await raw("texts", text)).json.job_id);
    const by = async (payload_contains: string) =>
      (await search({ queue: "texts", payload_contains })).jobs.map((job: { id: string }) => job.id);
    const byText = async (q: string) =>
      (await rest.get(`search/fulltext?q=${encodeURIComponent(q)}`)).json.results.map((job: { id: string }) => job.id);
    for (const find of [by, byText]) {
      expect(await find("order_1")).toEqual([added[0]]);
      expect(await find("Zuñiga")).toEqual([added[0]]);
      expect(await find("https://x.example/a&b")).toEqual([added[1]]);
      expect(await find("u00f1")).toEqual([]);
    }
    expect(
      (await rest.post("jobs/bulk", { action: "cancel", filter: { payload_contains: "order_1" } })).json.affected,
    ).toBe(1);
    await rest.delete("queues/texts");
  });

  it("end a page early when payloads are large, and lose none", async () => {
    for (let i = 0; i < 30; i++) await raw("large", `"${"x".repeat(200_000)}"`);
    const found = new Set<string>();
    for (let cursor: string | undefined = ""; cursor !== undefined;) {
      const page = await search({ queue: "large", limit: 1000, cursor });
      expect(page).toMatchObject({ total: 30, has_more: found.size < 25 });
      expect(page.jobs.length).toBe(5); // 1 MiB
      for (const { id } of page.jobs) found.add(id);
      cursor = page.has_more ? page.cursor : undefined;
    }
    expect(found.size).toBe(30);
    expect((await rest.get("search/fulltext?q=large&limit=30")).json.results.length).toBe(5);
    await rest.delete("queues/large");
  });
});

describe("GET /search/fulltext", () => {
  it("finds words, then any text", async () => {
    const words = await rest.get("search/fulltext?q=ada");
    expect(words.status).toBe(200);
    expect(words.json.q).toBe("ada");
    expect(names(words.json.results)).toBe("a");
    expect(words.json.results[0]).toEqual({
      id: ids.a,
      queue: "mail",
      state: "pending",
      payload: '{"user":{"id":42},"to":"ada@example.com","kinds":["x","y"]}',
      tags: '{"tenant":"acme","on":{"call":"yes"}}',
      created_at: expect.stringMatching(/Z$/),
    });
    expect(names((await rest.get("search/fulltext?q=xampl")).json.results)).toBe("a");
    expect(names((await rest.get("search/fulltext?q=report.")).json.results)).toBe("de");
    expect((await rest.get("search/fulltext?q=nothing%20at%20all")).json.results).toEqual([]);
    expect((await rest.get("search/fulltext?q=acme&limit=1")).json.results.length).toBe(1);
    expect((await rest.get("search/fulltext")).status).toBe(400);
    expect((await rest.get(`search/fulltext?q=${"x".repeat(1001)}`)).status).toBe(400);
    const many = "abcdefghijklmnopqrstuvwxyz".split("").map((letter) => `${letter}${letter}1`);
    const id = await rest.add("many", { payload: many.join(" ") });
    const found = async (q: string) => (await rest.get(`search/fulltext?q=${encodeURIComponent(q)}`)).json.results;
    expect(await found(many.join(" "))).toMatchObject([{ id }]);
    expect(await found([...many, "2"].join(" "))).toEqual([]);
    await rest.delete("queues/many");
  });
});

describe("the view itself", () => {
  it("is made anew while the node works, with the same content", async () => {
    const before = await search({});
    const answer = await rest.post("admin/rebuild-sqlite");
    expect(answer.json).toMatchObject({ status: "ok", rebuilt: true, duration_ms: expect.any(Number) });
    const after = await search({});
    expect(after.jobs).toEqual(before.jobs);
    expect(after.total).toBe(before.total);
  });

  it("is used again after a restart", async () => {
    const one = await serve({}, undefined);
    const id = await one.rest.add("again", {});
    await one.stop();
    const two = await serve({}, one.dir);
    expect(two.lines.filter((line) => line.includes("search index"))).toEqual([]);
    expect((await two.rest.post("jobs/search", {})).json.jobs[0].id).toBe(id);
    await two.stop();
  });

  it("can be left out", async () => {
    const without = await serve({ "read-view": "false" });
    const answer = await without.rest.post("jobs/search", {});
    expect(answer.status).toBe(501);
    await without.stop();
  });
});

describe("POST /jobs/count", () => {
  const count = async (body: object) => {
    const answer = await rest.post("jobs/count", body);
    expect(answer.status, answer.text).toBe(200);
    const counts = answer.json.counts as { by: string; value: string; count: number }[];
    return [answer.json.total, counts.map(({ by, value, count: jobs }) => `${by}=${value} ${jobs}`).join(", ")];
  };

  it.each<[object, [number, string]]>([
    [{}, [5, ""]],
    [{ by: ["queue"] }, [5, "queue=mail 3, queue=report.daily 1, queue=report.weekly 1"]],
    [{ by: ["queue"], prefix: "report.", limit: 1 }, [5, "queue=report.daily 1"]],
    [{ by: ["state"], filter: { queue: "mail" } }, [3, "state=pending 2, state=scheduled 1"]],
    [{ by: ["priority", "tags.tenant"] }, [5, "priority=normal 4, priority=high 1, tags.tenant=acme 2"]],
    [{ by: ["tags.on.call", "payload.user.id"] }, [5, "tags.on.call=yes 1, payload.user.id=42 1, payload.user.id=7 1"]],
    [{ by: ["payload.flag", "payload.user", "payload.empty"] }, [5, "payload.flag=true 1"]],
  ])("%o", async (body, expected) => {
    expect(await count(body)).toEqual(expected);
  });

  it("rejects unknown fields and conditions", async () => {
    expect((await rest.post("jobs/count", { by: ["colour"] })).json.error).toContain('counted by "colour"');
    expect((await rest.post("jobs/count", { filter: { colour: "red" } })).status).toBe(400);
  });

  it("rejects a long name of a field", async () => {
    const longest = "payload.".padEnd(1024, "k");
    expect(await count({ by: [longest] })).toEqual([5, ""]);
    const { status, json } = await rest.post("jobs/count", { by: [`${longest}k`] });
    expect([status, json.field]).toEqual([400, "by"]);
  });

  it("rejects more tags than a search can have", async () => {
    const tags = Object.fromEntries(Array.from({ length: 1500 }, (_, i) => [`t${i}`, "v"]));
    const { status, json } = await rest.post("jobs/search", { tags });
    expect([status, json.field]).toEqual([400, "tags"]);
  });
});

it("says of each job why it does not run, if asked", async () => {
  const { jobs } = await search({ why: true, queue: "mail" });
  const codes = Object.fromEntries(
    jobs.map((job: { id: string; why?: { code: string } }) => [names([job]), job.why?.code]),
  );
  expect(codes).toEqual({ a: "no_worker", b: "no_worker", c: "scheduled" });
  expect((await search({ queue: "mail" })).jobs[0].why).toBeUndefined();
});
