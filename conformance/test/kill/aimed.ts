import { execFile } from "node:child_process";
import { expect } from "vitest";
import { serveInRealTime, type TestServer } from "../../../server/test/harness.js";
import { corvoArgs, type ServerProcess, spawnServer } from "../../../server/test/process.js";
import { Rest } from "../../../server/test/rest.js";

export type Flags = Record<string, string>;

/** Serves the directory in this process, which is much cheaper than starting another one, while `run` executes. */
export async function living<T>(dir: string, flags: Flags, run: (server: TestServer) => Promise<T>): Promise<T> {
  const server = await serveInRealTime(flags, dir);
  try {
    return await run(server);
  } finally {
    await server.stop();
  }
}

/**
 * Starts a server that dies when it passes this place for the `hit`-th time, while `run` executes. Calls of `run` may
 * fail because of that; all other errors count.
 */
export async function killedAt(
  place: string,
  hit: number,
  dir: string,
  flags: Flags,
  run: (living: { server: ServerProcess; rest: Rest }) => Promise<unknown>,
): Promise<void> {
  const server = spawnServer(dir, flags, { CORVO_FAILPOINT: `${place}:${hit}` });
  const serves = await server.line(/corvo server ready.* bind=\S+:(\d+)/).catch(() => undefined);
  if (serves !== undefined) {
    server.port = Number(serves[1]);
    const rest = new Rest(server.port);
    await run({ server, rest }).catch((cause: NodeJS.ErrnoException) => {
      if (!["ECONNRESET", "ECONNREFUSED", "EPIPE"].includes(cause.code ?? "") && cause.message !== "aborted")
        throw cause;
    });
    await server.exit;
    rest.close();
  }
  expect(await server.exit, `${place}:${hit} is reached:\n${server.lines.join("\n")}`).toBe("SIGKILL");
}

/** Runs the command line in its own process. */
export function corvo(
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<{ code: number | string; out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [...corvoArgs, ...args], { env: { ...process.env, ...env } }, (error, out, err) =>
      resolve({ code: error ? (error.signal ?? error.code ?? 1) : 0, out, err }),
    );
  });
}

/** Checks that all files of the data directory are intact. */
export async function verified(dir: string): Promise<void> {
  expect(await corvo(["verify", dir])).toMatchObject({ code: 0 });
}

/** Enqueues jobs, 500 at a time. Returns their IDs. */
export async function add(rest: Rest, queue: string, count: number, more: object = {}): Promise<string[]> {
  const ids: string[] = [];
  for (let left = count; left > 0; left -= 500) {
    const jobs = Array.from({ length: Math.min(500, left) }, () => ({ queue, ...more }));
    ids.push(...(await rest.post("enqueue/batch", { jobs })).json.job_ids);
  }
  return ids;
}

/** States of those jobs that exist. */
export async function statesOf(rest: Rest, ids: readonly string[]): Promise<Map<string, string>> {
  const states = new Map<string, string>();
  for (let at = 0; at < ids.length; at += 1000) {
    for (const { id, state } of (await rest.post("jobs/bulk-get", { job_ids: ids.slice(at, at + 1000) })).json.jobs)
      states.set(id, state);
  }
  return states;
}

/** Number of jobs per state. */
export async function counts(rest: Rest, ids: readonly string[]): Promise<Record<string, number>> {
  const found: Record<string, number> = {};
  for (const state of (await statesOf(rest, ids)).values()) found[state] = (found[state] ?? 0) + 1;
  return found;
}
