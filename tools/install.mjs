// Installs the packages, including the pinned Node, if they are missing or the lockfile has changed. This is the only
// script that runs on the system's Node, which may be as old as Node 20.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { main, root, run, step } from "./lib.mjs";

const stamp = join(root, "node_modules/.cache/corvo-installed");

main(async () => {
  const lockfileHash = createHash("sha256")
    .update(readFileSync(join(root, "package-lock.json")))
    .digest("hex");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === lockfileHash) return;
  await step("install packages and Node 24", async () => {
    // The flags override settings of the machine, such as NODE_ENV=production, that would leave out the pinned Node.
    const flags = ["--include=dev", "--engine-strict=false", "--loglevel=error"];
    // Only the `node` package needs its install script. With scripts, npm would also run node-gyp for better-sqlite3,
    // although that package contains its binaries, and node-gyp needs Python, make and a download of Node's headers.
    await run("npm", ["ci", "--ignore-scripts", ...flags]);
    await run("npm", ["rebuild", "node", "--ignore-scripts=false", ...flags]);
  });
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, lockfileHash);
});
