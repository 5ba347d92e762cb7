import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { type CodeqServer, serveCodeq, withSearch } from "../../../server/test/codeq-server.js";
import { runCodeq } from "../src/codeq/program.js";
import { runCli } from "./support/run-cli.js";

let server: CodeqServer;
let env: Record<string, string>;

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), "corvo-codeq-cli-"));
  cleanUps.push(() => rmSync(folder, { recursive: true }));
  const tokens = { PRODUCER_AUTH_PROVIDER: "static", PRODUCER_AUTH_CONFIG: '"producer-token"' };
  server = await serveCodeq({ ...tokens, ALLOW_PRODUCER_AS_WORKER: "true", ENV: "dev" }, withSearch);
  env = { CODEQ_BASE_URL: server.url, CODEQ_CONFIG_DIR: folder };
});

async function codeq(line: string, stop = new AbortController(), until = ""): Promise<{ code: number; said: string }> {
  const lines: string[] = [];
  const say = (text: string): void => {
    lines.push(text);
    if (until !== "" && text.includes(until)) stop.abort();
  };
  const code = await runCodeq(line.split(" "), { env, say, complain: say, stop: stop.signal });
  return { code, said: lines.join("\n") };
}

const idIn = (said: string): string => /[0-9a-f-]{36}/.exec(said)?.[0] ?? "";

test("tasks are added, processed and read with codeQ's own commands", async () => {
  const created = await codeq('task create --event Cli --payload {"a":1} --priority 10 --max-attempts 9');
  expect(created).toEqual({ code: 0, said: expect.stringMatching(/^\[OK\] Task created: [0-9a-f-]{36}$/) });
  const id = idIn(created.said);
  expect((await codeq("queue inspect cli")).said).toBe("cli: ready=1 delayed=0 inProgress=0 dlq=0");
  const work = async (ack: string): Promise<string> => {
    const line = `worker start --events cli --lease-seconds 600 --nack-delay 600 --ack ${ack}`;
    const { code, said } = await codeq(line, undefined, "Task claimed");
    expect(code).toBe(0);
    return idIn(said);
  };
  expect([await work("abandon"), await work("none")]).toEqual([id, id]);
  for (let i = 0; i < 2; i++) await codeq("task create --event Cli");
  await work("nack");
  const { result } = JSON.parse((await codeq(`task result ${await work("complete")}`)).said);
  expect(result).toMatchObject({ status: "COMPLETED", result: { handledBy: "codeq-cli" } });
  expect((await codeq("queue inspect cli")).said).toBe("cli: ready=0 delayed=1 inProgress=1 dlq=0");
  expect(JSON.parse((await codeq(`task get ${id}`)).said)).toMatchObject({ id, command: "Cli", payload: '{"a":1}' });
  const none = await codeq(`task result ${id}`);
  expect(none).toEqual({ code: 1, said: 'Error: request failed: 404 {"error":"result not found"}\n' });
});

test("a worker that is stopped gives up its waiting claims", async () => {
  await codeq("task create --event idle --delay-seconds 600");
  const stop = new AbortController();
  const worker = codeq("worker start --events idle --concurrency 2 --wait-seconds 30", stop);
  await server.whenFetchesWait(2);
  stop.abort();
  await server.whenFetchesWait(0);
  expect(await worker).toEqual({ code: 0, said: "" });
});

test("`corvo job ack` ends a task with artifacts", async () => {
  const client = server.as("producer-token");
  await client.add("files");
  const id = await client.take("files");
  const ack = async (artifact: string) =>
    (await runCli(["job", "ack", id, "--artifact", artifact, "--server", server.url])).code;
  expect([await ack("s3://b/a?v=1"), await ack("a=s3://b/a?v=1")]).toEqual([2, 0]);
  expect((await client.get(`tasks/${id}/result`)).json.result.artifacts).toEqual([{ name: "a", url: "s3://b/a?v=1" }]);
});

test("a profile remembers tokens, and what Corvo does not need says so", async () => {
  expect((await codeq("--producer-token p auth set")).said).toBe("[OK] Profile saved: default");
  expect((await codeq("auth show")).said).toContain("producerToken=set workerToken=not set");
  expect((await codeq("auth clear")).code).toBe(0);
  expect((await codeq("auth show")).said).toContain("producerToken=not set");
  expect(await codeq("migrate-shards --from-shard a")).toMatchObject({
    code: 1,
    said: expect.stringMatching(/not needed/),
  });
  expect((await codeq("task create")).code).toBe(1);
});

test("a login exchanges its token, at the usual addresses or at others", async () => {
  const tokens = { idToken: "first", accessToken: "second", in: { a: "third" } };
  const fetched = vi.spyOn(globalThis, "fetch").mockImplementation(async () => Response.json(tokens));
  onTestFinished(() => fetched.mockRestore());
  await codeq("auth login --iam-base-url http://id --iam-api-key k --email e --password p --scope s");
  expect((await codeq("auth show")).said).toContain("producerToken=set");
  const login = "--login-url http://a --method PUT --payload x=1 --header X-A:b --token-path in.a";
  expect((await codeq(`auth login ${login} --exchange-url http://b --save=false`)).said).toBe("second");
  expect(fetched.mock.calls).toMatchObject([
    ["http://id/signInWithPassword?key=k", { method: "POST", body: '{"email":"e","password":"p"}' }],
    ["http://id/token/exchange?key=k", { body: '{"idToken":"first","audience":"codeq-producer","scopes":["s"]}' }],
    ["http://a", { method: "PUT", body: "x=1", headers: { "x-a": "b" } }],
    ["http://b", { body: '{"idToken":"third","audience":"codeq-producer"}' }],
  ]);
});
