import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { temporaryDirectory } from "../../server/test/harness.js";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Runs a program of Go in a module. Its caches are those of the user, so that only the first run compiles everything. */
async function go(module: string, ...args: string[]): Promise<void> {
  const child = spawn("go", args, { cwd: resolve(root, module), stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk: Buffer) => (output += chunk));
  const code = await new Promise((closed, reject) => {
    child.once("error", reject);
    child.once("close", closed);
  });
  expect(code, `go ${args.join(" ")}\n${output}`).toBe(0);
}

/** Without Go, these tests are only skipped on machines of people. */
const skipped = process.env.CI !== "true" && spawnSync("go", ["version"]).status !== 0;

// race.system.test.ts runs the tests. The first run downloads and compiles packages, which takes minutes.
it.skipIf(skipped).each(["sdks/go", "sdks/go/corvootel"])(
  "%s passes go vet",
  (module) => go(module, "vet", "./..."),
  900_000,
);

const otherPackages = `package main
import (_ "corvo.dev/corvo/admin"; _ "corvo.dev/corvo/corvootel")
`;

it.skipIf(skipped)(
  "the program of the README and the other packages compile in a module that requires the SDK",
  async () => {
    const folder = temporaryDirectory();
    const readme = readFileSync(`${root}sdks/go/README.md`, "utf8");
    const [, first] = /```go\n(package main.*?)```/s.exec(readme)!;
    writeFileSync(join(folder, "main.go"), first);
    writeFileSync(join(folder, "imports.go"), otherPackages);
    const modules = { "": "sdks/go", "/gen": "gen", "/corvootel": "sdks/go/corvootel" };
    const replacements = Object.entries(modules).map(
      ([name, path]) => `-replace=corvo.dev/corvo${name}=${root}${path}`,
    );
    await go(folder, "mod", "init", "first");
    await go(folder, "mod", "edit", ...replacements);
    await go(folder, "mod", "tidy");
    await go(folder, "vet", ".");
  },
  900_000,
);
