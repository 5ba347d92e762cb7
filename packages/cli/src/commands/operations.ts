import type { AnyCommand, CommandSpec, Flags } from "../command.js";
import { text } from "../command.js";
import { exitCodes, Failure, usageFailure } from "../failure.js";
import type { Session } from "../session.js";
import { durationFlagMs } from "../time.js";
import { jobStates, knownWord } from "../words.js";
import { cluster } from "./cluster.js";

const dividing =
  "Each namespace is stored in one shard; corvo namespaces list shows in which. The number of shards cannot be changed again.";

const backup: CommandSpec = {
  name: "backup",
  args: "<file>",
  group: "Operations",
  summary: "save all data of the running server in one file",
  client: true,
  examples: [
    "corvo backup corvo.backup",
    "corvo backup jobs.json --format json",
    "corvo backup - --format json | jq .jobs",
  ],
  flags: [
    {
      flags: "--format <format>",
      description:
        "archive: everything, checksummed, for corvo restore (default); json: jobs and queues as Corvo v0.3 wrote them",
    },
  ],
  notes: [
    "An archive is as confidential as the server: it contains payloads and hashes of keys. Only its owner can read the file. `-` is standard output.",
    "An archive always contains all namespaces, so it is refused if --namespace, CORVO_NAMESPACE or the context names another one than default. --format json saves the jobs of that namespace.",
  ],
  async run(session, [path], flags) {
    const format = text(flags, "format") ?? "archive";
    if (format !== "archive" && format !== "json")
      throw usageFailure(`--format "${format}" is not supported`, "archive or json");
    const { namespace } = session.client;
    if (format === "archive" && isTenant(namespace))
      throw usageFailure(
        `an archive contains all namespaces, not only ${namespace}`,
        `for the jobs of ${namespace}: --format json; for everything: --namespace default`,
      );
    if (format === "archive" && session.flags.namespace) session.note("An archive contains all namespaces.");
    const answer = await session.client.stream("GET", `/api/v1/admin/backup?format=${format}`);
    if (path === "-") {
      for await (const part of answer as AsyncIterable<Buffer>) session.io.stdout(part);
      return;
    }
    const bytes = await received(session, path, answer as AsyncIterable<Buffer>);
    if (session.object({ path, format, bytes })) return;
    if (session.output === "name") session.line(path);
    else session.did(`Backup written: ${path} (${bytes} bytes)`);
    if (format === "archive" && session.io.stdoutIsTty)
      session.hint(`check it: corvo verify ${path}   ·   restore it: corvo restore ${path} --data-dir DIR`);
  },
};

/** True for a namespace that does not stand for the whole server. */
function isTenant(namespace: string): boolean {
  return namespace !== "" && namespace !== "default";
}

async function received(session: Session, path: string, parts: AsyncIterable<Uint8Array>): Promise<number> {
  try {
    return await session.io.receive(path, parts);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EEXIST")
      throw new Failure(exitCodes.wrongState, `${path} already exists`, {
        hint: "use another name; existing files are not replaced",
      });
    if (code === "ECONNRESET" || message === "aborted")
      throw new Failure(exitCodes.unreachable, "the server closed the connection during the backup", {
        hint: "try again",
      });
    if (code === "ENOENT")
      throw new Failure(exitCodes.notFound, `${path} cannot be written: the directory does not exist`, {
        hint: "create it first: mkdir -p",
      });
    throw new Failure(exitCodes.failed, `${path} cannot be written: ${message}`);
  }
}

const purge: CommandSpec = {
  name: "purge",
  group: "Operations",
  summary: "delete old finished jobs now, to free disk space",
  client: true,
  mutates: true,
  examples: ["corvo purge", "corvo purge --older-than 24h --yes", "corvo purge --older-than 0s --yes"],
  flags: [
    {
      flags: "--older-than <duration>",
      description: "delete jobs that finished longer ago than this, or all with 0s; default: the server's --retention",
    },
  ],
  notes: [
    "Deletes completed, dead and cancelled jobs of all namespaces, and frees the space of jobs that were deleted before. It needs an admin, and it works on a full disk.",
    "The server deletes whole files, so a job stays if it shares its file with a newer job. With --older-than you are asked first, and a script needs --yes.",
  ],
  async run(session, _args, flags) {
    const olderThan = text(flags, "olderThan");
    const ageMs = olderThan === undefined ? undefined : durationFlagMs("--older-than", olderThan);
    const which = ageMs === 0 ? "all finished jobs" : `the jobs that finished more than ${olderThan} ago`;
    if (ageMs !== undefined && !(await session.confirm(`Delete ${which}, including dead ones, in all namespaces?`)))
      return exitCodes.failed;
    const answer = await session.client.call("POST", "/api/v1/admin/purge", {
      body: JSON.stringify({ older_than: olderThan }),
    });
    const { completed = 0, dead = 0, cancelled = 0 } = JSON.parse(answer.text) as Record<string, number>;
    const jobs = Number(completed) + Number(dead) + Number(cancelled);
    session.wrote(
      answer,
      "",
      `Finished jobs purged: ${jobs} (${completed} completed, ${dead} dead, ${cancelled} cancelled)`,
    );
    if (jobs === 0 && ageMs !== 0 && !session.dryRun)
      session.hint(
        "the server deletes only whole files, oldest first, so one job that has to stay keeps the space of many others. " +
          "To free more, make a backup and purge with a shorter --older-than, which also deletes dead jobs",
      );
  },
};

