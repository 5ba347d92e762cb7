// Preloaded into a server to imitate a slow disk. Each sync takes 600 ms longer while the file that SLOW_SYNCS_FILE names exists.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { fdatasync, fdatasyncSync } = fs;
const delayMs = 600;
const isSlow = () => fs.existsSync(process.env.SLOW_SYNCS_FILE);

fs.fdatasync = (fd, done) => fdatasync(fd, (error) => (isSlow() ? setTimeout(done, delayMs, error) : done(error)));
fs.fdatasyncSync = (fd) => {
  if (isSlow()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
  fdatasyncSync(fd);
};
syncBuiltinESMExports();
