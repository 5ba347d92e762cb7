// Runs one real server after another on the same data directory, under load, and ends each of them with kill -9.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@corvo/sdk";
import { expect } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { spawnServer } from "../../../server/test/process.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import type { History } from "./history.js";
import { busyStorage, examine, load, payloadOf } from "./load.js";

/** Describes how a server dies. */
export interface Crash {
  /** The server kills itself at this failpoint. Without one, the test kills it at a random moment. */
  failpoint?: string;
  /** The server dies when it passes the failpoint for this time. The default is the first. */
  hit?: number;
  /** A server that is killed at a random moment serves at least this long. The default is 0. */
  afterMs?: number;
  /** More flags for the server. */
  flags?: Record<string, string>;
}

/** Starts a server, puts it under load until it dies, and records what its clients see in the history. */
export async function crash(dir: string, history: History, random: () => number, how: Crash = {}): Promise<void> {
  const { failpoint, hit = 1, afterMs = 0 } = how;
  const server = spawnServer(
    dir,
    { ...busyStorage, ...how.flags },
    failpoint ? { CORVO_FAILPOINT: `${failpoint}:${hit}` } : {},
  );
  const ready = await server.line(/corvo server ready.* bind=(\S+)/).catch(() => undefined);
  if (ready !== undefined) {
    const client = connect({ url: `http://${ready[1]}`, tries: 1, requestTimeoutMs: 60_000 });
    const [wanted, delayMs] = [history.jobs.size + 1 + random() * 100, afterMs + random() * 50];
    const loaded = load(client, history, random, server.exit);
    // Only a clean stop passes the failpoints that begin with "stop-".
    if (failpoint === undefined || failpoint.startsWith("stop-")) {
      while (history.jobs.size < wanted && history.faults.length === 0 && !server.gone) await sleep(5);
      await sleep(delayMs);
      server.child.kill(failpoint === undefined ? "SIGKILL" : "SIGTERM");
    }
    await loaded;
    client.close();
  }
  if (history.faults.length > 0) throw new Error(history.faults.join("\n"));
  const exit = await server.exit;
  if (exit !== "SIGKILL")
    throw new Error(`The server was to die at ${failpoint}, but it ended with ${exit}:\n${server.lines.join("\n")}`);
}

/** Serves the directory, checks every job of the history, and returns the broken invariants. */
export async function examineDirectory(dir: string, history: History, flags = {}): Promise<string[]> {
  const server = await serveInRealTime({ ...busyStorage, ...withoutSearch, ...flags }, dir);
  const client = connect({ url: server.url });
  await examine(client, history);
  client.close();
  await server.stop();
  return history.faults;
}

/**
 * Serves the directory until no file contains the payload of a deleted or expired job, which shows that segments were
 * compacted. It checks about 50 of those jobs. Fails if that takes more than two minutes.
 */
export async function awaitErasure(dir: string, history: History, flags = {}): Promise<void> {
  const gone = [...history.jobs]
    .filter(([, { goneAtMs }]) => goneAtMs !== undefined)
    .map(([id, { requestId, n }]) => ({ id, text: payloadOf(history.namespace, requestId, n).text.slice(0, 40) }))
    .filter(({ text }) => text.length === 40);
  expect(gone.length).toBeGreaterThan(0);
  const sample = gone.filter((_, i) => i % Math.ceil(gone.length / 50) === 0);
  const traces = (): string[] =>
    readdirSync(dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .flatMap(({ parentPath, name }) => {
        const bytes = readFileSync(join(parentPath, name));
        return sample.filter(({ text }) => bytes.includes(text)).map(({ id }) => `${id} in ${join(parentPath, name)}`);
      });
  const server = spawnServer(dir, { ...busyStorage, ...flags });
  await server.line(/corvo server ready/);
  // A poll also tries again if a file was deleted before it could be read.
  await expect.poll(traces, { interval: 1500, timeout: 120_000 }).toEqual([]);
  await server.signal("SIGKILL");
}
