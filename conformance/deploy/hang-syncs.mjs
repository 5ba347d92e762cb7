// Preloaded into a server to imitate a disk that hangs. SIGUSR2 holds back all background syncs, and the next SIGUSR2
// lets them run.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { fdatasync } = fs;
let held;

fs.fdatasync = (...args) => void (held === undefined ? fdatasync(...args) : held.push(args));
syncBuiltinESMExports();

process.on("SIGUSR2", () => {
  for (const args of held ?? []) fdatasync(...args);
  held = held === undefined ? [] : undefined;
});
