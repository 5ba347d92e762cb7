import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { cleanUps } from "../../../../server/test/clean-up.js";
import { serveCodeq } from "../../../../server/test/codeq-server.js";
import { runCodeq } from "./program.js";

let env: Record<string, string>;

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), "corvo-codeq-cli-"));
  cleanUps.push(() => rmSync(folder, { recursive: true }));
  const tokens = { PRODUCER_AUTH_PROVIDER: "static", PRODUCER_AUTH_CONFIG: '"producer-token"' };
  const { url } = await serveCodeq({ ...tokens, ALLOW_PRODUCER_AS_WORKER: "true", ENV: "dev" });
  env = { CODEQ_BASE_URL: url, CODEQ_CONFIG_DIR: folder };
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
  for (const ack of ["abandon", "none", "nack", "complete"]) {
    if (ack === "nack" || ack === "complete") await codeq("task create --event Cli");
    const worked = await codeq(`worker start --events cli --wait-seconds 1 --ack ${ack}`, undefined, "Task claimed");
    expect(worked.code).toBe(0);
  }
  expect(JSON.parse((await codeq(`task get ${id}`)).said)).toMatchObject({ id, command: "Cli", payload: '{"a":1}' });
  const none = await codeq(`task result ${id}`);
  expect(none).toEqual({ code: 1, said: 'Error: request failed: 404 {"error":"result not found"}\n' });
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
