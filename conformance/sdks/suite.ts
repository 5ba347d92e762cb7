import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Bed } from "./bed.js";
import { type Case, needsCluster } from "./case.js";
import { adminKey } from "./dev-servers.js";
import { type Driver, type DriverEvent, type Prepared, ProcessDriver } from "./driver.js";
import { type Patch, type Plant, removePatch, writePatch } from "./plants.js";
import { ownVerbs, play } from "./play.js";
import { RawDriver } from "./raw/raw-driver.js";
import { lines } from "./raw/transports.js";

const here = fileURLToPath(new URL(".", import.meta.url));
const root = fileURLToPath(new URL("../..", import.meta.url));

export interface PlayOptions {
  /** A bug that the driver's SDK has during this run. */
  plant?: Plant;
  /** Makes the SDK use HTTP/1.1 only, and leaves out the cases that need streams. */
  http1?: boolean;
  log?: (line: string) => void;
  /** Is called at once for each case that goes wrong. */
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

/** Returns the names of the drivers that make single calls of one protocol. */
export function protocolNames(): string[] {
  return Object.keys(lines);
}

export function driverNames(): string[] {
  return [...sdkNames(), ...protocolNames()];
}

/** Known failures by driver and by the beginning of a case's name, with the reason. */
function knownFailures(): Record<string, Record<string, string>> {
  return JSON.parse(readFileSync(`${here}known-failures.json`, "utf8")) as Record<string, Record<string, string>>;
}

/** Plays those of the cases that the driver and the servers can play. The servers must not be used by another driver meanwhile. */
export async function playCases(
  bed: Bed,
  name: string,
  cases: readonly Case[],
  { plant, http1, log, onWrong }: PlayOptions = {},
): Promise<Outcome> {
  const patch = plant && writePatch(plant);
  let driver: Driver | undefined;
  try {
    driver = name in lines ? new RawDriver(name) : await startDriver(name, { log, patch, http1 });
    await driver.request("connect", { client: "main", url: bed.url, apiKey: adminKey });
    // The Python SDK sends each frame as a request of its own, on a connection that stays open.
    const hasStreams = !http1 && name !== "python";
    const possible = cases.filter(
      (one) => (bed.isCluster || !needsCluster(one)) && (hasStreams || !one.tags.includes("streams")),
    );
    return await playAll(possible, driver, bed, log, onWrong);
  } finally {
    await driver?.close();
    if (patch) removePatch(patch);
  }
}

interface Start {
  log?: (line: string) => void;
  heard?: (event: DriverEvent) => void;
  patch?: Patch;
  http1?: boolean;
}

/** Builds and starts the driver of an SDK. */
export async function startDriver(name: string, { log, heard, patch, http1 }: Start): Promise<ProcessDriver> {
  const { prepare } = (await import(`${here}drivers/${name}/driver.mjs`)) as {
    prepare(patch?: Patch): Promise<Prepared>;
  };
  const prepared = await prepare(patch);
  if (http1) prepared.env = { ...prepared.env, CORVO_TRANSPORT: "http1" };
  return ProcessDriver.start(name, prepared, root, log, heard);
}

async function playAll(
  cases: readonly Case[],
  driver: Driver,
  bed: Bed,
  log: (line: string) => void = () => {},
  onWrong: PlayOptions["onWrong"] = () => {},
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
function canPlay({ verbs }: Driver, { steps, given, tags }: Case): boolean {
  if (verbs === undefined) return true;
  if (tags.includes("sdk")) return false;
  const isKnown = (verb: string): boolean => verbs.has(verb) || (ownVerbs.has(verb) && !needsSdk.has(verb));
  return steps.every(({ verb, args }) => {
    const named = verb === "do" ? String((args as { verb: string }).verb).replace("$verb", String(given.verb)) : verb;
    return isKnown(named);
  });
}

/** A single call neither survives a bad network nor follows a leader. */
const needsSdk = new Set([
  "event",
  "deploy",
  "net",
  "killLeader",
  "follower",
  "begin",
  "route",
  "proxy",
  "process",
  "serveAt",
]);