/** Jobs that would have run by themselves. */
const unfinished = "pending,active,retrying,scheduled";

function statesGiven(flags: Flags): string {
  const states = (text(flags, "state") ?? unfinished).split(",").map((state) => state.trim());
  return states.map((state) => knownWord("--state", state, jobStates)).join(",");
}

const restore: CommandSpec = {
  name: "restore",
  args: "<file>",
  group: "Operations",
  summary: "restore a backup into a new data directory, or into a running server",
  client: true,
  mutates: true,
  examples: [
    "corvo restore corvo.backup --data-dir data",
    "corvo restore corvo.backup --data-dir data --raft-shards 4",
    "corvo restore corvo.backup --server http://10.0.0.1:8080 --yes",
    "corvo restore jobs.json",
  ],
  flags: [
    {
      flags: "--data-dir <directory>",
      description:
        "create this data directory, which must be new or empty, without a server; then start: corvo server --data-dir <directory>",
    },
    {
      flags: "--raft-shards <number>",
      description:
        "with --data-dir: distribute the namespaces of a backup with one shard over this many; start the server with the same number",
    },
    {
      flags: "--accept-inconsistent",
      description: "with --data-dir: restore a backup whose checksums are right but whose state fails a check",
    },
    { flags: "--cluster-id <id>", description: "reject a backup of another cluster" },
    {
      flags: "--state <names>",
      description: `of jobs as JSON: those that were in these states, with commas; default: ${unfinished}`,
    },
  ],
  notes: [
    "A backup of everything replaces what the server holds, after a question; a script needs --yes. The old data stays in before-restore of the server's data directory. The backup is read to its end first: a damaged one changes nothing. --dry-run only reads it. The restored node is a cluster of its own. Keys that were revoked after the backup are valid again.",
    "Jobs as JSON (of corvo backup --format json, or of Corvo v0.3) are added to what the server holds, as new jobs. Finished and held ones are left out; --state dead runs the dead ones again.",
  ],
  async run(session, [path], flags) {
    if (!(await session.io.isFile(path))) throw new Failure(exitCodes.notFound, `there is no file ${path}`);
    const cluster = text(flags, "clusterId");
    const directory = text(flags, "dataDir");
    const shards = text(flags, "raftShards");
    const replaces = directory !== undefined || (await holdsEverything(session, path));
    if (replaces && (text(flags, "state") !== undefined || session.flags.namespace))
      throw usageFailure("--state and --namespace need jobs as JSON", "a backup of everything is restored as a whole");
    const accepts = flags.acceptInconsistent === true;
    if (directory !== undefined)
      return await restoreOffline(session, path, directory, { cluster, shards: shardsGiven(shards) }, accepts);
    if (accepts) throw usageFailure("--accept-inconsistent needs --data-dir", "a running server takes no such backup");
    if (shards !== undefined)
      throw usageFailure("--raft-shards needs --data-dir", "a server keeps its number of shards");
    if (replaces && isTenant(session.client.namespace))
      throw usageFailure(
        `a backup of everything replaces all namespaces, not only ${session.client.namespace}`,
        "unset CORVO_NAMESPACE, and use a context without a namespace",
      );
    if (replaces && !(await session.confirm(`Replace everything that ${session.client.server} holds with ${path}?`)))
      return exitCodes.failed;
    const query = new URLSearchParams(replaces ? {} : { state: statesGiven(flags) });
    if (cluster !== undefined) query.set("cluster_id", cluster);
    const answer = await session.client.upload(
      "POST",
      `/api/v1/admin/restore${query.size > 0 ? `?${query}` : ""}`,
      session.io.readParts(path),
    );
    const restored = JSON.parse(answer.text) as Record<string, number | undefined>;
    const skipped = restored.skipped_jobs ? `; ${restored.skipped_jobs} in other states were left out` : "";
    const what =
      restored.live_jobs === undefined
        ? `${restored.restored_jobs} jobs added${skipped}`
        : `${restored.live_jobs} live and ${restored.finished_jobs} finished jobs`;
    session.wrote(answer, path, `Restored: ${what}`);
    for (const warning of (JSON.parse(answer.text) as { warnings?: string[] }).warnings ?? []) session.note(warning);
  },
};

