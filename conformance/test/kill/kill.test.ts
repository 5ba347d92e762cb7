import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { failpoints } from "@corvo/protocol";
import { connect } from "@corvo/sdk";
import { storageFailpoints } from "@corvo/storage";
import { expect, test } from "vitest";
import { elsewhere } from "./elsewhere.js";
import { History } from "./history.js";
import { examine, load } from "./load.js";
import { generator } from "./random.js";
import { RealServer } from "./server.js";

const seed = Number(process.env.CORVO_SEED ?? 20_26);
const kills = Number(process.env.CORVO_KILLS ?? 200);
const rerun = `CORVO_SEED=${seed} npx vitest run conformance/test/kill`;
/** Small, so that the log often starts new segments and snapshots during a run. */
const flags = [
  "--log-level",
  "info",
  "--snapshot-threshold",
  "20",
  "--snapshot-log-min",
  "0",
  "--log-segment-size",
  "64KiB",
  "--stream-max-fps",
  "0",
];

/** A place that was not reached by then is not on the path of the load, even on a slow machine. */
const reachMsMax = 300_000;

/**
 * Crashes one data directory repeatedly. `plan` says how each run of the server ends. Returns the history and the
 * failpoints that were not reached.
 */
async function lives(plan: readonly Death[], random: () => number): Promise<{ history: History; missed: string[] }> {
  const home = mkdtempSync(join(tmpdir(), "corvo-kill-"));
  const history = new History();
  const missed: string[] = [];
  try {
    for (const death of plan) {
      const place = death.failpoint && `${death.failpoint}:${death.hit}`;
      const server = await RealServer.start(home, flags, place ? { CORVO_FAILPOINT: place } : {});
      if (server === undefined) continue; // the failpoint is passed during the start
      if (death.examined) await examineAt(server, history);
      const client = connect({ url: server.url, tries: 1, timeoutMs: 20_000 });
      const waitMs = place && !death.stop ? reachMsMax : death.afterMs;
      const over = Promise.race([server.gone, new Promise((resolve) => setTimeout(resolve, waitMs))]);
      await load(client, history, random, death.stop ? over.then(() => server.stop()) : over.then(() => server.kill()));
      await server.gone;
      if (place && !server.killedItself) missed.push(place);
      client.close();
      if (history.faults.length > 0) break;
    }
    const last = await RealServer.start(home, flags);
    if (!last) throw new Error("the last server did not come up");
    await examineAt(last, history);
    await last.stop();
    return { history, missed };
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
}

async function examineAt(server: RealServer, history: History): Promise<void> {
  const client = connect({ url: server.url });
  await examine(client, history);
  client.close();
}

interface Death {
  afterMs: number;
  failpoint?: string;
  /** The process dies when it passes the failpoint for this number of times. */
  hit?: number;
  /** Stops cleanly. The failpoint may be passed on the way. */
  stop?: boolean;
  /** Everything is checked before the next load begins. */
  examined?: boolean;
}

const someMs = (random: () => number): number => 5 + random() * 250;
const named = [...failpoints, ...storageFailpoints].filter((name) => !elsewhere.has(name));
/** The others come between two deaths at a failpoint: a start takes much longer than a life. */
const plainKills = Math.max(10, kills - named.length);

/** Passed once per run, when a term begins. */
const onceInALife = new Set(["hardState.between"]);

/**
 * Dies there on the first pass, is killed at a random time, dies there on the third pass; everything is checked after
 * each crash.
 */
function deathsAt(failpoint: string, random: () => number): Death[] {
  const onTheWayUp = failpoint.startsWith("start-");
  const stop = failpoint.startsWith("stop-");
  const once = onTheWayUp || stop || onceInALife.has(failpoint);
  const death = { afterMs: 100, failpoint, stop };
  // Places in the start need existing data.
  const before = onTheWayUp ? [{ afterMs: 150 }] : [];
  return [
    ...before,
    { ...death, hit: 1 },
    { afterMs: someMs(random), examined: true },
    { ...death, hit: once ? 1 : 3 },
  ];
}

test(
  `kill -9 at random moments, ${plainKills} times: every acknowledged job is there, none twice`,
  async () => {
    const lines = 2;
    const perDirectory = 10;
    let jobs = 0;
    const faults: string[] = [];
    await Promise.all(
      Array.from({ length: lines }, async (_, line) => {
        for (let at = line; at * perDirectory < plainKills; at += lines) {
          const random = generator(seed + at);
          const plan = Array.from({ length: Math.min(perDirectory, plainKills - at * perDirectory) }, () => ({
            afterMs: someMs(random),
          }));
          const { history } = await lives(plan, random);
          jobs += history.jobs.size;
          faults.push(...history.faults);
        }
      }),
    );
    console.log(`${plainKills} kills, ${jobs} jobs, ${faults.length} faults; again: ${rerun}`);
    expect(faults).toEqual([]);
    expect(jobs).toBeGreaterThan(plainKills);
  },
  Math.max(30 * 60_000, kills * 10_000),
);

test(
  "kill -9 at every named failpoint, and at a random moment after each: every acknowledged job is there, none twice",
  async () => {
    const todo = [...named];
    const missed: string[] = [];
    const faults: string[] = [];
    await Promise.all(
      Array.from({ length: 2 }, async () => {
        for (let name = todo.shift(); name; name = todo.shift()) {
          const random = generator(seed + named.indexOf(name));
          const found = await lives(deathsAt(name, random), random);
          if (process.env.CORVO_VERBOSE) console.log(name, found.missed, found.history.jobs.size, found.history.faults);
          missed.push(...found.missed);
          faults.push(...found.history.faults.map((fault) => `${name}: ${fault}`));
        }
      }),
    );
    expect(faults, `again: ${rerun}`).toEqual([]);
    expect(missed).toEqual([]);
  },
  60 * 60_000,
);
