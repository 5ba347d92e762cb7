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
  // The flags override settings of the machine, such as NODE_ENV=production, that would leave out the pinned Node.
  await step("install packages and Node 24", () =>
    run("npm", ["ci", "--include=dev", "--ignore-scripts=false", "--engine-strict=false", "--loglevel=error"]),
  );
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, lockfileHash);
});
