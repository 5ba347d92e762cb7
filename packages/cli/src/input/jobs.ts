// Resolves the ways in which a user can name jobs: full IDs, ID prefixes, dashboard URLs, UUIDs, and IDs or JSON
// on standard input. It also remembers the most recently enqueued job on disk, so that `@last` can refer to it.

import type { JobSummary } from "@corvo/gen/corvo/rest-types.js";
import { savedTextDecoder } from "@corvo/protocol/saved-text";
import { contextFilePath } from "../core/contexts.js";
import { exitCodes, Failure, ServerError, usageFailure } from "../core/failure.js";
import type { SeenJob } from "../core/seen-job.js";
import type { Session } from "../core/session.js";
import { age } from "../text/format.js";
import { jobStates } from "./values.js";

/** Help text for commands that accept jobs. */
export const jobsNote =
  "You can identify a job by its ID, by a unique prefix of its ID (job_ plus at least 6 characters), by its dashboard URL, or by its key as idempotency:KEY or unique:QUEUE=KEY. Use @last for the job that you most recently enqueued from this machine. Use - to read jobs from standard input, either one ID per line or the output of corvo search. A job that has changed since that search is left alone.";

const wholeId = /^job_[0-9a-f]{26}$/;
/** The ID of a codeQ task is a UUID with the digits of its job. */
const taskId = /^([0-9a-f]{8})-([0-9a-f]{4})-4([0-9a-f]{3})-8([0-9a-f]{3})-([0-9a-f]{8})0000$/i;
/** So is the `MessageId` of an Amazon SQS message, in another layout. */
const messageId = /^([0-9a-f]{8})-([0-9a-f]{4})-([0-9a-f]{4})-([0-9a-f]{4})-([0-9a-f]{6})000000$/i;
const beginning = /^job_([0-9a-f]{0,25})$/;
const charactersMin = 6;
/** The maximum number of jobs that the error for an ambiguous prefix lists. */
const candidatesShown = 5;

/** Resolves arguments to job IDs, in order and without duplicates. `jobsNote` describes the accepted forms. */
export async function jobIds(session: Session, args: readonly string[]): Promise<string[]> {
  const ids: string[] = [];
  for (const arg of args) {
    if (arg !== "-") ids.push(await jobIdOf(session, arg));
    else for (const text of (await onStdin(session)) ?? []) ids.push(await jobIdOf(session, text));
  }
  if (ids.length === 0) session.note("no job ids on standard input: nothing done");
  return [...new Set(ids)];
}

/**
 * Returns the jobs on standard input, without duplicates. A search without matches gives an empty list, and no input at
 * all gives undefined.
 */
export async function jobIdsOnStdin(session: Session): Promise<string[] | undefined> {
  const ids = new Set<string>();
  const texts = session.io.stdinIsTty ? undefined : await onStdin(session);
  for (const text of texts ?? []) ids.add(await jobIdOf(session, text));
  return texts && [...ids];
}

/**
 * Reads job IDs from standard input, either one per line or as the JSON output of a search. Returns undefined for empty
 * input.
 */
