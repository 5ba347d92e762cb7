// `corvo verify` checks a data directory or a backup for corruption, without a running server.

import type { CommandSpec } from "../core/command.js";
import { exitCodes, Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { printTable } from "../output/table.js";
import { plural } from "../text/format.js";
import {
  continuousBackupFlags,
  continuousBackupNote,
  isContinuousBackup,
  verifyContinuous,
} from "./continuous-backup.js";

type Report = Awaited<ReturnType<Awaited<ReturnType<Session["io"]["load"]["storage"]>>["verifyDataDirectory"]>>;

export const verify: CommandSpec = {
  name: "verify",
  args: "<directory-or-backup>",
  summary: "check a stopped server's data directory, or a backup, for corruption",
  offline: true,
  examples: [
    "corvo verify data",
    "corvo verify /var/lib/corvo --repair",
    "corvo verify corvo.backup",
    "corvo verify s3://acme/corvo",
    "corvo verify data -o json",
  ],
  flags: [
    {
      flags: "--repair",
      description: "repair the problems that can be fixed without losing acknowledged data",
    },
    ...continuousBackupFlags,
  ],
  notes: [
    "The exit code is 0 if all data is intact or was repaired, and 1 if damage remains. For each problem, the output shows where it is, what was lost and what to do next. Use -o name to list only the damaged files.",
    `${continuousBackupNote} The command rehearses a restore in the folder that TMPDIR names, and checks every object that this restore needs.`,
  ],
  async run(session, [directory], flags) {
    if (isContinuousBackup(directory, flags)) return await verifyContinuous(session, directory, flags);
    const repair = flags.repair === true;
    if (await session.io.isFile(directory)) return await verifyBackup(session, directory);
    const report = await check(session, directory, repair);
    const left = report.problems.filter((problem) => problem.repaired !== true).length;
    if (session.output === "name") session.lines([...new Set(report.problems.map((problem) => problem.path))]);
    else if (!session.object(report)) print(session, report);
    if (left === 0) return;
    throw new Failure(exitCodes.failed, `${directory} is damaged: ${left} ${left === 1 ? "problem" : "problems"}`, {
      hint: repair
        ? 'this cannot be repaired without losing data; see the "next" line under each problem for your options'
        : `copy the directory first, then run: corvo verify ${directory} --repair`,
    });
  },
};

/** Reads all data and rebuilds the state in memory, like a restore. */
async function verifyBackup(session: Session, path: string): Promise<void> {
  const { examineBackupFile } = await session.io.load.backups();
  try {
    const found = await examineBackupFile(path);
    const { meta, ...rest } = found;
    if (found.damagedRecords > 0)
      session.note(
        `warning: the backup lacks ${plural(found.damagedRecords, "record")} that the server's disk had damaged`,
      );
    if (session.object({ path, intact: true, ...meta, ...rest })) return;
    if (session.output === "name") return;
    session.line(
      `${session.colors.green("intact")}  ${found.liveJobs} live and ${plural(found.finishedJobs, "finished job")} in ${plural(found.queues, "queue")}, log index ${meta.index} of cluster ${meta.clusterId}, content ${found.contentDigest}`,
    );
  } catch (error) {
    if (!(error instanceof Error) || !["BackupDamaged", "RestoreRefused"].includes(error.name)) throw error;
    throw new Failure(exitCodes.failed, error.message, { hint: "create a new backup: corvo backup create FILE" });
  }
}

async function check(session: Session, directory: string, repair: boolean): Promise<Report> {
  const { verifyDataDirectory } = await session.io.load.storage();
  let report: Report;
  try {
    report = await verifyDataDirectory(directory, { repair });
  } catch (error) {
    if (error instanceof Error && error.name === "DataDirectoryError")
      throw new Failure(exitCodes.wrongState, error.message);
    throw error;
  }
  if (report.files.length === 0)
    throw new Failure(exitCodes.notFound, `${directory} is not a Corvo data directory`, {
      hint: "pass the directory that the server uses as its --data-dir",
    });
  return report;
}

function print(session: Session, report: Report): void {
  const { red, green, yellow } = session.colors;
  printTable(
    session,
    [
      { title: "FILE", value: (file) => file.path },
      { title: "KIND", value: (file) => file.kind },
      { title: "RECORDS", value: (file) => file.records },
      { title: "BYTES", value: (file) => file.bytes },
    ],
    report.files,
  );
  session.line("");
  for (const { path, record, offset, what, lost, next, repaired, repair } of report.problems) {
    const where = `${path} at offset ${offset}${record === undefined ? "" : ` (record ${record})`}`;
    session.line(`${repaired ? yellow("repaired") : red("damaged")}  ${where}: ${what}${repair ? `; ${repair}` : ""}`);
    session.line(`          lost: ${lost}`);
    session.line(`          next: ${next}`);
  }
  const { files, records, bytes } = report.totals;
  const span =
    report.log && report.log.lastIndex < report.log.firstIndex
      ? "empty"
      : `${report.log?.firstIndex} to ${report.log?.lastIndex}`;
  const log = report.log ? `, log ${span}, ${report.log.sealed ? "cleanly stopped" : "not cleanly stopped"}` : "";
  if (report.problems.length === 0)
    session.line(`${green("intact")}  ${plural(files, "file")}, ${plural(records, "record")}, ${bytes} bytes${log}`);
}