function shardsGiven(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^([1-9]|1[0-6])$/.test(text))
    throw usageFailure(`--raft-shards "${text}" is not supported`, "a number from 1 to 16");
  return Number(text);
}

/** Tells a backup of everything from jobs as JSON, by its first bytes. */
async function holdsEverything(session: Session, path: string): Promise<boolean> {
  for await (const part of session.io.readParts(path) as AsyncIterable<Buffer>)
    return /^(CORVOSEG|\s*\{\s*"archive")/.test(part.toString("latin1", 0, 1024));
  return false;
}

async function restoreOffline(
  session: Session,
  path: string,
  directory: string,
  request: { cluster: string | undefined; shards: number | undefined },
  acceptsInconsistent: boolean,
): Promise<void> {
  const { restoreDirectory, examineBackupFile, RestoreWarnings } = await session.io.load.backups();
  try {
    const asked = { ...request, warnings: new RestoreWarnings(acceptsInconsistent) };
    const found = session.dryRun
      ? await examineBackupFile(path, asked)
      : await restoreDirectory(path, directory, asked);
    for (const warning of asked.warnings.sentences()) session.note(warning);
    if (request.shards !== undefined && request.shards > 1) session.note(dividing);
    const restored = {
      content_digest: found.contentDigest,
      live_jobs: found.liveJobs,
      finished_jobs: found.finishedJobs,
      queues: found.queues,
    };
    if (session.object({ status: "ok", ...restored, cluster_id: found.meta.clusterId, log_index: found.meta.index }))
      return;
    if (session.dryRun) session.did(`${path} can be restored; nothing was changed (dry run)`);
    else session.did(`Restored: ${found.liveJobs} live and ${found.finishedJobs} finished jobs into ${directory}`);
    const shards = request.shards === undefined ? "" : ` --raft-shards ${request.shards}`;
    if (!session.dryRun && session.io.stdoutIsTty) session.hint(`corvo server --data-dir ${directory}${shards}`);
  } catch (error) {
    if (error instanceof Error && error.name === "BackupDamaged")
      throw new Failure(exitCodes.failed, error.message, { hint: "nothing was changed" });
    if (error instanceof Error && ["RestoreRefused", "RestoreImpossible"].includes(error.name))
      throw new Failure(exitCodes.wrongState, error.message);
    throw error;
  }
}

const runtime: CommandSpec = {
  name: "runtime",
  group: "Server",
  summary: "show memory, CPU time and pauses of the server",
  client: true,
  watch: true,
  examples: ["corvo debug runtime", "corvo debug runtime -o json", "corvo debug runtime --server http://10.0.0.1:8080"],
  async run(session) {
    const answer = await session.client.call("GET", "/api/v1/debug/runtime");
    if (session.object(answer.text)) return;
    for (const [name, value] of Object.entries(JSON.parse(answer.text) as Record<string, number>))
      session.line(`${name}: ${value}`);
  },
};

const profile: CommandSpec = {
  name: "profile",
  args: "<file>",
  group: "Server",
  summary: "record where the server spends time or allocates memory",
  client: true,
  examples: [
    "corvo debug profile now.cpuprofile --seconds 10",
    "corvo debug profile now.heapprofile --kind heap",
    "corvo debug profile now.heapsnapshot --kind snapshot",
  ],
  flags: [
    {
      flags: "--kind <kind>",
      description: "cpu (default), heap (allocations) or snapshot (all objects; blocks the server meanwhile)",
    },
    { flags: "--seconds <n>", description: "duration in seconds, 1 to 60 (default 5)" },
  ],
  notes: [
    "Open the file in Chrome: developer tools, Performance or Memory, Load. Needs the role admin. Only one profile at a time.",
  ],
  async run(session, [path], flags) {
    const kind = text(flags, "kind") ?? "cpu";
    const seconds = text(flags, "seconds") ?? "5";
    const answer = await session.client.stream(
      "GET",
      `/api/v1/debug/profile?kind=${encodeURIComponent(kind)}&seconds=${encodeURIComponent(seconds)}`,
      {
        serverWaitMs: 90_000,
      },
    );
    const bytes = await received(session, path, answer as AsyncIterable<Buffer>);
    session.did(`Profile written: ${path} (${bytes} bytes)`);
  },
};

/** Backup, restore, cluster and administration. */
export const operationCommands: readonly AnyCommand[] = [
  backup,
  restore,
  purge,
  cluster,
  { name: "debug", group: "Server", summary: "inspect a server", subcommands: [runtime, profile] },
];