async function onStdin(session: Session): Promise<string[] | undefined> {
  const json = new IdsInJson();
  const decode = savedTextDecoder("standard input");
  let plain = "";
  let isJson: boolean | undefined;
  for await (const part of session.io.stdinParts()) {
    const text = decode(part, false);
    isJson ??= /^\s*$/.test(text) ? undefined : /^\s*[[{]/.test(text);
    if (isJson) json.add(Buffer.from(text));
    else plain += text;
  }
  // Reject incomplete input, because the shell does not stop a pipe when an earlier command fails.
  if (!json.isWhole)
    throw usageFailure(
      "the JSON on standard input is incomplete; the previous command in the pipe may have failed",
      "nothing was done",
    );
  if (json.error !== "" && json.ids.length === 0)
    throw usageFailure(`standard input contains an error instead of jobs: ${json.error}`, "nothing was done");
  for (const job of json.seen) session.seenJobs.set(job.id, job);
  if (isJson) return json.ids;
  const lines = (plain + decode(undefined, true)).split("\n");
  const texts = lines.map((line) => line.trim().replace(/^"(.*)"$/, "$1")).filter((line) => line !== "");
  return texts.length > 0 ? texts : undefined;
}

/** The job of a flag or argument that accepts only one. */
export async function singleJobId(session: Session, arg: string): Promise<string> {
  const ids = await jobIds(session, [arg]);
  if (ids.length !== 1) throw usageFailure(`expected exactly one job on standard input, but got ${ids.length}`);
  return ids[0];
}

async function jobIdOf(session: Session, text: string): Promise<string> {
  if (isJobKey(text)) return (await session.client.call("findJob", keyOf(text))).body.id;
  if (text === "@last") return await lastJob(session);
  const page = /^https?:\/\/.*\/jobs\/([^/?#]+)/.exec(text);
  const id = page ? page[1] : text;
  if (id === "" || /[\s/?#{}"]/.test(id)) {
    const what = /[{"]/.test(id) ? "JSON" : `"${id.length > 60 ? `${id.slice(0, 60)}…` : id}"`;
    throw usageFailure(
      `${what} is not a job ID`,
      "job IDs look like job_18a3f7c2e41b9a000000000c41; use -o name to make a command print only IDs",
    );
  }
  const uuid = [taskId, messageId].find((layout) => layout.test(id));
  if (uuid !== undefined) return id.toLowerCase().replace(uuid, "job_$1$2$3$4$5");
  return beginning.test(id) && !wholeId.test(id) ? await resolveIdPrefix(session, id) : id;
}

export const isJobKey = (text: string): boolean => /^(idempotency|unique):/.test(text);

/** Reads `idempotency:KEY` or `unique:QUEUE=KEY`. In the queue's name, `%` and `=` are written as `%25` and `%3D`. */
function keyOf(text: string) {
  const [, queue, key] = /^(?:idempotency:|unique:([^=]+)=)(.+)$/s.exec(text) ?? [];
  if (key === undefined)
    throw usageFailure(`"${text}" lacks its key or its queue`, "write idempotency:KEY or unique:QUEUE=KEY");
  if (queue === undefined) return { idempotency_key: key };
  return { queue: queue.replace(/%(25|3D)/gi, (code) => decodeURIComponent(code)), unique_key: key };
}

/** The job with this ID prefix. If several match, it throws an error that lists them. */
async function resolveIdPrefix(session: Session, text: string): Promise<string> {
  const given = beginning.exec(text)?.[1].length ?? 0;
  if (given < charactersMin)
    throw usageFailure(
      `"${text}" is too short for a job ID prefix: use at least ${charactersMin} characters after job_`,
    );
  const { jobs, total } = await findByIdPrefix(session, text);
  if (jobs.length === 1) return jobs[0].id;
  if (jobs.length === 0)
    throw new Failure(exitCodes.notFound, `no job ID starts with "${text}"`, {
      hint: "corvo list   ·   finished jobs are removed after the server's --retention",
    });
  throw new Failure(exitCodes.notFound, `${total} jobs begin with "${text}"`, {
    detail: candidateLines(session, jobs),
    hint: `use a longer prefix${total > jobs.length ? `, or list all matches: corvo list --job-id-prefix ${text}` : ""}`,
  });
}

async function findByIdPrefix(session: Session, text: string): Promise<{ jobs: JobSummary[]; total: number }> {
  try {
    const { jobs, total } = (await session.client.call("searchJobs", { job_id_prefix: text, limit: candidatesShown }))
      .body;
    return { jobs: jobs ?? [], total };
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    const hint = `pass the full job ID: "${text}" is only a prefix, and the server rejected the search for it`;
    throw new Failure(error.exitCode, error.message, { hint });
  }
}

function candidateLines(session: Session, jobs: readonly JobSummary[]): string[] {
  const wide = (of: (job: JobSummary) => string): number => Math.max(...jobs.map((job) => of(job).length));
  const queues = wide((job) => job.queue);
  const states = wide((job) => job.state);
  return jobs.map(
    (job) =>
      `  ${job.id}  ${job.queue.padEnd(queues)}  ${job.state.padEnd(states)}  ${age(job.created_at ?? "", session.io.nowMs())}`,
  );
}

const [quote, backslash, openBrace, closeBrace, openBracket, closeBracket, comma, colon] = Buffer.from('"\\{}[],:');
/** Strings are truncated to this length, because no field name or ID is longer. */
const textBytesMax = 200;

/**
 * Finds jobs in JSON of any length, read in chunks: the output of a search contains payloads, which are ignored. A job
 * is an outermost object with a field `id` or `job_id`: the object itself, an element of an array, or an element of an
 * array in an object.
 */
export class IdsInJson {
  readonly ids: string[] = [];
  /** What the input says about each job that it shows with a state. */
  readonly seen: SeenJob[] = [];
  private job: SeenJob | undefined;
  /** The name of the job's field whose value is being read, at any depth. */
  private field = "";
  /** The error that the input contains instead of jobs: the field `error` of an error response. */
  error = "";
  /** The opening characters of the objects and arrays that are not closed yet. */
  private readonly open: number[] = [];
  /** The nesting depth of the current job. IDs at a greater depth belong to its payload or errors, and are ignored. */
  private idDepth = 0;
  private text: number[] | undefined;
  private escaped = false;
  private name = "";
  private isValue = false;

  add(part: Uint8Array): void {
    for (let i = 0; i < part.length; i++) {
      const byte = part[i];
      if (this.text === undefined) this.outside(byte);
      else if (this.escaped) this.escaped = false;
      else if (byte === backslash) this.escaped = true;
      else if (byte === quote) this.endText(this.text);
      else if (this.text.length < textBytesMax) this.text.push(byte);
    }
  }

  /** Is false if the input stopped in the middle of a value. */
  get isWhole(): boolean {
    return this.text === undefined && this.open.length === 0;
  }

  private outside(byte: number): void {
    if (byte === quote) this.text = [];
    else if (byte === colon) this.isValue = true;
    else if (byte === comma) this.isValue = false;
    else if (byte === openBrace || byte === openBracket) {
      this.open.push(byte);
      this.isValue = false;
    } else if (byte === closeBrace || byte === closeBracket) {
      this.open.pop();
      this.isValue = false;
      if (this.open.length < this.idDepth) this.idDepth = 0;
    }
  }

  private endText(bytes: readonly number[]): void {
    this.text = undefined;
    const depth = this.open.length;
    const isInHold = this.field === "holds" && this.idDepth !== 0 && depth === this.idDepth + 2;
    const isTooDeep = this.idDepth === 0 ? depth > 3 : depth > this.idDepth && !isInHold;
    if (this.open[depth - 1] !== openBrace || isTooDeep) return;
    const text = Buffer.from(bytes).toString("latin1");
    if (!this.isValue) {
      this.name = text;
      if (!isInHold) this.field = text;
    } else if (this.idDepth !== 0) this.noteFact(this.job!, isInHold ? `holds.${this.name}` : this.name, text);
    else if (this.name === "error" && depth === 1) this.error = text;
    else if (this.name === "id" || this.name === "job_id") {
      this.ids.push(text);
      this.job = { id: text };
      this.idDepth = depth;
    }
  }

  private noteFact(job: SeenJob, name: string, text: string): void {
    if (name === "started_at") job.started_at = text;
    else if (name === "holds.id") job.hold_id ??= text;
    else if (name === "state" && job.state === undefined && jobStates.some((state) => state === text)) {
      job.state = text;
      this.seen.push(job);
    }
  }
}

/** Returns the path of the file that stores the last job's server and ID, next to the config file. */
function lastJobPath(session: Session): string | undefined {
  return contextFilePath(session.io)?.replace(/[^/]*$/, "last-job");
}

/** Saves an ID for `@last`. Failures are ignored, because the job was added. */
export async function rememberJob(session: Session, id: string): Promise<void> {
  const path = lastJobPath(session);
  if (path === undefined || session.dryRun || id === "") return;
  await session.io.writeFile(path, `${session.client.server} ${id}\n`).catch(() => {});
}

/** The job of `@last`. Rejected if it belongs to another server. */
export async function lastJob(session: Session): Promise<string> {
  const path = lastJobPath(session);
  if (path === undefined)
    throw usageFailure("@last is not available because there is no config directory", "set HOME or CORVO_CONFIG_DIR");
  const [server, id] = (await session.io.readFile(path).catch(() => "")).trim().split(" ");
  if (!server || !id)
    throw usageFailure(
      "@last is not available because you have not enqueued a job from this machine yet",
      "corvo enqueue emails.send '{}'",
    );
  if (server !== session.client.server)
    throw usageFailure(
      `@last refers to job ${id} on ${server}, but you are connected to ${session.client.server}`,
      `--server ${server}`,
    );
  return id;
}
