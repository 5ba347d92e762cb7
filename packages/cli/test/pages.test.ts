import { beforeEach, expect, test } from "vitest";
import { parse } from "yaml";
import { IdsInJson } from "../src/input/jobs.js";
import { fakeCli } from "./support/fake-server.js";

const total = 2345;
const idOf = (i: number) => `job_${i.toString(16).padStart(26, "0")}`;
const ids = Array.from({ length: total }, (_, i) => idOf(i));
/** Payloads that look like a job, or like the end of a string. */
const payload = { id: "payload", note: 'a "quote" \\ and }', jobs: [{ id: "inner" }] };

const { server, corvo } = fakeCli({ NO_COLOR: "1" });
beforeEach(() => {
  server.onCall("POST /api/v1/jobs/search", ({ body }, response) => {
    const { limit, cursor = "0" } = JSON.parse(body) as { limit: number; cursor?: string };
    const [from, to] = [Number(cursor), Math.min(total, Number(cursor) + Math.min(limit, 700))];
    const jobs = ids
      .slice(from, to)
      .map((id) => ({ id, queue: "q", state: "dead", payload, attempt: 1, max_retries: 3 }));
    response.end(JSON.stringify({ jobs, total, has_more: to < total, cursor: to < total ? String(to) : undefined }));
  });
  server.onCall("POST /api/v1/jobs/bulk", ({ body }, response) => {
    response.end(JSON.stringify({ affected: (JSON.parse(body) as { job_ids: string[] }).job_ids.length }));
  });
});
const idsOf = (found: { jobs: { id: string }[] }) => found.jobs.map(({ id }) => id);

test("a pipe gets all that match, in every form", async () => {
  for (const command of ["search", "search -o json", "list -o json", "list --output-json"]) {
    const { code, out, err } = await corvo(command);
    expect([command, code, err]).toEqual([command, 0, ""]);
    const found = JSON.parse(command === "list --output-json" || !command.endsWith("--output-json") ? out : "{}");
    expect(idsOf(found)).toEqual(ids);
    expect(found).toMatchObject({ total, has_more: false });
    expect(found.jobs[total - 1].payload).toEqual(payload);
  }
  expect(idsOf(parse((await corvo("search -o yaml")).out))).toEqual(ids);
  const lines = (text: string) => text.trimEnd().split("\n");
  expect(lines((await corvo("search --output-json")).out)).toEqual(ids);
  expect(lines((await corvo("list -o name")).out)).toEqual(ids);
  expect(lines((await corvo("list -o ndjson")).out).map((line) => JSON.parse(line).id)).toEqual(ids);
  expect(lines((await corvo("list -o csv --fields id")).out)).toEqual(["id", ...ids]);
  const table = lines((await corvo("list")).out);
  expect(table).toHaveLength(total + 1);
  expect(new Set(table.map((line) => line.search(/QUEUE|q {2}/)))).toEqual(new Set([32]));
});

test("a terminal gets a page; what is left out is reported", async () => {
  expect(await corvo("list", { tty: true, columns: 200 })).toMatchObject({
    err: `note: only 50 of ${total} are shown; --limit shows more\n`,
  });
  const some = await corvo("search --limit 1500");
  expect(idsOf(JSON.parse(some.out))).toEqual(ids.slice(0, 1500));
  expect(some.err).toBe(`note: only 1500 of ${total} are shown; --limit shows more\n`);
  expect(await corvo("search --limit 0")).toMatchObject({ code: 2 });
  server.on("POST /api/v1/jobs/search", 200, { jobs: [], cursor: "same" });
  expect(await corvo("search")).toMatchObject({ code: 1, err: expect.stringContaining("the same page") });
});

test("a search of payloads follows partial results, even empty ones", async () => {
  server.onCall("POST /api/v1/jobs/search", ({ body }, response) => {
    const { cursor = "0", allow_partial } = JSON.parse(body) as { cursor?: string; allow_partial?: boolean };
    const at = Number(cursor);
    const jobs = at % 2 === 1 ? [{ id: ids[at], queue: "q", state: "dead", attempt: 1, max_retries: 3 }] : [];
    const more = at < 4 ? { partial: allow_partial, cursor: String(at + 1) } : {};
    response.end(JSON.stringify({ jobs, total: jobs.length, total_at_least: true, has_more: at < 4, ...more }));
  });
  for (const tty of [false, true]) {
    const { out, err } = await corvo("search --payload-contains x -o json", { tty });
    expect([idsOf(JSON.parse(out)), JSON.parse(out).total, err]).toEqual([[ids[1], ids[3]], 2, ""]);
  }
});

test("search | bulk acts on all of them, whatever the form", async () => {
  for (const form of ["", "-o json", "-o ndjson", "-o name", "--output-json"]) {
    const { out } = await corvo(`search ${form}`);
    expect([form, (await corvo("bulk delete", { stdin: out })).out]).toEqual([form, `Affected: ${total} jobs (0ms)\n`]);
  }
  expect(JSON.parse(server.seen.at(-1)?.body ?? "").job_ids).toEqual(ids);
});

test("bulk refuses half a list, and does nothing for an empty one", async () => {
  const { out } = await corvo("search");
  expect(await corvo("bulk delete", { stdin: out.slice(0, -100) })).toMatchObject({
    code: 2,
    err: expect.stringContaining("is incomplete"),
  });
  expect(await corvo("bulk delete", { stdin: '{"jobs":[],"total":0}' })).toMatchObject({
    code: 0,
    err: expect.stringContaining("nothing to do"),
  });
  expect(await corvo("bulk delete", { stdin: '{"error":"invalid API key","code":"UNAUTHORIZED"}' })).toMatchObject({
    code: 2,
    err: expect.stringContaining("invalid API key"),
  });
  expect(server.seen.some(({ path }) => path.endsWith("/bulk"))).toBe(false);
});

test("ids are found wherever a list has them, in parts of any size", () => {
  const cases: [string, string[]][] = [
    ['{"jobs":[{"id":"a","payload":{"id":"x"}},{"queue":"id","id":"b"}],"total":2}', ["a", "b"]],
    ['[{"id":"a","errors":[{"id":"x"}]},{"id":"b"}]', ["a", "b"]],
    ['{"id":"a","errors":[{"id":"x"}]}\n{"id":"b"}', ["a", "b"]],
    ['{"items":[{"job_id":"a","outcome":"done"}]}', ["a"]],
    ['{"jobs":[{"tags":{"k\\"":"\\\\"},"id":"a"}]}', ["a"]],
    ['{"error":"id"}', []],
  ];
  for (const [text, wanted] of cases) {
    for (const size of [1, 7, text.length]) {
      const found = new IdsInJson();
      for (let at = 0; at < text.length; at += size) found.add(Buffer.from(text.slice(at, at + size)));
      expect([text, found.ids, found.isWhole]).toEqual([text, wanted, true]);
    }
  }
});
