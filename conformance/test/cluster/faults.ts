import {
  closeSync,
  cpSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { clusterFileName, readClusterFile, writeClusterFile } from "../../../server/src/cluster/cluster-file.js";
import { longLivedMark } from "../kill/load.js";
import { type MachineFault, machineFaults, strikeMachine } from "./machine-faults.js";
import { type ClusterNode, leadersOfShards, until } from "./nodes.js";
import type { Pace } from "./pace.js";

/** What happens to a cluster under load. `rolledBack` loses acknowledged jobs: it shows that the checks notice. */
export type Fault = "killed" | "paused" | "lost" | "oldDisk" | "powerCut" | "rolledBack" | Damage | MachineFault;
type Damage = "flipped" | "cut" | "deleted" | "valueFlipped";

/** Lists the faults that a cluster must survive. Some need each node to run on a machine of its own. */
export function availableFaults(hasMachines: boolean): Fault[] {
  const anywhere: Fault[] = ["killed", "paused", "lost", "oldDisk", "powerCut", "flipped", "cut", "deleted"];
  return [...anywhere, "valueFlipped", ...(hasMachines ? machineFaults : [])];
}

/** What clients have added so far: jobs with the numbers of their requests, and the next number. */
interface Added {
  readonly jobs: ReadonlyMap<string, { n: number }>;
  readonly next: number;
}

export const dataDirOf = (node: ClusterNode): string =>
  join(node.folder, String(/--data-dir (\S+)/.exec(node.command)?.[1]));

/** The node that a fault strikes. */
export interface Target {
  node: ClusterNode;
  /** The shards that it leads. */
  shards: number[];
}

/** Half of the targets are the leader of a random shard, and the others are a random node. */
export async function chooseTarget(nodes: readonly ClusterNode[], random: () => number): Promise<Target> {
  const [byRole, which] = [random(), random()];
  const leaders = await leadersOfShards(nodes);
  const candidates = byRole < 0.5 ? leaders : nodes;
  const node = candidates[Math.floor(which * candidates.length)];
  return { node, shards: leaders.flatMap((leader, shard) => (leader === node ? [shard] : [])) };
}

/** Applies the fault and starts what it stopped. Resolves with a description. */
export async function strike(
  fault: Fault,
  { node, shards }: Target,
  nodes: readonly ClusterNode[],
  random: () => number,
  history: Added,
  pace: Pace,
): Promise<string> {
  const [first, second, third] = Array.from({ length: 3 }, random);
  const role = shards.length === 0 ? "a follower" : `the leader of shard ${shards.join(" and ")}`;
  const name = `node ${nodes.indexOf(node) + 1} (${role})`;
  // A full disk needs writes that use up the reserves. Some stalled nodes shall fall behind as far as possible.
  if (fault !== "diskFull" && (fault !== "stalled" || third >= 0.25)) pace.slowSoon();
  switch (fault) {
    case "killed":
      await node.kill();
      await sleep(first * 1500);
      await node.start();
      return `${name} killed`;
    case "paused":
      node.process.child.kill("SIGSTOP");
      await sleep(500 + first * 3500);
      node.process.child.kill("SIGCONT");
      return `${name} paused`;
    case "lost":
      await node.kill();
      await joinedAgain(node, nodes);
      return `${name} lost its data`;
    case "flipped":
    case "cut":
    case "deleted":
    case "valueFlipped": {
      await node.kill();
      await forgetRepairs(dataDirOf(node));
      const damage =
        fault === "valueFlipped"
          ? (flipInArchive(dataDirOf(node), longLivedMark, first) ?? "no payload is in its archive yet")
          : damaged(dataDirOf(node), fault, [first, second, third]);
      await startedWithChangedFiles(node);
      return `${name}: ${damage}`;
    }
    case "oldDisk":
      await givenOldDisk(node, history);
      return `${name} got an old copy of its disk`;
    case "powerCut":
      await Promise.all(nodes.map((one) => one.kill()));
      for (const one of nodes) one.machine?.disk.cutPower();
      await Promise.all(nodes.map((one) => one.start()));
      return node.machine ? "all lost their power" : "all killed at once";
    case "rolledBack":
      await rolledBack(nodes, history);
      return "all put back to an old copy of their data";
    default: {
      const others = nodes.filter((one) => one !== node);
      const how = await strikeMachine(fault, node, others, [first, second]);
      const hasExited = fault === "diskFull" && (await startedAfterReserve(node));
      return `${name} ${fault}, ${how}${hasExited ? ", beyond its reserve" : ""}`;
    }
  }
}

/** A node exits when its disk is full and its reserve is used up. Starts it again, as a service manager does. False: it had enough. */
async function startedAfterReserve(node: ClusterNode): Promise<boolean> {
  if (!node.process.lines.some((line) => /msg="exiting .*no space left/i.test(line))) return false;
  await node.process.exit;
  await node.start();
  return true;
}

/** A later power cut must not undo what the test did to the files. */
async function startedWithChangedFiles(node: ClusterNode): Promise<void> {
  node.machine?.disk.sync();
  await node.start();
}

/** Deletes the data of a stopped node, which joins by another one. */
async function joinedAgain(node: ClusterNode, nodes: readonly ClusterNode[]): Promise<void> {
  rmSync(dataDirOf(node), { recursive: true, force: true });
  const other = nodes.find((one) => one !== node);
  const rest = node.command.replace(/ --bootstrap(=false)?| --join \S+/g, "");
  node.command = `${rest} --bootstrap=false --join ${other?.url}`;
  await startedWithChangedFiles(node);
}

/** Inverts 64 bytes of one file, cuts it off, or deletes it. Each kind of file is as likely. Three numbers from 0 to 1 choose. */
function damaged(dir: string, how: Damage, [kind, which, place]: readonly number[]): string {
  const files = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((path) => {
    const found = statSync(join(dir, path));
    return found.isFile() && found.size > 0;
  });
  const kinds = [...new Set(files.map(kindOf))].sort();
  const chosen = files.filter((path) => kindOf(path) === kinds[Math.floor(kind * kinds.length)]).sort();
  const name = chosen[Math.floor(which * chosen.length)];
  const path = join(dir, name);
  const { size } = statSync(path);
  const at = Math.floor(place * size);
  if (how === "deleted") rmSync(path);
  else if (how === "cut") truncateSync(path, at);
  else invert(path, at, Math.min(64, size - at));
  return `${name} (${size} bytes) ${how}${how === "deleted" ? "" : ` at ${at}`}`;
}

/**
 * Inverts a byte of a stored value that contains `text`. A number from 0 to 1 chooses the archive segment. Returns a
 * description, or undefined if no segment has the text.
 */
export function flipInArchive(dir: string, text: string, which: number): string | undefined {
  const found = readdirSync(dir, { recursive: true, encoding: "utf8" })
    .filter((name) => /archive\/\d+\.seg$/.test(name))
    .sort()
    .map((name) => ({ name, at: readFileSync(join(dir, name)).indexOf(text) }))
    .filter(({ at }) => at >= 0);
  if (found.length === 0) return undefined;
  const { name, at } = found[Math.floor(which * found.length)];
  invert(join(dir, name), at, 1);
  return `a payload in ${name} flipped at ${at}`;
}

function invert(path: string, at: number, length: number): void {
  const handle = openSync(path, "r+");
  const bytes = Buffer.alloc(length);
  readSync(handle, bytes, 0, length, at);
  const inverted = bytes.map((byte) => ~byte);
  writeSync(handle, inverted, 0, length, at);
  closeSync(handle);
}

/** Files whose names differ only in digits are of one kind. */
const kindOf = (path: string): string => path.replaceAll(/\d+/g, "0");

/** A person would have to help a member whose data are damaged again and again. */
async function forgetRepairs(root: string): Promise<void> {
  const paths = readdirSync(root, { recursive: true, encoding: "utf8" });
  for (const path of paths.filter((one) => basename(one) === clusterFileName)) {
    const dir = join(root, dirname(path));
    const file = await readClusterFile(dir);
    if (file !== undefined) await writeClusterFile(dir, { ...file, rejoinedMs: [] });
  }
}

/** A node gets an old copy of its disk, without some jobs that it has acknowledged. */
async function givenOldDisk(node: ClusterNode, history: Added): Promise<void> {
  const dir = dataDirOf(node);
  await node.kill();
  await forgetRepairs(dir);
  cpSync(dir, `${dir}.old`, { recursive: true });
  await startedWithChangedFiles(node);
  const before = history.jobs.size;
  await until(async () => history.jobs.size > before + 10);
  await node.kill();
  rmSync(dir, { recursive: true });
  renameSync(`${dir}.old`, dir);
  await startedWithChangedFiles(node);
}

async function rolledBack(nodes: readonly ClusterNode[], history: Added): Promise<void> {
  const again = () => Promise.all(nodes.map((node) => node.start()));
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) cpSync(dataDirOf(node), `${dataDirOf(node)}.old`, { recursive: true });
  // Only jobs that are sent from now on are surely missing in the copy: an earlier one can be in it without a response.
  const firstNew = history.next;
  await again();
  // A job that may have expired or been deleted would not be missed.
  await until(async () => [...history.jobs.values()].filter(({ n }) => n >= firstNew).length >= 10);
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) {
    rmSync(dataDirOf(node), { recursive: true });
    cpSync(`${dataDirOf(node)}.old`, dataDirOf(node), { recursive: true });
  }
  await again();
}
