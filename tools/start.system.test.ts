import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { afterEach, expect, test } from "vitest";
import { smallFilesEnv } from "../server/test/small-files.js";
import { scaled } from "./scale.js";

const root = fileURLToPath(new URL("..", import.meta.url));
const data = mkdtempSync(join(tmpdir(), "corvo-start-"));
let npm: ChildProcess;
afterEach(() => {
  rmSync(data, { recursive: true, force: true });
});

/**
 * `npm start` in its own process group, like in a terminal. `output` resolves when the last process that can write has
 * ended.
 */
function start(...flags: string[]): { ready: Promise<void>; output: Promise<string>; code: Promise<number | null> } {
  npm = spawn("npm", ["start", "--", "--data-dir", data, "--bind", "127.0.0.1:0", ...flags], {
    cwd: root,
    env: { ...process.env, ...smallFilesEnv },
    detached: true,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let text = "";
  const ready = new Promise<void>((resolve) => {
    npm.stderr?.on("data", (bytes) => {
      text += bytes;
      if (text.includes("corvo server ready")) resolve();
    });
  });
  const output = once(npm.stderr as NodeJS.ReadableStream, "end").then(() => text);
  return { ready, output, code: once(npm, "exit").then(([code]) => code) };
}

test.each([
  ["SIGTERM to npm", (): boolean => npm.kill("SIGTERM"), 0],
  ["Ctrl-C, which reaches the whole group", (): boolean => process.kill(-(npm.pid as number), "SIGINT"), 0],
  ...scaled([], [["SIGHUP to npm", (): boolean => npm.kill("SIGHUP"), null] as const]),
  ["SIGKILL to npm", () => npm.kill("SIGKILL"), null],
] as const)("%s stops the server of npm start in order", async (_name, send, expected) => {
  const { ready, output, code } = start();
  await ready;
  send();
  expect(await code).toBe(expected);
  expect(await output).toMatch(/signal=SIG(TERM|INT)\n.*"corvo server stopped"\n/s);
});

test("npm start ends with the server's exit code", async () => {
  const { output, code } = start("--log-level", "loud");
  expect([await code, await output]).toEqual([2, expect.stringContaining("error: --log-level")]);
});

test("npm's shell is replaced by each script, or it would keep signals to itself", () => {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  expect(Object.values<string>(scripts).filter((line) => !line.startsWith("exec "))).toEqual([]);
});

test("the scripts and bin/corvo run on the pinned Node, whichever Node is on the PATH", () => {
  const { devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  expect(process.versions.node).toBe(devDependencies.node);
  expect(readFileSync(join(root, "deploy/Dockerfile"), "utf8")).toContain(`FROM node:${devDependencies.node}-`);
  mkdirSync(data, { recursive: true });
  writeFileSync(join(data, "node"), "#!/bin/sh\nexit 0\n", { mode: 0o755 });
  const env = { ...process.env, PATH: `${data}:${process.env.PATH}` };
  const output = (program: string, ...args: string[]) =>
    execFileSync(join(root, program), args, { env, encoding: "utf8" });
  expect(output("tools/node", "--version")).toBe(`v${devDependencies.node}\n`);
  expect(output("bin/corvo", "version")).toMatch(/^corvo \d/);
  expect(output("bin/codeq", "--help")).toContain("codeq");
});

test("SIGTERM during the installation stops the installer", async () => {
  mkdirSync(data, { recursive: true });
  const installer = 'process.on("SIGTERM", () => (console.log("stopped"), process.exit())); console.log("started")';
  const script = `#!/bin/sh\nexec "${process.execPath}" -e '${installer}; setTimeout(() => {}, 60000)'\n`;
  writeFileSync(join(data, "node"), script, { mode: 0o755 });
  const wrapper = spawn(join(root, "tools/node"), ["--version"], { env: { PATH: `${data}:${process.env.PATH}` } });
  const lines: string[] = [];
  for await (const line of createInterface({ input: wrapper.stdout })) {
    lines.push(line);
    wrapper.kill("SIGTERM");
  }
  expect(lines).toEqual(["started", "stopped"]);
});
