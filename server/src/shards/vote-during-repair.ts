// Lets a node's healthy shards take part in Raft elections while one corrupt shard waits for its leader to let it
// rejoin. Without this, the cluster could deadlock: two nodes could each be waiting for the leader of a different
// shard, and neither leader could be elected without the other node's vote. The shards that are opened here only vote,
// and serve no clients.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { repeat } from "@corvo/protocol";
import { mustRejoin, openMembership } from "../cluster/bootstrap.js";
import { readClusterFile } from "../cluster/cluster-file.js";
import type { ServerOptions } from "../config/options.js";
import { optionsOfShard } from "../config/shard-directories.js";
import { Closers } from "../util/closers.js";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";
import { compileCore, startReplica } from "./replica.js";
import { openStoresOfShard } from "./stores.js";

/**
 * A corrupt shard needs its leader's permission to rejoin the cluster. If that takes more than this many milliseconds,
 * the node opens its healthy shards in the meantime, so that they can vote in elections.
 */
const patienceMs = 3000;
const handOverMs = 1000;

interface Waiting {
  options: ServerOptions;
  /** The number of the shard that is waiting to rejoin. */
  shard: number;
  /** This node's HTTP port. */
  port: number;
  log: Log;
  damaged: boolean;
}

/**
 * Waits for `finding`, which can take a long time if a shard is corrupt and has to rejoin the cluster. After
 * `patienceMs`, this node opens its other shards for the rest of the wait, so that they can still vote in elections.
 */
export async function voteDuringRepair<T>(finding: Promise<T>, waiting: Waiting): Promise<T> {
  const voters = new Closers();
  let opening = Promise.resolve();
  const cancelTimer = waiting.options.clock.after(patienceMs, () => {
    opening = openVoters(voters, waiting);
  });
  try {
    return await finding;
  } finally {
    cancelTimer();
    await opening;
    await voters.close();
  }
}

async function openVoters(voters: Closers, { options, shard: waiting, port, log, damaged }: Waiting): Promise<void> {
  if (!mustRejoin(await readClusterFile(optionsOfShard(options, waiting).dataDir), damaged)) return;
  for (let shard = 0; shard < options.shards; shard++) {
    if (shard === waiting) continue;
    const voter = new Closers();
    try {
      await openVoter(voter, optionsOfShard(options, shard), { shard, port, log, damaged });
      voters.add(voter);
    } catch (cause) {
      // The error is only logged as a warning here, because it occurs again, and is handled, when the shard is opened
      // normally.
      log.warn("a shard cannot take part in elections while another shard is waiting for repair", {
        shard,
        error: (cause as Error).message,
      });
      await voter.close().catch(() => {});
    }
  }
}

async function openVoter(
  voter: Closers,
  options: ServerOptions,
  { shard, port, log, damaged }: Omit<Waiting, "options">,
): Promise<void> {
  const known = await readClusterFile(options.dataDir);
  if (known === undefined || mustRejoin(known, damaged) || !existsSync(join(options.dataDir, "identity"))) return;
  const stop = (cause: unknown): void => {
    log.warn("a shard stopped taking part in elections while another shard is waiting for repair", {
      shard,
      error: (cause as Error).message,
    });
    voter.close().catch(() => {});
  };
  const stores = voter.add(await openStoresOfShard(options, { shard }, log, stop, known));
  const membership = voter.add(await openMembership(known, stores, options, port, log, stop));
  const reopened = membership.mustReopen.then(() =>
    stop(new Error("the shard has to be reopened, because it received a snapshot from the leader")),
  );
  detach("closing a shard that only votes", reopened);
  const opened = await startReplica(stores, await compileCore(), options, log, stop, membership);
  voter.add({ close: opened.stop });
  const close = repeat(options.clock, handOverMs, () => {
    if (membership.leads) detach("transferring leadership", membership.nodes.handOver());
  });
  voter.add({ close });
}
