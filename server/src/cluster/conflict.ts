// Stops a node whose data directory is not the one that its peers or its backup expect. A starting node throws a
// `Conflict` and exits. A running node calls `stopServing`, and stays up so that an operator can still read its jobs.
import { existsSync, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { refuse } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import type { Log } from "../util/log.js";
import { isDataFile } from "./data-files.js";

/** The message says what the node found and what it expected. `hint` has the commands that resolve the conflict. */
export class Conflict extends Error {
  override name = "Conflict";

  constructor(
    message: string,
    readonly hint: string,
  ) {
    super(message);
  }
}

/** Lists the remedies of a hint, one on each line. Put those first that lose nothing. */
export const chooseOne = (...remedies: string[]): string => ["choose one of these:", ...remedies].join("\n  - ");

type Shards = readonly { readonly replica: Replica }[];

/** Makes this node reject all writes and fetches, and fail `/readyz`, until it exits. Only the first call counts. */
export function stopServing(shards: Shards, { message, hint }: Conflict, log: Pick<Log, "error">): void {
  if (shards[0].replica.frozen) return;
  log.error("this node has stopped serving", { error: message, hint });
  const refusal = refuse("READ_ONLY", `This server is read-only, because ${message}. Its log says what to do.`);
  for (const { replica } of shards) replica.freeze(refusal);
}

/** Counts the live and finished jobs of a node. */
export const jobsIn = (shards: Shards): number =>
  shards.reduce((sum, { replica: { engine } }) => sum + engine.liveJobs + engine.finishedJobs, 0);

/** Returns the part of a hint that tells the operator to move the data directory aside. `next` runs after the move. */
export function moveAside(dataDir: string, jobs: number | undefined, next?: string): string {
  const root = resolve(dataDir);
  const held = jobs === undefined ? "its jobs could not be counted" : `it holds ${jobs} ${jobs === 1 ? "job" : "jobs"}`;
  const advice = `move the data directory aside (${held})`;
  let number = 1;
  while (existsSync(`${root}.aside-${number}`) || existsSync(join(root, `aside-${number}`))) number++;
  const aside = `aside-${number}`;
  const then = next === undefined ? "" : ` && ${next}`;
  if (statSync(root).dev === statSync(join(root, "..")).dev)
    return `${advice} with \`mv ${shellWord(root)} ${shellWord(`${root}.${aside}`)}${then}\``;
  // A mount point cannot be renamed, so its files move into a folder inside it.
  const names = readdirSync(root).filter(isDataFile).join(" ");
  return `${advice} with \`(cd ${shellWord(root)} && mkdir ${aside} && mv ${names} ${aside})${then}\``;
}

/** Quotes a path or a URL if a shell would otherwise split or expand it. */
export const shellWord = (text: string): string =>
  /^[\w./:=@%+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
