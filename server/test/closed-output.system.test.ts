import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { cleanUps } from "./clean-up.js";
import { corvoArgs, ServerProcess } from "./process.js";
import { Rest } from "./rest.js";
import { smallFilesEnv } from "./small-files.js";

test("a server that prints spans stops in order although their reader has left", async () => {
  const dir = mkdtempSync(join(tmpdir(), "corvo-output-"));
  cleanUps.push(() => rmSync(dir, { recursive: true, force: true }));
  const args = [...corvoArgs, "server", "--bind", "127.0.0.1:0", "--data-dir", dir, "--otel-enabled"];
  const child = spawn(process.execPath, args, { env: { ...process.env, ...smallFilesEnv } });
  const server = new ServerProcess(child, dir);
  child.stdout.destroy();
  const [, port] = await server.line(/corvo server ready.* bind=\S+:(\d+)/);
  const rest = new Rest(Number(port));
  await rest.add("mail");
  rest.close();
  child.kill("SIGTERM");
  await once(child, "close");
  expect(server.lines.at(-1)).toContain("corvo server stopped");
});
