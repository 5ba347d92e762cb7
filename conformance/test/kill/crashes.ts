// Runs one real server after another on the same data directory, under load, and ends each of them with kill -9.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@corvo/sdk";
import { serveInRealTime } from "../../../server/test/harness.js";
import { spawnServer } from "../../../server/test/process.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import type { History } from "./history.js";
import { examine, load } from "./load.js";

/** The log is small, so that it often starts new segments and snapshots. */
const flags = {
  "snapshot-threshold": "20",
  "snapshot-log-min": "0",
  "log-segment-size": "64KiB",
};

/** Describes how a server dies. */
export interface Crash {
  /** The server kills itself at this failpoint. Without one, the test kills it at a random moment. */
  failpoint?: string;
  /** The server dies when it passes the failpoint for this time. The default is the first. */
  hit?: number;
  /** More flags for the server. */
  flags?: Record<string, string>;
}

/** Starts a server, puts it under load until it dies, and records what its clients see in the history. */
export async function crash(dir: string, history: History, random: () => number, how: Crash = {}): Promise<void> {
  const { failpoint, hit = 1 } = how;
  const server = spawnServer(
    dir,
    { ...flags, ...how.flags },
    failpoint ? { CORVO_FAILPOINT: `${failpoint}:${hit}` } : {},
  );
  const ready = await server.line(/corvo server ready.* bind=(\S+)/).catch(() => undefined);
  if (ready !== undefined) {
    const client = connect({ url: `http://${ready[1]}`, tries: 1, timeoutMs: 60_000 });
    const [wanted, delayMs] = [history.jobs.size + 1 + random() * 100, random() * 50];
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
export async function examineDirectory(dir: string, history: History): Promise<string[]> {
  const server = await serveInRealTime({ ...flags, ...withoutSearch }, dir);
  const client = connect({ url: server.url });
  await examine(client, history);
  client.close();
  await server.stop();
  return history.faults;
}
