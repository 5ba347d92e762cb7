import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { jobA } from "./support/usual-responses.js";

const { server, corvo } = fakeCli();

test("tail: a connection that breaks before the first event is made again", async () => {
  let connections = 0;
  server.onCall("GET /api/v1/events?from=now", (_seen, response) => {
    response.writeHead(200, { "Content-Type": "text/event-stream" });
    response.write(": hello\n\n", () => {
      if (connections++ === 0) response.destroy();
      else response.write(`id: 9\nevent: started\ndata: ${JSON.stringify({ at_ns: 0, seq: 9, type: "started" })}\n\n`);
    });
  });
  const { code, out, err } = await corvo("event tail --limit 1");
  expect(code).toBe(0);
  expect(out).toContain("started");
  expect(err).toBe("the connection was closed; reconnecting\nreconnected; continuing with new events\n");
});

test("what cannot be meant is refused before anything is asked or sent", async () => {
  const refused: readonly [line: string, said: string][] = [
    ["enqueue q '{}' --delay 10", "add a unit"],
    ["enqueue q '{}' --expire-after 0s", "--expire-after must be more than 0"],
    ["enqueue q '{}' --expire-after 0", "--expire-after"],
    ["enqueue q '{}' --time-limit 0s", "--time-limit must be more than 0"],
    ["job fail job_18a3f7c2e41b9a000000000c41 x --final --retry-after 1s", "cannot be used together"],
    ["job release job_18a3f7c2e41b9a000000000c41 --cancel --delay 1s", "cannot be used together"],
    ["enqueue q '{}' --retry-backoff exponentiel", "did you mean exponential?"],
    ["enqueue q '{}' --agent-max-iterations -1", "must not be negative"],
    ["bulk move --queue q --yes", "move needs --to"],
    ["bulk retry --queue q --yes --to other", "--to can only be used with the move action"],
    ["bulk change_priority --queue q --yes", "change_priority needs --priority"],
    ["bulk delete --queue '' --state pending --yes", "--queue is empty"],
    ["bulk delete --queue q --state '' --yes", "--state is empty"],
    ["bulk delete --queue q --created-before '' --yes", "--created-before is empty"],
    ["bulk delete --queue q --with-priority '' --yes", "--with-priority is empty"],
    [`bulk delete --where 'queue:"" state:dead' --yes`, "queue is empty"],
    ["list --queue ''", "--queue is empty"],
    ["budget set queue --daily 2", "needs a target"],
    ["context set x --servers ftp://x", "--servers"],
    ["destroy q", "--confirm"],
    ["run -q 'mail.*' -- true", "wildcards are not supported"],
    ["job fetch 'mail.*'", "wildcards are not supported"],
    ["pause 'mail.*'", "wildcards are not supported"],
    ["queue set-concurrency 'mail.*' 2", "wildcards are not supported"],
  ];
  for (const [line, said] of refused)
    expect([line, await corvo(line)]).toMatchObject([line, { code: 2, err: expect.stringContaining(said) }]);
  expect(server.seen).toEqual([]);
});

test("words that the server passes over are told", async () => {
  server.onCall("POST /api/v1/jobs/search", (_, response) => {
    response.writeHead(200, { "Corvo-Warning": 'unknown value "age" in "sort"' }).end('{"jobs":[],"total":0}');
  });
  expect((await corvo("search --sort age -o json")).err).toBe('warning: unknown value "age" in "sort"\n');
  server.reset();
  expect((await corvo("list --fields id,stat")).err).toBe("note: none of the results has the field stat\n");
});

test("everything together needs no target", async () => {
  expect(await corvo("budget set global --daily 25")).toMatchObject({ code: 0, out: "Budget set for global:*\n" });
  expect(JSON.parse(server.seen.at(-1)!.body)).toMatchObject({ scope: "global", target: "*" });
  expect(await corvo("budget delete global")).toMatchObject({ code: 0, out: "Budget deleted for global:*\n" });
});

test("an old budget whose tag is not key:value can be deleted", async () => {
  server.on("DELETE /api/v1/budgets/tag/acme", 200, { status: "deleted" });
  expect(await corvo("budget delete tag acme")).toMatchObject({ code: 0, out: "Budget deleted for tag:acme\n" });
});

test.each([
  ["mail", "queues/mail/resume"],
  ["--pattern mail.*", "queues/-/patterns/mail.*/resume"],
])("queue resume %s sends the pause that it is meant for", async (target, path) => {
  server.on(`POST /api/v1/${path}`, 200, {});
  expect((await corvo(`queue resume ${target} --pause-id 7`)).code).toBe(0);
  expect(JSON.parse(server.seen.at(-1)!.body)).toMatchObject({ pause_id: "7" });
});

test("setting a budget says which earlier spending it does not count", async () => {
  expect((await corvo("budget set tag a:b --daily 5")).err).toContain("does not count what was spent earlier today");
  expect((await corvo("budget set tag a:b --per-job 1")).err).toContain("does not cover finished jobs");
});

test("a commit or a release in the wrong state ends as other verbs do", async () => {
  for (const [verb, path] of [
    ["commit", `/api/v1/jobs/${jobA}/commit`],
    ["release", `/api/v1/release/${jobA}`],
  ]) {
    server.on(`POST ${path}`, 400, {
      error: `job ${jobA} is not active`,
      code: `${verb.toUpperCase()}_ERROR`,
      reason: "WRONG_STATE",
    });
    expect([verb, await corvo(`job ${verb} ${jobA}`)]).toMatchObject([verb, { code: 5 }]);
  }
});

test("a dry run names no job that is not there, and needs no --confirm", async () => {
  server.on("POST /api/v1/enqueue", 200, {});
  expect(await corvo("enqueue q '{}' --dry-run")).toMatchObject({
    code: 0,
    out: "would succeed; nothing was changed (dry run)\n",
  });
  server.on("DELETE /api/v1/queues/q?validate_only=true", 200, {});
  expect(await corvo("destroy q --dry-run")).toMatchObject({
    code: 0,
    out: "q: would succeed; nothing was changed (dry run)\n",
  });
});

test("a first key that is no admin's is refused by the server, which says what to do", async () => {
  const error =
    'The first enabled key turns on authentication, so role must be "admin". Create an unrestricted admin key first';
  server.on("POST /api/v1/auth/keys", 400, { error, code: "AUTH_ERROR" });
  expect(await corvo("key create ci --role worker")).toMatchObject({ code: 1, err: expect.stringContaining(error) });
});

test.each(["search", "list"])("%s rejects an empty flag, which would match every job", async (command) => {
  expect(await corvo(`${command} --queue ''`)).toMatchObject({
    code: 2,
    out: "",
    err: expect.stringContaining("--queue is empty"),
  });
});
