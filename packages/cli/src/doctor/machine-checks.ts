import { byteText } from "../byte-text.js";
import type { Session } from "../session.js";
import { type Finding, fail, ok, warn } from "./finding.js";

const mib = 1024 * 1024;
/** Below this, the server's reserve is soon used up, and it rejects new jobs. */
const freeBytesMin = 256 * mib;
/** Below this, free space needs attention. */
const freeBytesLow = 2048 * mib;

export interface Wanted {
  /** Undefined: from the settings, or `data`. */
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
  try {
    const { dataDir } = resolveServerOptions(config === undefined ? {} : { config }, session.io.env);
    return {
      findings: [
        ok("settings", `${path ? `${path} and the environment are` : "the environment is"} valid for corvo server`),
      ],
      dataDir,
    };
  } catch (error) {
    if (!(error instanceof Error) || error.name !== "OptionError") throw error;
    return {
      findings: error.message
        .split("\n")
        .map((line) => fail("settings", line, "corvo server --help lists the flags; settings are named like them")),
    };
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
      fail("data", `there is no directory ${path}`, "give the server's --data-dir; it is made at the first start"),
    ];
  }
  const findings: Finding[] = [];
  if (!(await io.isFile(`${path}/identity`)) && !(await io.isFile(`${path}/shards.json`)))
    findings.push(warn("data", `${path} holds no files of a server`, "give the server's --data-dir"));
  else findings.push(await usage(session, path));
  if (!room.writable)
    findings.push(
      fail("data", `${path} cannot be written to by this user`, "run the server as the owner of the directory"),
    );
  if (room.kind === "memory")
    findings.push(warn("data", `${path} is in memory: a restart of the machine loses it`, "put it on a disk"));
  if (room.kind === "network")
    findings.push(
      warn("data", `${path} is on a network file system`, "a local disk: locks and syncs may not hold there"),
    );
  findings.push(freeRoom(path, room));
  return findings;
}

async function usage(session: Session, path: string): Promise<Finding> {
  try {
    const user = await session.io.machine.userOf(path);
    return ok(
      "data",
      user === undefined
        ? `no server runs on ${path}; check its files: corvo verify ${path}`
        : `${path} is in use by ${user}`,
    );
  } catch (error) {
    return warn(
      "data",
      `the lock of ${path} cannot be read: ${(error as Error).message}`,
      "run this as the owner of the directory",
    );
  }
}

function freeRoom(path: string, { freeBytes, totalBytes }: { freeBytes: number; totalBytes: number }): Finding {
  const words = `${byteText(freeBytes)} of ${byteText(totalBytes)} are free at ${path}`;
  const advice = "free space or move the directory: a full disk takes no new jobs";
  if (freeBytes < freeBytesMin) return fail("room", words, advice);
  return freeBytes < freeBytesLow ? warn("room", words, advice) : ok("room", words);
}
