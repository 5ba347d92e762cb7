// Checks this machine for `corvo doctor`: the server's configuration, its data directory and the free disk space.

import type { Session } from "../core/session.js";
import { byteText } from "../text/format.js";
import { type Finding, fail, ok, warn } from "./finding.js";

/** With less free space, a server soon uses up its reserve and rejects new jobs. A very small disk has a smaller reserve. */
const freeBytesMin = 256 * 1024 * 1024;

export interface Wanted {
  /** The data directory to check. It defaults to the one in the server's configuration, or `data`. */
  dataDir: string | undefined;
  config: string | undefined;
}

/** Checks what a server would find on this machine: settings, data directory, free space. */
export async function machineChecks(session: Session, wanted: Wanted): Promise<Finding[]> {
  const findings = [program(session)];
  const settings = await readSettings(session, wanted);
  findings.push(...settings.findings);
  findings.push(
    ...(await dataDirectory(session, wanted.dataDir ?? settings.dataDir ?? "data", wanted.dataDir !== undefined)),
  );
  return findings;
}

function program(session: Session): Finding {
  return ok("program", `Node ${session.io.machine.version}`);
}

/** The settings of `corvo server` from file and environment. */
async function readSettings(session: Session, { config }: Wanted): Promise<{ findings: Finding[]; dataDir?: string }> {
  const { resolveServerOptions } = await session.io.load.server();
  const path = config ?? session.io.env.CORVO_CONFIG;
  // Commands such as `corvo undelete` read the endpoint too, so by itself it is not a setting of the server.
  const { CORVO_BACKUP_ENDPOINT: _, ...withoutEndpoint } = session.io.env;
  const env = withoutEndpoint.CORVO_BACKUP_URL ? session.io.env : withoutEndpoint;
  try {
    const { dataDir } = resolveServerOptions(config === undefined ? {} : { config }, env);
    return {
      findings: [
        ok("settings", `${path ? `${path} and the environment are` : "the environment is"} valid for corvo server`),
      ],
      dataDir,
    };
  } catch (error) {
    if (!(error instanceof Error) || error.name !== "OptionError") throw error;
    const hint =
      "see corvo server --help; this check reads the environment and the configuration file, but not the flags of a running server";
    return { findings: error.message.split("\n").map((line) => fail("settings", line, hint)) };
  }
}

async function dataDirectory(session: Session, path: string, named: boolean): Promise<Finding[]> {
  const { io } = session;
  const room = await io.machine.room(path);
  if (room === undefined) {
    if (!named)
      return [
        ok(
          "data",
          `no data directory here (${path}): to check its disk, run this where the server runs, or pass --data-dir`,
        ),
      ];
    return [
      fail(
        "data",
        `there is no directory ${path}`,
        "pass the server's --data-dir; the server creates this directory when it first starts",
      ),
    ];
  }
  const findings: Finding[] = [];
  const directories = await serverDirectories(session, path);
  if (directories.length === 0)
    findings.push(
      warn(
        "data",
        `${path} is not a Corvo data directory`,
        "pass the directory that the server uses as its --data-dir",
      ),
    );
  for (const directory of directories) findings.push(await usage(session, directory));
  if (!room.writable)
    findings.push(
      fail("data", `${path} cannot be written to by this user`, "run the server as the owner of the directory"),
    );
  if (room.kind === "memory")
    findings.push(
      warn(
        "data",
        `${path} is on an in-memory file system, so a reboot erases it`,
        "move the data directory to a disk",
      ),
    );
  if (room.kind === "network")
    findings.push(
      warn(
        "data",
        `${path} is on a network file system`,
        "use a local disk, because file locks and fsync may be unreliable over a network",
      ),
    );
  const space = `${byteText(room.freeBytes)} of ${byteText(room.totalBytes)} are free at ${path}`;
  findings.push(
    room.freeBytes < Math.min(freeBytesMin, room.totalBytes / 5)
      ? fail(
          "room",
          space,
          "free some space, or enlarge the disk",
          "docs/operations/troubleshooting.md#the-disk-is-filling-up",
        )
      : ok("room", space),
  );
  return findings;
}

/** Returns `path` if a server stores its data there, and otherwise the data directories in it, such as `data/node-1`. */
async function serverDirectories({ io }: Session, path: string): Promise<string[]> {
  const holdsData = async (directory: string): Promise<boolean> =>
    (await io.machine.namesIn(directory)).some((name) =>
      /^(identity|hard-state|shards\.json|cluster\.json)$/.test(name),
    );
  if (await holdsData(path)) return [path];
  const found: string[] = [];
  for (const name of await io.machine.namesIn(path))
    if (await holdsData(`${path}/${name}`)) found.push(`${path}/${name}`);
  return found;
}

/** Says which process uses a data directory. If none does, this looks for the reason why its server may not start. */
async function usage(session: Session, path: string): Promise<Finding> {
  const { io } = session;
  try {
    if (await hasDiverged(session, path))
      return fail(
        "data",
        `the node in ${path} has stopped, because it holds committed entries that the leader lacks`,
        "do not delete this directory, which may hold the only copy of acknowledged jobs",
        "docs/operations/troubleshooting.md#a-node-has-diverged",
      );
    const user = await io.machine.userOf(path);
    if (user !== undefined) return ok("data", `${path} is in use by ${user}`);
    const { problems } = await (await io.load.storage()).verifyDataDirectory(path);
    const damage = problems.find(({ harmless }) => !harmless);
    if (damage === undefined) return ok("data", `no server is using ${path}, and its files are intact`);
    return fail(
      "data",
      `no server is using ${path}, and its files are damaged: ${damage.path}: ${damage.what}`,
      `keep a copy of the directory. A node of a cluster repairs itself when you start it; otherwise see corvo verify ${path}`,
      "docs/operations/troubleshooting.md#a-node-is-damaged",
    );
  } catch (error) {
    return warn(
      "data",
      `${path} cannot be checked: ${(error as Error).message}`,
      "run this as the owner of the directory",
    );
  }
}

/** A node that has diverged notes this in the `cluster.json` of the shard. */
async function hasDiverged({ io }: Session, path: string): Promise<boolean> {
  const shards = (await io.machine.namesIn(path)).filter((name) => name.startsWith("shard-"));
  const files = [path, ...shards.map((name) => `${path}/${name}`)].map((directory) => `${directory}/cluster.json`);
  const texts = await Promise.all(files.map((file) => io.readFile(file).catch(() => "")));
  return texts.some((text) => text.includes('"diverged":'));
}
