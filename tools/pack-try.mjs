// Does with the packages what their READMEs say, word for word, in empty folders.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { root, run, step } from "./lib.mjs";

const sdks = { typescript: "TypeScript", python: "Python", go: "Go" };

/** `packages`: the folder with all of them. */
export async function tryPackages(packages) {
  const top = mkdtempSync(join(tmpdir(), "corvo-try-"));
  const folder = (name) => {
    mkdirSync(join(top, name));
    return join(top, name);
  };
  let server;
  try {
    await step("install and start the server", async () => {
      const cwd = folder("server");
      await installServer(cwd, packages);
      server = await startServer(cwd);
    });
    await step("a test with @corvo/testing", () => tryTesting(folder("testing"), packages));
    for (const [sdk, language] of Object.entries(sdks))
      await step(`${language}: from an empty folder to a finished job`, () =>
        followReadme(sdk, folder(sdk), packages, { ...process.env, CORVO_SERVER: server.url }),
      );
  } finally {
    server?.child.kill();
    rmSync(top, { recursive: true, force: true });
  }
}

async function installServer(cwd, packages, wanted = /^corvo-cli-/) {
  writeFileSync(join(cwd, "package.json"), "{}");
  const archives = readdirSync(packages).filter((name) => wanted.test(name));
  const flags = ["--no-fund", "--no-audit", "--ignore-scripts"];
  await run("npm", ["install", ...flags, ...archives.map((name) => join(packages, name))], { cwd });
}

async function startServer(cwd) {
  const args = ["dev", "-o", "json", "--bind", "127.0.0.1:0"];
  const child = spawn(join(cwd, "node_modules/.bin/corvo"), args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit").then(([code]) => {
    throw new Error(`the packed server ended with exit code ${code}`);
  });
  const [line] = await Promise.race([once(child.stdout, "data"), ended]);
  ended.catch(() => {}); // its end is wanted from now on
  return { child, url: JSON.parse(line).url };
}

async function tryTesting(cwd, packages) {
  await installServer(cwd, packages, /^corvo-(cli|sdk|testing)-/);
  const program = `import { equal } from "node:assert";
import { startServer } from "@corvo/testing";
const server = await startServer();
const { id } = await server.client.enqueue("mail", 1, { delayMs: 3_600_000 });
await server.advance(3_600_000);
equal((await server.client.job(id)).state, "pending");
await server.stop();
`;
  writeFileSync(join(cwd, "test.mjs"), program);
  await run(process.execPath, ["test.mjs"], { cwd });
}

/** What stands under "First job" after "In an empty folder". */
export async function followReadme(sdk, cwd, packages, env) {
  const readme = readFileSync(join(root, "sdks", sdk, "README.md"), "utf8");
  const part = (pattern) => {
    const found = pattern.exec(readme);
    if (found === null) throw new Error(`sdks/${sdk}/README.md has no text like ${pattern}`);
    return found.slice(1);
  };
  const sh = (commands) =>
    promisify(execFile)("sh", ["-ec", commands.replaceAll("/tmp/corvo", packages)], { cwd, env });
  const [install] = part(/\nIn an empty folder:\n\n```\n(.*?)```/s);
  const [file, program] = part(/\nSave this as `([^`]+)`:\n\n```\w+\n(.*?)```/s);
  const [start, result] = part(/\n`([^`]+)` prints `([^`]+)`/);
  await sh(install);
  writeFileSync(join(cwd, file), program);
  const { stdout } = await sh(start);
  if (stdout !== `${result}\n`) throw new Error(`${start} printed ${JSON.stringify(stdout)}, not ${result}`);
}
