import { execFile, execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";

const { runAll, stepsOf } = await import(new URL("release-steps.mjs", import.meta.url).href);
const temporary = mkdtempSync(join(tmpdir(), "corvo-release-test-"));
afterAll(() => rmSync(temporary, { recursive: true }));

const output = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: "utf8" }).trim();
const goModules = output("git", "ls-files", "gen/go.mod", "sdks/go/*go.mod").split("\n").map(dirname);
const refused = join(temporary, "refused");

/** Runs the command with programs that only read, so that not even a fault in it can send anything. */
function release(...args: string[]) {
  const bin = join(temporary, "bin");
  mkdirSync(bin, { recursive: true });
  const allowed = { npm: "nothing", git: '"status --porcelain"|"tag --list"|ls-files*|rev-parse*', twine: "nothing" };
  for (const [program, words] of Object.entries(allowed)) {
    const real = program === "twine" ? "false" : output("sh", "-c", `command -v ${program}`);
    const said = program === "git" ? "$1 $2" : "$1";
    const script = `case "${said}" in ${words}) exec "${real}" "$@";; esac; echo "${program} $*" >> "${refused}"; exit 1`;
    writeFileSync(join(bin, program), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  const env = { ...process.env, PATH: bin + delimiter + process.env.PATH };
  return promisify(execFile)(process.execPath, ["tools/release.mjs", ...args], { env });
}

test("without --publish it prints the commands, and changes and sends nothing", async () => {
  const before = readFileSync("package.json", "utf8");
  const { stdout, stderr } = await release("--version", "1.98.7");
  expect(existsSync(refused) && readFileSync(refused, "utf8")).toBe(false);
  expect(readFileSync("package.json", "utf8")).toBe(before);
  expect(stderr).toContain("This was a dry run");
  expect(stdout.split("# publish\n")[1]).toBe(`npm publish --access public ./.cache/release/corvo-sdk-1.98.7.tgz
npm publish --access public ./.cache/release/corvo-cli-linux-x64-1.98.7.tgz
npm publish --access public ./.cache/release/linux-arm64/corvo-cli-linux-arm64-1.98.7.tgz
npm publish --access public ./.cache/release/registry/corvo-cli-1.98.7.tgz
npm publish --access public ./.cache/release/corvo-testing-1.98.7.tgz
twine upload --skip-existing .cache/release/corvo_sdk-1.98.7-py3-none-any.whl .cache/release/corvo_sdk-1.98.7.tar.gz .cache/release/corvo_server-1.98.7-py3-none-manylinux_2_34_x86_64.whl .cache/release/linux-arm64/corvo_server-1.98.7-py3-none-manylinux_2_34_aarch64.whl
git push --atomic origin HEAD v1.98.7 gen/v1.98.7 sdks/go/v1.98.7 sdks/go/corvootel/v1.98.7
`);
});

test.each(["v0.5.0", "0.5", "0.5.0-rc.1", "2.0.0"])("version %s is refused", async (version) => {
  await expect(release("--version", version)).rejects.toMatchObject({
    stderr: `error: --version "${version}" must be three numbers like 0.5.0, and below 2.0.0\n`,
  });
});

test("each Go module has a licence, and gets a tag on the commit of the release", async () => {
  const cwd = join(temporary, "repository");
  const settings = ["-c", "user.name=a", "-c", "user.email=a@example.com"];
  const env = { ...process.env, GIT_CONFIG_GLOBAL: "/dev/null" };
  const git = async (_: string, args: string[]) =>
    (await promisify(execFile)("git", [...settings, ...args], { cwd, env })).stdout.trim();
  mkdirSync(cwd);
  await git("git", ["init"]);
  await runAll(stepsOf("0.5.0", "packages", "origin")["commit and tag"], git);
  const tags = (await git("git", ["tag", "--points-at", "HEAD"])).split("\n");
  expect(tags.sort()).toEqual(["v0.5.0", ...goModules.map((folder) => `${folder}/v0.5.0`)].sort());
  for (const folder of goModules)
    expect(readFileSync(`${folder}/LICENSE`, "utf8")).toBe(readFileSync("LICENSE", "utf8"));
});

test("a failure stops the release, and its error lists the commands that are left", async () => {
  const ran: string[] = [];
  const run = async (program: string) => {
    if (ran.push(program) === 2) throw new Error("no token");
  };
  await expect(runAll([["one"], ["two", "a b"], ["three"]], run)).rejects.toThrow(
    'no token\nhint:  these commands finish the release:\n  two "a b"\n  three',
  );
  expect(ran).toEqual(["one", "two"]);
});
