// Tests which unexpected errors end the process.

import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { isConnectionError } from "./uncaught.js";

const withCode = (code: string): Error => Object.assign(new Error("x"), { code });

it("knows the errors of connections by their codes", () => {
  for (const code of [
    "ERR_HTTP2_INVALID_STREAM",
    "ERR_HTTP_HEADERS_SENT",
    "ERR_STREAM_WRITE_AFTER_END",
    "HPE_INVALID_METHOD",
    "ECONNRESET",
    "EPIPE",
  ])
    expect(isConnectionError(withCode(code)), code).toBe(true);
  // After these, the process must end.
  for (const cause of [
    new TypeError("x is undefined"),
    withCode("EIO"),
    withCode("ENOSPC"),
    withCode("ERR_INVALID_ARG_TYPE"),
    undefined,
    null,
    "text",
  ])
    expect(isConnectionError(cause)).toBe(false);
});

it("logs the rejection of a detached task and goes on, but exits after any other one", () => {
  const program = `
    const { detach, onUncaught } = await import(${JSON.stringify(new URL("uncaught.ts", import.meta.url))});
    onUncaught({ error: (message, { task, error }) => console.log(message, task, error.message) }, () => {});
    detach("counting", Promise.reject(new Error("first")));
    setImmediate(() => Promise.reject(new Error("second")));`;
  const { status, stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" });
  expect(stdout).toBe("a background task failed counting first\nuncaught exception; exiting undefined second\n");
  expect(status).toBe(1);
});
