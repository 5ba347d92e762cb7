// A command does no more than the output or the question that the person saw, against a real server.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "../../../server/test/harness.js";
import { runCli, shellWords } from "./support/run-cli.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
});

const corvo = (line: string, around: Parameters<typeof runCli>[1] = {}) =>
  runCli(shellWords(line), { ...around, env: { CORVO_SERVER: server.url } });
const search = async (queue: string) => (await corvo(`search --queue ${queue}`)).out;
const stateOf = async (id: string) => (await server.rest.job(id)).state;

async function run(queue: string, end: "ack" | "fail"): Promise<string> {
  await server.advance(1000);
  const id = (await server.rest.take(queue)).job_id;
  await server.rest.post(`${end}/${id}`, end === "fail" ? { error: "down", final: true } : {});
  return id;
}

test.each(["bulk retry", "retry -"])("%s repeats a completed job only with --if-state", async (command) => {
  const queue = `done${command.length}`;
  await server.rest.add(queue);
  const stdin = await run(queue, "ack");
  expect((await corvo(command, { stdin })).code).not.toBe(0);
  expect(await stateOf(stdin)).toBe("completed");
  expect((await corvo(`${command} --if-state completed`, { stdin })).code).toBe(0);
  expect(await stateOf(stdin)).toBe("pending");
});

test.each(["bulk retry", "retry -", "bulk delete", "job move - elsewhere"])(
  "%s leaves a job alone that has run again since the search",
  async (command) => {
    const queue = command.replaceAll(" ", "");
    await server.rest.add(queue);
    const id = await run(queue, "fail");
    const stdin = await search(queue);
    await server.rest.post(`jobs/${id}/retry`);
    await run(queue, "fail");
    expect((await corvo(command, { stdin })).code).not.toBe(0);
    expect(await server.rest.job(id)).toMatchObject({ state: "dead", queue });
    expect((await corvo(command, { stdin: await search(queue) })).code).toBe(0);
  },
);

test.each(["job delete -", "cancel -"])("%s leaves a job alone that has started since the search", async (command) => {
  const queue = command.replaceAll(" ", "");
  const id = await server.rest.add(queue);
  const stdin = await search(queue);
  await server.rest.take(queue);
  expect((await corvo(command, { stdin })).err).toContain("it is active instead of pending");
  expect(await stateOf(id)).toBe("active");
});

test.each(["bulk approve", "approve -"])("%s decides only the hold that the search has shown", async (command) => {
  const queue = `held${command.length}`;
  const id = await server.rest.add(queue, { payload: { holds: [{ id: "mine" }], state: "dead" } });
  await server.rest.post(`jobs/${id}/hold`);
  const stdin = await search(queue);
  for (const verb of ["approve", "hold"]) await server.rest.post(`jobs/${id}/${verb}`);
  await corvo(command, { stdin });
  expect(await stateOf(id)).toBe("held");
  await corvo(command, { stdin: await search(queue) });
  expect(await stateOf(id)).toBe("pending");
});

test.each([
  ["backlog", "backlog"],
  ["flood.a", "--pattern flood.*"],
])("clearing %s keeps a job that arrives during the question, and prints the count", async (queue, which) => {
  await server.rest.add(queue);
  const whileAsked = () => server.rest.add(queue);
  const { asked, err, out } = await corvo(`queue clear ${which}`, { tty: true, typed: "y", whileAsked });
  expect(asked[0]).toContain("Delete 1 waiting job of");
  expect(err).toContain("Deleted 1 job");
  expect(out).toContain("Kept 1 job");
  expect((await server.rest.get(`queues/${queue}`)).json.pending).toBe(1);
});
