// Runs the install page's lines for Git in empty projects, against a repository with the files of this checkout.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { serveInRealTime, temporaryDirectory } from "../../server/test/harness.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { run } from "../deploy/programs.js";
import { readPage, root } from "../docs/pages.js";

const home = temporaryDirectory();
const [, section] = /## Install from Git(.*?)\n## /s.exec(readPage("docs/get-started/install.md").text)!;
const [withNpm, importLine, withPip, withGo] = Array.from(section.matchAll(/```\w+ skip\n(.*?)```/gs), ([, code]) =>
  code.replaceAll("$HOME", home),
);
// npm passes the settings of this repository on to the scripts that it runs.
const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^npm_config_(ignore_scripts|local_prefix)$/.test(name)),
);
const shell = (script: string, cwd: string, more = {}) =>
  run("bash", ["-ec", script], { cwd, env: { ...env, ...more } });

beforeAll(async () => {
  const { stdout } = await run("git", ["ls-files", "-zco", "--exclude-standard"], { cwd: root });
  mkdirSync(join(home, "corvo"));
  for (const file of stdout.split("\0").filter((file) => file !== "" && existsSync(root + file)))
    cpSync(root + file, join(home, "corvo", file), { verbatimSymlinks: true, recursive: true });
  await shell(
    "git init -q; git add -A; git -c user.name=test -c user.email=test@localhost commit -qm copy",
    join(home, "corvo"),
  );
});

/** Starts a program, and returns its first line of output. */
async function firstLineOf([program, ...args]: string[], cwd: string, more: object): Promise<string> {
  const child = spawn(program, args, {
    cwd,
    env: { ...env, ...more },
    stdio: ["ignore", "pipe", "inherit"],
    detached: true,
  });
  onTestFinished(() => void (child.exitCode === null && process.kill(-child.pid!, "SIGKILL")));
  const [line] = await Promise.race([once(createInterface({ input: child.stdout }), "line"), once(child, "close")]);
  return line;
}

// npm builds the whole project again, which takes minutes.
const building = { timeout: 900_000, tags: ["proof"] };

test("npm installs a server that serves, and an SDK that runs the README's program", building, async () => {
  const project = temporaryDirectory();
  await shell(`npm init -y; ${withNpm}`, project);
  const dev = ["npx", "--no", "--", "corvo", "dev", "--bind", "127.0.0.1:0", "-o", "json", "--data-dir", "data"];
  const { url } = JSON.parse(
    await firstLineOf(dev, project, { ...smallFilesEnv, CORVO_CACHE_DIR: join(project, "cache") }),
  );
  expect((await fetch(`${url}/ui/`)).status).toBe(200);

  const [{ code, output }] = readPage("README.md").blocks;
  const program = code.replace(/^import .*\n/, importLine);
  writeFileSync(join(project, "first.mjs"), program);
  expect(await firstLineOf(["node", "first.mjs"], project, { CORVO_SERVER: url })).toBe(output!.trim());

  writeFileSync(
    join(project, "first.mts"),
    `${program}import "corvo/admin";\n// @ts-expect-error\nconnect(1, 2, 3);\n`,
  );
  const types = `--types node --typeRoots ${root}node_modules/@types`;
  await shell(`${root}node_modules/.bin/tsc --noEmit --strict --module nodenext ${types} first.mts`, project);
  await shell(`node -e 'require("corvo").connect.call; require("corvo/testing")'`, project);
});

test("the repository's package has the dependencies of the SDK", () => {
  const dependenciesOf = (folder: string) =>
    JSON.parse(readFileSync(`${root}${folder}/package.json`, "utf8")).dependencies;
  expect(dependenciesOf(".")).toEqual({ ...dependenciesOf("sdks/typescript"), "@corvo/gen": undefined });
});

test("pip and Go install SDKs that enqueue a job", { timeout: 900_000 }, async () => {
  const server = await serveInRealTime();
  const project = temporaryDirectory();
  const python = 'import corvo; corvo.connect_sync().enqueue("python", 1)';
  const go = `package main
    import ("context"; "corvo.dev/corvo")
    type Job struct{}
    func (Job) Queue() string { return "go" }
    func main() {
      client, _ := corvo.Connect()
      if _, err := client.Enqueue(context.Background(), Job{}); err != nil { panic(err) }
    }`;
  writeFileSync(join(project, "main.go"), go);
  const more = { CORVO_SERVER: server.url };
  await Promise.all([
    shell(`python3 -m venv .venv; . .venv/bin/activate; ${withPip} python -c '${python}'`, project, more),
    shell(`go mod init app; ${withGo} go run main.go`, project, more),
  ]);
  expect((await server.rest.get("queues")).json).toMatchObject([
    { name: "go", pending: 1 },
    { name: "python", pending: 1 },
  ]);
});
