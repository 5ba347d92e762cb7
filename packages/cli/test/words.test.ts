import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";

const { server, corvo } = fakeCli();
const calls = () => server.seen.map((call) => `${call.method} ${call.path}`);

test("a slip in a word of a filter is refused: the server would pass over it, and more jobs would be touched", async () => {
  const slips: [string, string][] = [
    ["list --state ded", 'error: --state "ded" is not valid\nhint:  did you mean dead?'],
    ["search --priority hihg", 'error: --priority "hihg" is not valid\nhint:  did you mean high?'],
    [
      `bulk hold --filter '{"queu": "x"}' --yes`,
      'error: --filter has an unknown field "queu"\nhint:  did you mean "queue"?\n',
    ],
    [
      `bulk hold --filter '{"state": ["pendin"]}' --yes`,
      'error: state "pendin" is not valid\nhint:  did you mean pending?',
    ],
    [`bulk holdd --filter '{"queue": "x"}' --yes`, 'error: action "holdd" is not valid\nhint:  did you mean hold?'],
  ];
  for (const [line, said] of slips)
    expect([line, await corvo(line)]).toEqual([
      line,
      expect.objectContaining({ code: 2, err: expect.stringContaining(said) }),
    ]);
  expect(server.seen).toEqual([]);
  await corvo("list --state Dead,held");
  expect(JSON.parse(server.seen[0].body)).toMatchObject({ state: ["dead", "held"] });
});

test("an event type that is not known here is only remarked on: a newer server may have it", async () => {
  const { code, err } = await corvo("event list --type faild");
  expect({ code, err }).toEqual({
    code: 0,
    err: 'note: event type "faild" is unknown; did you mean failed?\n',
  });
});

test("areas with error codes of their own: what is wrong is a matter of usage, what is missing is not found, and says where to look", async () => {
  server.on("POST /api/v1/budgets", 400, {
    error: 'invalid budget scope: "queu"',
    code: "BUDGET_ERROR",
    reason: "INVALID_BUDGET",
    field: "scope",
  });
  expect(await corvo("budget set queu x --daily 1")).toMatchObject({ code: 2 });
  server.on("POST /api/v1/schedules/nope/run", 400, {
    error: 'schedule "nope" not found',
    code: "SCHEDULE_ERROR",
    reason: "NOT_FOUND",
  });
  expect(await corvo("schedule run nope")).toMatchObject({
    code: 3,
    err: 'error: schedule "nope" not found\nhint:  list them with: corvo schedule list\n',
  });
  server.on("POST /api/v1/enqueue", 403, {
    error: `queue "other" is outside the key's queue scope`,
    code: "FORBIDDEN",
  });
  expect(await corvo("enqueue other")).toMatchObject({
    code: 4,
    err: expect.stringContaining("to see this key's role and queues"),
  });
});

test("a key is meant by name, hash or text; one that does not exist is not revoked without a word", async () => {
  await corvo("key revoke mail-worker -y");
  expect(calls()).toEqual(["GET /api/v1/auth/keys", "DELETE /api/v1/auth/keys"]);
  expect(server.seen[1].body).toBe(`{"key_hash":"${"0".repeat(64)}","by_name":"mail-worker"}`);
  expect(await corvo("key revoke nobody -y")).toMatchObject({
    code: 3,
    out: "",
    err: expect.stringContaining('there is no key with the name, hash or secret "nobody"'),
  });
  for (const line of ["key roles nobody", "key assign nobody operator", "key unassign nobody operator"]) {
    server.seen.length = 0;
    expect(await corvo(line)).toMatchObject({
      code: 3,
      out: "",
      err: expect.stringContaining("there is no key with the name"),
    });
    expect(calls().filter((call) => !call.startsWith("GET"))).toEqual([]);
  }
  const one = {
    key_hash: "a",
    name: "twin",
    namespace: "default",
    role: "worker",
    enabled: true,
    created_at: "2026-01-01T00:00:00Z",
  };
  server.on("GET /api/v1/auth/keys", 200, [one, { ...one, key_hash: "b" }]);
  server.seen.length = 0;
  expect(await corvo("key revoke twin")).toMatchObject({
    code: 3,
    err: expect.stringContaining("2 keys have the name"),
  });
  expect(calls()).toEqual(["GET /api/v1/auth/keys"]);
});

test("the server is told when a key was given by its name, which may be the text of another one", async () => {
  for (const key of ["mail-worker", "0".repeat(64)]) await corvo(`key revoke ${key} -y`);
  const revocations = server.seen.filter(({ method }) => method === "DELETE");
  expect(revocations.map(({ body }) => JSON.parse(body).by_name)).toEqual(["mail-worker", undefined]);
});

test("the text of a generated key is never taken for the name of another one", async () => {
  const leaked = `corvo_${"x".repeat(43)}`;
  server.on("GET /api/v1/auth/keys", 200, [{ key_hash: "a", name: leaked }]);
  await corvo(`key revoke ${leaked} -y`);
  expect(server.seen.findLast(({ method }) => method === "DELETE")?.body).toContain(leaked);
});

test("a key of the caller itself, given by its text, is revoked although the caller may not look afterwards", async () => {
  let looks = 0;
  server.onCall("GET /api/v1/auth/keys", (_, response) =>
    response
      .writeHead(looks++ === 0 ? 200 : 401)
      .end(looks === 1 ? "[]" : '{"error":"invalid API key","code":"UNAUTHORIZED"}'),
  );
  expect(await corvo("key revoke corvo_own -y")).toMatchObject({ code: 0, out: "Key revoked\n" });
});

test("a role must exist, where the caller may look", async () => {
  expect(await corvo("key create x --role opertor")).toMatchObject({
    code: 2,
    err: expect.stringContaining("did you mean operator?"),
  });
  expect(await corvo("key create x --role pauser")).toMatchObject({ code: 0 });
  server.on("GET /api/v1/auth/roles", 403, { error: "insufficient role permissions", code: "FORBIDDEN" });
  expect(await corvo("key create x --role opertor")).toMatchObject({ code: 0 });
});

test("help about a topic; a word that is neither command nor topic is an error", async () => {
  expect((await corvo("help exit-codes")).out).toMatch(/^Exit codes:\n {2}0 {4}The command succeeded\.\n/);
  expect(await corvo("help exitcodes")).toMatchObject({
    code: 2,
    out: "",
    err: expect.stringContaining("did you mean corvo help exit-codes?"),
  });
  expect((await corvo("help queues")).out).toMatch(/^Examples:\n {2}corvo queue list\n/m);
  expect((await corvo("--help")).out).toMatch(/topics: exit-codes, environment, filters, output/s);
});

test("held -o wide says why", async () => {
  server.on("POST /api/v1/jobs/search", 200, {
    jobs: [
      {
        id: "job_1",
        queue: "q",
        state: "held",
        hold_reason: "send \u202e42 emails?",
        holds: [{ id: "hold_1", kind: "question" }],
      },
    ],
    total: 1,
  });
  expect((await corvo("held -o wide")).out).toBe(
    "ID     QUEUE  STATE  HOLD    KIND      REASON\njob_1  q      held   hold_1  question  send \\u202e42 emails?\n",
  );
});
