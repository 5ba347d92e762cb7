// The commands that exchange data with other programs: JSON Lines, spreadsheets and Standard Webhooks libraries.

import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";

const { server, corvo, calls } = fakeCli();

test.each([
  ['{"id":1}\r\n\r\n{"id":12345678901234567890}\r\n', ['{"id":1}', '{"id":12345678901234567890}']],
  ['{"id":1}\n', ['{"id":1}']],
  ["1\r2\r", ["1", "2"]],
  ["[1,2]\n[3]\n", ["[1,2]", "[3]"]],
  ['[\n  {"id":1},\n  2\n]\n', ['{"id":1}', "2"]],
])("batch enqueue reads %j", async (stdin, payloads) => {
  server.on("POST /api/v1/enqueue/batch", 201, { batch_id: "batch_1", job_ids: [] });
  expect(await corvo("batch enqueue q -", { stdin })).toMatchObject({ code: 0, err: "" });
  const jobs = payloads.map((payload) => `{"queue":"q","payload":${payload}}`);
  expect(calls().at(-1)).toContain(`"jobs":[${jobs.join(",")}]`);
});

test.each([
  ['{"id":1}\n\n{"id":}\n', "line 3, column 7"],
  ['[\n  {"id":1},\n  {"id":}\n]', "line 3, column 9"],
  ['{\n  "jobs": []\n}\n', "one on each line"],
  ["\n", "at least one payload"],
])("batch enqueue rejects %j", async (stdin, says) => {
  expect(await corvo("batch enqueue q -", { stdin })).toMatchObject({ code: 2, err: expect.stringContaining(says) });
  expect(calls()).toEqual([]);
});

test("a CSV cell is never a formula, and numbers and empty cells stay as they are", async () => {
  const hook = { id: "=1+1", url: "", events: ["*"], delivered: -1, pending: 0, dead: 0 };
  server.on("GET /api/v1/webhooks", 200, [{ ...hook, last_error: '=HYPERLINK("x")' }]);
  const [, row] = (await corvo("webhook list -o csv")).out.split("\n");
  expect(row).toBe(`'=1+1,(callbacks of jobs),*,*,*,no,no,-1,0,0,-,-,"'=HYPERLINK(""x"")",-`);
});

const hexadecimal = "5f4dcc3b5aa765d61d8327deb882cf995f4dcc3b5aa765d6";

test.each(["webhook set https://example.com --secret", "webhook set-callback-secret"])(
  "%s requires the form of Standard Webhooks",
  async (command) => {
    const { code, err } = await corvo(`${command} ${hexadecimal}`);
    expect([code, err, calls()]).toEqual([2, expect.stringContaining("whsec_"), []]);
    expect(err).not.toContain(hexadecimal);
  },
);

test("callback-secret also shows the standard spelling if it differs", async () => {
  const response = { secret: "abc", standard_secret: "whsec_YWJj" };
  server.on("POST /api/v1/webhooks/callback-secret/reveal", 200, response);
  expect(await corvo("webhook callback-secret")).toMatchObject({
    out: "abc\n",
    err: expect.stringContaining("whsec_YWJj"),
  });
});
