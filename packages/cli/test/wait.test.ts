// `corvo wait` against a real server. conformance/cli has the cases in which the outcome is known from the start.
import { beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime(withoutSearch);
});

const corvo = (line: string, more = {}) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url }, ...more });

async function whenAwaited(count: number): Promise<void> {
  while (!(await server.rest.get("metrics")).text.includes(`\ncorvo_awaited_jobs ${count}\n`));
}

test("a job is printed when it completes, with the exact numbers of its result", async () => {
  const id = await server.rest.add("exact");
  const waiting = corvo(`wait ${id} -o json`);
  await whenAwaited(1);
  await server.rest.take("exact");
  await corvo(`job ack ${id} --result 12345678901234567890`);
  expect(await waiting).toMatchObject({ code: 0, out: expect.stringContaining('"result":12345678901234567890') });
  expect((await corvo(`wait ${id} -o name`)).out).toBe(`${id}\n`);
});

test("the exit code is 9 for a job that is deleted meanwhile, and 7 if other jobs have reached the state", async () => {
  const [deleted, cancelled] = [await server.rest.add("q"), await server.rest.add("q")];
  const waiting = corvo(`wait ${deleted}`);
  await whenAwaited(1);
  await server.rest.call("DELETE", `jobs/${deleted}`);
  expect(await waiting).toMatchObject({ code: 9, err: expect.stringContaining("no longer exists") });
  await corvo(`cancel ${cancelled}`);
  expect(await corvo("wait - --for finished", { stdin: `${deleted}\n${cancelled}\n` })).toMatchObject({
    code: 7,
    out: `Job ${cancelled} cancelled\n`,
  });
  expect(await corvo(`wait ${cancelled} --for ded`)).toMatchObject({
    code: 2,
    err: expect.stringContaining("did you mean dead?"),
  });
});

test("a hold is reported once, and the wait goes on until the timeout or Ctrl-C", async () => {
  const id = await server.rest.add("q");
  await corvo(`hold ${id}`);
  const { code, err } = await corvo(`wait ${id} --timeout 100ms`);
  expect([code, err.match(/^\w+:/gm)]).toEqual([6, ["note:", "error:", "hint:"]]);
  expect(err).toContain(`corvo approve ${id}`);
  expect((await corvo(`wait ${id} --timeout 0 -q`)).code).toBe(6);
  expect((await corvo(`wait ${id}`, { interruptAfterMs: 50 })).code).toBe(130);
});

test("it waits for more jobs than one request takes", async () => {
  const jobs = Array.from({ length: 1001 }, () => ({ queue: "many" }));
  const ids: string[] = (await server.rest.post("enqueue/batch", { jobs })).json.job_ids;
  const { code, out } = await corvo("wait - --for pending -o name", { stdin: ids.join("\n") });
  expect([code, out.trim().split("\n").sort()]).toEqual([0, ids.sort()]);
});
