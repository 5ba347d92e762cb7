import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { serveInRealTime } from "../../server/test/harness.js";
import { proving } from "../../tools/scale.js";
import { installCorvo } from "../corvo-command.js";
import { compareOrWrite } from "../status/compare.js";
import { documented } from "../test/cluster/nodes.js";
import { blocksOf, scriptOf } from "./blocks.js";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** Below dist, so that git ignores it, and inside the repository, so that `@corvo/sdk` is found. */
mkdirSync(`${root}conformance/dist`, { recursive: true });
const folder = mkdtempSync(`${root}conformance/dist/docs-`);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const documents = ["README.md", ...readdirSync(`${root}docs`).map((name) => `docs/${name}`)].filter((name) =>
  name.endsWith(".md"),
);
const runnable = documents
  .map((name) => ({ name, blocks: blocksOf(readFileSync(root + name, "utf8")) }))
  .filter(({ blocks }) => blocks.length > 0);

const path = [folder, `${root}node_modules/.bin`, `${root}node_modules/.cache/corvo-clients`, process.env.PATH].join(
  ":",
);

beforeAll(async () => {
  await installCorvo(join(folder, "corvo"));
  if (!proving) return;
  const args = [`${root}conformance/clients/run.mjs`, "--prepare", "--only", "grpcurl,ghz"];
  await promisify(execFile)(process.execPath, args, { env: { ...process.env, CI: "true" } });
});

test("docs/README.md names every document, and README.md leads there", () => {
  const lines = documents
    .filter((name) => name.startsWith("docs/") && name !== "docs/README.md")
    .sort()
    .map((name) => {
      const text = readFileSync(root + name, "utf8");
      const title = /^# (.*)$/m.exec(text)?.[1] ?? name;
      const headings = [...text.matchAll(/^## (.*)$/gm)].map(([, heading]) => heading);
      return `| [${title}](${name.slice("docs/".length)}) | ${headings.join(" · ")} |`;
    });
  const head =
    "# Documentation\n\nTo try the examples in a checkout, first run `alias corvo='npx corvo'`.\n\n`npm test` runs all shell and TypeScript examples. It makes the calls of `grpcurl` and `ghz` with `buf curl`, and only `npm run prove` uses those two tools.\n`conformance/docs/docs.test.ts` generates this list (`UPDATE_STATUS=1`).\n\n| document | content |\n|---|---|\n";
  compareOrWrite("docs/README.md", `${head}${lines.join("\n")}\n`);
  expect(readFileSync(`${root}README.md`, "utf8")).toContain("(docs/README.md)");
});

test.each(["README.md", "docs/cluster.md"])("%s starts a cluster with the commands that a test runs", (name) => {
  expect(readFileSync(root + name, "utf8")).toContain(documented.join("\n"));
});

test.each(runnable)("the blocks of $name run in order against a fresh server", async ({ name, blocks }) => {
  const server = await serveInRealTime();
  onTestFinished(server.stop);
  const here = join(folder, name.replaceAll("/", "-"));
  mkdirSync(join(here, "bin"), { recursive: true });
  symlinkSync(join(folder, "corvo"), join(here, "bin/corvo"));
  const { code, block, output } = await runScript(scriptOf(blocks, here, server.url), here, server.url);
  expect(code, `The block at ${name}:${block} failed.\n${output}`).toBe(0);
});

test("the TypeScript of all documents keeps to the types", async () => {
  const here = join(folder, "types");
  mkdirSync(here);
  const files: string[] = [];
  for (const { name, blocks } of runnable) {
    for (const block of blocks.filter(({ language }) => language === "ts")) {
      const file = `${name.replaceAll(/[/.]/g, "-")}-line-${block.line}.ts`;
      writeFileSync(join(here, file), `${block.code}\nexport {};\n`);
      files.push(file);
    }
  }
  const options = {
    noEmit: true,
    composite: false,
    incremental: false,
    rootDir: root,
    noUnusedLocals: false,
    noUnusedParameters: false,
    skipLibCheck: true,
  };
  writeFileSync(
    join(here, "tsconfig.json"),
    JSON.stringify({ extends: `${root}tsconfig.base.json`, compilerOptions: options, files }),
  );
  const { stdout } = await promisify(execFile)(process.execPath, [
    `${root}node_modules/typescript/bin/tsc`,
    "-p",
    here,
  ]).catch((error) => error as { stdout: string });
  expect(stdout).toBe("");
});

interface Ended {
  code: number | null;
  /** Line number of the block that was running. */
  block: string;
  output: string;
}

function runScript(script: string, cwd: string, url: string): Promise<Ended> {
  const { NODE_COMPILE_CACHE } = process.env;
  const env = { NODE_COMPILE_CACHE, PATH: path, HOME: cwd, CORVO_SERVER: url, CORVO_URL: url, LC_ALL: "C.UTF-8" };
  return new Promise((resolve) => {
    const child = spawn("bash", ["-c", script], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe", "pipe"],
      detached: true,
    });
    const ended: Ended = { code: null, block: "", output: "" };
    const add = (chunk: Buffer): void => {
      ended.output = (ended.output + chunk.toString()).slice(-4000);
    };
    child.stdout?.on("data", add);
    child.stderr?.on("data", add);
    child.stdio[3]?.on("data", (chunk: Buffer) => {
      ended.block = chunk.toString().trim().split("\n").at(-1) ?? "";
      ended.output += `— block of line ${ended.block} —\n`;
    });
    // If a block hangs until the test's timeout, this ends all processes of the script.
    onTestFinished(() => {
      if (child.pid && child.exitCode === null) process.kill(-child.pid, "SIGKILL");
    });
    child.on("close", (code) => resolve({ ...ended, code }));
  });
}
