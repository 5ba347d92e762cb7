// Makes a node with corrupt data rejoin its cluster during startup. After the leader has accepted the node, the old
// data is moved to a separate directory, because it may have the only intact copy of a record that is damaged on the
// leader too. archive-health.ts decides when that directory is no longer needed.
import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { sleepOrAbort } from "@corvo/protocol";
import { TlsLinks } from "@corvo/raft";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import { durationText } from "../util/times.js";
import { type ClusterFile, clusterFileNames, type Rejoin, writeClusterFile } from "./cluster-file.js";
import { damageRunbook } from "./damage.js";
import { isDataFile } from "./data-files.js";
import { defaultClientUrl, describeBuild } from "./node-info.js";
import { PeerHttp } from "./peer-http.js";
import { askToRejoin, type RejoinRequest, type RejoinResponse } from "./readmit.js";

/**
 * A node rejoins at most `timesMax` times within this period. More frequent damage suggests a failing disk, which needs
 * an operator's attention.
 */
const periodMs = 60 * 60_000;
const timesMax = 2;
const pauseMsFirst = 100;
const pauseMsMax = 2000;
/**
 * While the node waits to rejoin, it logs the reason for the wait. If the reason stays the same, the message is
 * repeated at this interval.
 */
const sameReasonMs = 60_000;

/** Matches the names of the `before-*` directories, in which a rejoining node keeps its damaged data. */
const formerData = /^before-(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)(\d{3})Z$/;

/**
 * Reports whether this node has rejoined the cluster so often recently that it must wait for an operator instead of
 * rejoining again.
 */
export const rejoinsTooOften = ({ rejoinedMs = [] }: Pick<ClusterFile, "rejoinedMs">, nowMs: number): boolean =>
  rejoinedMs.filter((ms) => Math.abs(nowMs - ms) < periodMs).length >= timesMax;

/** Thrown if the node cannot rejoin by itself. It keeps its damaged data until an operator decides what to do. */
class RejoinRejected extends Error {
  override name = "RejoinRefused";
}

/**
 * Asks the leader to accept this node under a new Raft ID, and then moves the damaged data to a separate directory. The
 * data is not touched before the leader accepts, because in a cluster without a leader it may be the last copy. Rejects
 * with `RejoinRejected` if the node cannot rejoin without an operator's help.
 */
export async function rejoinCluster(
  known: ClusterFile & { rejoin: Rejoin },
  options: ServerOptions,
  port: number,
  log: Log,
  signal: AbortSignal,
): Promise<ClusterFile> {
  const { rejoin, rejoinedMs = [] } = known;
  if (rejoinsTooOften(known, options.clock.nowMs()))
    throw new RejoinRejected(`this node's data was damaged ${timesMax + 1} times within an hour (${rejoin.reason})`);
  const peerAddress = options.cluster.peerAddress || known.peerAddress;
  const clientUrl = options.cluster.clientUrl || defaultClientUrl(options, peerAddress, port);
  const node = { id: rejoin.member, name: options.nodeId, peerAddress, clientUrl, ...describeBuild(options) };
  await waitUntilAccepted(
    known,
    { clusterId: known.clusterId, former: known.member, member: node },
    options,
    log,
    signal,
  );
  const moved_to = await setAside(options.dataDir, options.clock.nowMs());
  const { rejoin: _, hasData: __, unsynced: ___, ...rest } = known;
  const file = { ...rest, member: rejoin.member, rejoinedMs: [...rejoinedMs, options.clock.nowMs()] };
  await writeClusterFile(options.dataDir, file);
  log.info("rejoined the cluster; copying the data from the leader", { reason: rejoin.reason, moved_to });
  return file;
}

/** Repeats the rejoin request, with a growing delay, until the leader accepts it or permanently rejects it. */
async function waitUntilAccepted(
  { others = [], key }: ClusterFile,
  request: RejoinRequest,
  { cluster, clock }: ServerOptions,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  const keys = cluster.keys.length > 0 ? cluster.keys : [Buffer.from(key, "hex")];
  const http = new PeerHttp(new TlsLinks({ credentials: { keys } }), clock);
  let lastLogged = { why: "", ms: 0 };
  try {
    for (let pauseMs = pauseMsFirst; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      const response = await askAll(http, others, request);
      signal.throwIfAborted();
      if (response.accepted) return;
      if (response.final) throw new RejoinRejected(response.reason);
      if (response.reason !== lastLogged.why || clock.monotonicMs() - lastLogged.ms > sameReasonMs) {
        lastLogged = { why: response.reason, ms: clock.monotonicMs() };
        log.warn("waiting for the leader to let this node rejoin; the damaged data is kept until then", {
          waits: lastLogged.why,
          runbook: damageRunbook,
        });
      }
      await sleepOrAbort(clock, pauseMs, signal);
    }
  } finally {
    await http.close();
  }
}

/**
 * Sends the rejoin request to one node after another until the leader responds. If a follower responds with the
 * leader's address, that address is tried too.
 */
async function askAll(http: PeerHttp, others: readonly string[], request: RejoinRequest): Promise<RejoinResponse> {
  const targets = [...others];
  let best: RejoinResponse = { accepted: false, reason: "no other node is responding" };
  for (const target of targets) {
    const response = await askToRejoin(http, target, request).catch(() => undefined);
    if (response === undefined) continue;
    if (response.accepted || response.leads) return response;
    best = response;
    if (response.leader !== undefined && !targets.includes(response.leader)) targets.push(response.leader);
  }
  return best;
}

/** Moves the node's data into a new `before-*` directory, and returns its path. It is safe to repeat after a crash. */
export async function setAside(dataDir: string, nowMs: number): Promise<string> {
  const root = resolve(dataDir);
  const target = join(root, `before-${new Date(nowMs).toISOString().replaceAll(/[-:.]/g, "")}`);
  await mkdir(target);
  for (const name of await readdir(root)) {
    if (!isDataFile(name) || clusterFileNames.includes(name)) continue;
    await rename(join(root, name), join(target, name));
  }
  return target;
}

/** Returns the paths of the directories that `setAside` has created. */
export async function formerDataIn(dataDir: string): Promise<string[]> {
  return (await readdir(dataDir)).filter((name) => formerData.test(name)).map((name) => resolve(dataDir, name));
}

/** Deletes the damaged data that this node kept while it was rejoining the cluster. */
export async function deleteFormerData(dataDir: string, nowMs: number, log: Log): Promise<void> {
  for (const path of await formerDataIn(dataDir)) {
    await rm(path, { recursive: true, force: true });
    const duration = durationText(nowMs - Date.parse(basename(path).replace(formerData, "$1-$2-$3:$4:$5.$6Z")));
    log.info("this node has been repaired and is voting again", { deleted: path, duration });
  }
}
