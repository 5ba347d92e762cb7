import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Bed } from "./bed.js";
import { type Case, readCases } from "./case.js";
import { adminKey } from "./dev-servers.js";
import { type Driver, type DriverEvent, type Prepared, ProcessDriver } from "./driver.js";
import { type Patch, type Plant, removePatch, writePatch } from "./plants.js";
import { ownVerbs, play } from "./play.js";
import { RawDriver } from "./raw/raw-driver.js";
import { lines } from "./raw/transports.js";

const here = fileURLToPath(new URL(".", import.meta.url));
const root = fileURLToPath(new URL("../..", import.meta.url));

export interface Suite {
  drivers: readonly string[];
  /** Only cases with this text in their name. */
  text?: string;
  /** Servers: 1, the default, or a cluster of 3. */
  nodes?: number;
  /** Each protocol plays one case in so many, each protocol others. Default 1: all. SDKs always play all. */
  share?: number;
  /** A bug that its SDK has during this run. */
  plant?: Plant;
  log?: (line: string) => void;
  /** Told at once of each case that is wrong. */
  onWrong?: (driver: string, name: string, why: string) => void;
}

/** What one driver did. */
export interface Outcome {
  driver: string;
  passed: number;
  /** Known failures that failed. */
  known: number;
  /** Failures that are not known, and known ones that passed. */
  wrong: { name: string; why: string }[];
  ms: number;
}

/** SDKs with a driver. */
export function sdkNames(): string[] {
  return readdirSync(`${here}drivers`).filter((name) => existsSync(`${here}drivers/${name}/driver.mjs`));
}

/** SDKs, then the protocols. */
export function driverNames(): string[] {
  return [...sdkNames(), ...Object.keys(lines)];
}

/** Known failures by driver and by the beginning of a case's name, with the reason. */
export function knownFailures(): Record<string, Record<string, string>> {
  return JSON.parse(readFileSync(`${here}known-failures.json`, "utf8")) as Record<string, Record<string, string>>;
}

/** Plays all cases with each driver. SDKs have a server each and run side by side; the protocols share one. All share a cluster. */
export async function runSuite(suite: Suite): Promise<Outcome[]> {
  const { drivers, text, nodes = 1, share = 1, plant, log, onWrong } = suite;
  const cases = readCases()
    .filter(({ name }) => text === undefined || name.includes(text))
    .filter(({ steps }) => nodes > 1 || steps.every(({ verb }) => verb !== "killLeader"));
  const protocols = drivers.filter((name) => name in lines);
  const sdks = drivers.filter((name) => !(name in lines));
  const lanes = nodes > 1 ? [drivers] : [...sdks.map((name) => [name]), protocols];
  const patch = plant && writePatch(plant);
  try {
    return (await Promise.all(lanes.filter((lane) => lane.length > 0).map((lane) => playLane(lane)))).flat();
  } finally {
    if (patch) removePatch(patch);
  }

  async function playLane(lane: readonly string[]): Promise<Outcome[]> {
    const bed = await Bed.start(`${root}bin/corvo`, nodes);
    const done: Outcome[] = [];
    try {
      for (const name of lane) {
        const start = { log, patch: name === plant?.sdk ? patch : undefined };
        const driver = name in lines ? new RawDriver(name) : await startDriver(name, start);
        await driver.request("connect", { client: "main", url: bed.url, apiKey: adminKey });
        const first = protocols.indexOf(name);
        const own = first < 0 ? cases : cases.filter((_, i) => (i + first) % share === 0);
        done.push(await playAll(own, driver, bed, log, onWrong));
        await driver.close();
      }
    } finally {
      await bed.close();
    }
    return done;
  }
}

interface Start {
  log?: (line: string) => void;
  heard?: (event: DriverEvent) => void;
  patch?: Patch;
}

/** Builds and starts the driver of an SDK. */
export async function startDriver(name: string, { log, heard, patch }: Start): Promise<Driver> {
  const { prepare } = (await import(`${here}drivers/${name}/driver.mjs`)) as {
    prepare(patch?: Patch): Promise<Prepared>;
  };
  return ProcessDriver.start(name, await prepare(patch), root, log, heard);
}

async function playAll(
  cases: readonly Case[],
  driver: Driver,
  bed: Bed,
  log: (line: string) => void = () => {},
  onWrong: Suite["onWrong"] = () => {},
): Promise<Outcome> {
  const known = Object.entries(knownFailures()[driver.name] ?? {});
  const outcome: Outcome = { driver: driver.name, passed: 0, known: 0, wrong: [], ms: 0 };
  const startMs = performance.now();
  for (const one of cases.filter((one) => canPlay(driver, one))) {
    log(`${driver.name} # ${one.name}`);
    const why = await play(one, driver, bed);
    const reason = known.find(([start]) => one.name.startsWith(start))?.[1];
    if (why === undefined && reason === undefined) outcome.passed++;
    else if (why !== undefined && reason !== undefined) outcome.known++;
    else {
      const wrong = { name: one.name, why: why ?? `passes, but is a known failure: ${reason}` };
      outcome.wrong.push(wrong);
      onWrong(driver.name, wrong.name, wrong.why);
    }
  }
  outcome.ms = Math.round(performance.now() - startMs);
  return outcome;
}

/** A protocol plays the cases that consist of single calls. */
function canPlay({ verbs }: Driver, { steps, given }: Case): boolean {
  if (verbs === undefined) return true;
  const isKnown = (verb: string): boolean => verbs.has(verb) || (ownVerbs.has(verb) && !needsSdk.has(verb));
  return steps.every(({ verb, args }) => {
    const named = verb === "do" ? String(args.verb).replace("$verb", String(given.verb)) : verb;
    return isKnown(named);
  });
}

/** A single call does not ride over a bad network. */
const needsSdk = new Set(["event", "net", "killLeader", "begin"]);
