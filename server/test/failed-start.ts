import { type StartFailure, startFailure } from "../src/app/start-failure.js";
import { resolveServerOptions } from "../src/index.js";
import { serveInRealTime } from "./harness.js";
import { withoutSearch } from "./small-files.js";

/** Starts a server in this process, expects that to fail, and returns the error and hint that `corvo server` prints. */
export function failedStart(
  flags: Record<string, string>,
  dir: string,
  start = serveInRealTime,
): Promise<StartFailure> {
  return start({ ...withoutSearch, ...flags }, dir).then(
    () => Promise.reject(new Error("The server started, but it should have failed.")),
    (cause) => startFailure(cause, resolveServerOptions({ "data-dir": dir, ...flags }, {})),
  );
}
