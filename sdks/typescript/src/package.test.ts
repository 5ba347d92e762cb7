import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { freePort } from "../../../packages/bench/src/free-port.js";
import { TestServer } from "./testing/server.js";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const run = promisify(execFile);

/** As npm does it, but with the dependencies of this checkout; `npm run prove` installs them too. */
async function install(folder: string): Promise<void> {
  await run(process.execPath, ["tools/pack.mjs", "--only", "sdk", "--to", folder], { cwd: root });
  const [archive] = (await readdir(folder)).filter((name) => name.endsWith(".tgz"));
  const place = join(folder, "node_modules/@corvo/sdk");
  await mkdir(place, { recursive: true });
  await run("tar", ["-xzf", join(folder, archive), "-C", place, "--strip-components=1"]);
  for (const scope of ["@bufbuild", "@connectrpc"])
    await symlink(join(root, "node_modules", scope), join(folder, "node_modules", scope));
}

test("the package works outside of this checkout, with the programs of its README", async () => {
  const folder = await mkdtemp(join(tmpdir(), "corvo-package-"));
  const server = await TestServer.start();
  try {
    await install(folder);
    const { license, private: isPrivate } = JSON.parse(
      await readFile(join(folder, "node_modules/@corvo/sdk/package.json"), "utf8"),
    );
    expect([license, isPrivate]).toEqual(["Apache-2.0", undefined]);
    expect(await readdir(join(folder, "node_modules/@corvo/sdk"))).toEqual(
      expect.arrayContaining(["LICENSE", "examples", "sbom.cdx.json"]),
    );
    const readme = await readFile(join(root, "sdks/typescript/README.md"), "utf8");
    await writeFile(join(folder, "package.json"), '{"type":"module"}');
    const first = /```ts\n(.*?)```/s.exec(readme)![1];
    await writeFile(join(folder, "first.ts"), first);
    const calls = /## Schedules.*?```ts\n(.*?)```/s.exec(readme)![1];
    await writeFile(join(folder, "calls.ts"), first.slice(0, first.indexOf("void worker.run()")) + calls);
    const tsc = [join(root, "node_modules/typescript/bin/tsc"), "--module", "nodenext", "--strict", "--skipLibCheck"];
    await run(process.execPath, [...tsc, "--target", "es2022", "first.ts", "calls.ts"], { cwd: folder });
    const env = { ...process.env, CORVO_SERVER: server.url };
    expect(await run(process.execPath, ["first.js"], { cwd: folder, env })).toEqual({
      stdout: "64-cat.png\n",
      stderr: "",
    });
    expect((await run(process.execPath, ["calls.js"], { cwd: folder, env })).stdout).toContain("held");
    // In a process of its own, where neither the test runner nor a call keeps it alive.
    const program = (text: string) =>
      run(process.execPath, ["--input-type=module", "-e", `import { connect, Worker } from "@corvo/sdk"; ${text}`], {
        cwd: folder,
        env,
      });
    await program(`await connect().enqueue("h", 1);`);
    const withHealth = await program(`const worker = new Worker(connect(), { health: ${await freePort()} });
      await worker.handle("h", () => void worker.stop()).run();
      console.log("ended");`);
    expect(withHealth.stdout).toBe("ended\n");
  } finally {
    await server.end();
    await rm(folder, { recursive: true, force: true });
  }
});
