// Receives a restore over HTTP: validates its query parameters, and recognizes from the first bytes whether the body is
// an archive or JSON.

import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { backupMagic } from "@corvo/storage";
import { BodyBuffer, type Call, type NodeRequest, type RpcError, rejected } from "@corvo/transport";
import { assertCaller } from "../rpc/admin-caller.js";
import { untilAborted } from "../rpc/service.js";
import { ArchiveInJson } from "./complete-backup.js";
import type { BackupDeps } from "./deps.js";
import { invalid } from "./import-file.js";
import { asRefusal, IncomingBackup } from "./restore.js";

/**
 * The maximum size of an uploaded JSON export, which is held in memory. It is a quarter of the memory budget that all
 * request bodies share, so that other callers still have room.
 */
const jsonBytesMax = 64 * 1024 * 1024;

/** Takes the next chunk of an uploaded body, and yields the bytes of the backup archive that the chunk contains. */
type ReadArchive = (part: Buffer) => Iterable<Uint8Array>;

/**
 * Receives the body of a restore request, which can be a binary backup, the same backup wrapped in JSON, or a JSON
 * export of jobs. The format is detected from the first bytes, regardless of the Content-Type. With `jobsOnly`, a
 * backup inside the JSON is ignored. `hold` is called to reserve memory for the bytes that are buffered, and the caller
 * must release that memory afterwards.
 */
export async function receiveBackup(
  context: BackupDeps,
  req: NodeRequest,
  caller: Call,
  options: {
    jobsOnly: boolean;
    hold: (bytes: number) => void;
    mayImport: () => Promise<unknown>;
    mayReplace: () => Promise<unknown>;
  },
): Promise<IncomingBackup | { json: Buffer }> {
  const held = new BodyBuffer();
  let read: ReadArchive | "jobs" | undefined;
  let incoming: IncomingBackup | undefined;
  const check = (): void =>
    assertCaller(context, caller, AdminService.method[incoming === undefined ? "importJobs" : "restore"]);
  try {
    for await (const chunk of untilAborted(caller, req as AsyncIterable<Buffer>)) {
      check();
      let part = chunk;
      if (incoming === undefined) {
        if (held.length + chunk.length > jsonBytesMax) throw tooLarge();
        held.add(chunk, jsonBytesMax);
        options.hold(held.held);
        if (read === "jobs") continue;
        part = bufferOf(held.take());
        held.add(part);
        const found = contentOf(part, options.jobsOnly);
        if (found === "more") continue;
        if (found === "jobs") {
          read = found;
          continue;
        }
        await options.mayReplace();
        const plain = part === found.rest;
        incoming = await IncomingBackup.begin(context, caller, plain ? Number(req.headers["content-length"] ?? 0) : 0);
        read = found.read;
        part = found.rest;
        held.take();
        options.hold(0);
      }
      for (const piece of (read as ReadArchive)(part)) await incoming.write(piece);
    }
    check(); // The body is incomplete if the call was aborted.
    // Access is checked again, because the key may have been revoked during a long upload.
    await (incoming === undefined ? options.mayImport() : options.mayReplace());
    return incoming ?? { json: bufferOf(held.take()) };
  } catch (cause) {
    await incoming?.end();
    throw asRefusal(cause);
  }
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

function contentOf(first: Buffer, jobsOnly: boolean): { read: ReadArchive; rest: Buffer } | "jobs" | "more" {
  if (first.length >= 2 && first[0] === 0x1f && first[1] === 0x8b)
    throw rejected("INVALID_MESSAGE", "The file is compressed. Decompress it with gunzip, then restore the result.");
  const begin = first.toString("latin1", 0, backupMagic.length);
  if (begin === backupMagic) return { read: (part) => [part], rest: first };
  if (backupMagic.startsWith(begin)) return "more";
  const json = jobsOnly ? undefined : ArchiveInJson.begins(first);
  if (json === undefined) return "jobs";
  return json === "more" ? json : { read: (part) => json.reader.read(part), rest: first.subarray(json.offset) };
}

const tooLarge = (): RpcError =>
  rejected(
    "TOO_LARGE",
    "A JSON export can be at most 64 MiB. Import the jobs in several parts, or use a full backup (format=archive).",
    {
      restStatus: 413,
    },
  );

/**
 * The kind of upload: `json` for exported jobs that are added to the server, or `archive` for a full backup that
 * replaces all data.
 */
export type Content = "json" | "archive";

/** Lists the query parameters that apply to each kind of upload. */
const parameters: Record<Content, readonly string[]> = {
  json: ["validate_only", "format", "namespace", "state", "skip_workflows"],
  archive: ["validate_only", "format", "cluster_id"],
};

/**
 * Parses the query parameters of a restore request. A parameter that would have no effect is rejected instead of
 * ignored, because the caller may be relying on it to limit what the restore changes.
 */
export class RestoreQuery {
  readonly validateOnly: boolean;
  readonly namespace: string;
  readonly state: readonly string[];
  readonly skipWorkflows: boolean;
  readonly cluster: string | undefined;
  /** Whether to import only the list of jobs in a JSON backup, and ignore the full backup in its `archive` field. */
  readonly jobsOnly: boolean;

  constructor(private readonly query: URLSearchParams) {
    checkParameters(query, [...parameters.json, ...parameters.archive]);
    for (const name of ["validate_only", "skip_workflows"])
      if (!["", "true", "false"].includes(query.get(name) ?? "false"))
        throw invalid(`${name} must be true or false`, name);
    if (!Object.hasOwn(parameters, query.get("format") ?? "json"))
      throw invalid("format must be json or archive", "format");
    this.validateOnly = isDryRun(query);
    this.namespace = query.get("namespace") ?? "";
    this.state = query.get("state")?.split(",") ?? [];
    this.skipWorkflows = query.get("skip_workflows") === "true";
    this.cluster = query.get("cluster_id") ?? undefined;
    this.jobsOnly = this.namespace !== "" || query.get("format") === "json";
  }

  /** Throws if the request has a query parameter that does not apply to this kind of upload. */
  assertFits(content: Content): void {
    const what = content === "json" ? "a JSON export of jobs" : "a full backup, which replaces all data";
    for (const [name, value] of this.query)
      if (!parameters[content].includes(name) || (name === "format" && value !== content))
        throw invalid(`${name}=${value.slice(0, 64)} does not apply to ${what}. Remove the parameter.`, name);
  }
}

/**
 * Rejects unknown, repeated and empty query parameters. Ignoring a mistyped filter, for example, could make the request
 * affect more data than the caller intended.
 */
export function checkParameters(query: URLSearchParams, known: readonly string[]): void {
  for (const [name, value] of query) {
    if (!known.includes(name))
      throw invalid(
        `Unknown query parameter "${name.slice(0, 32)}". Check its spelling, or remove it.`,
        name.slice(0, 32),
      );
    if (query.getAll(name).length > 1)
      throw invalid(`The query parameter ${name} appears twice. Send it only once.`, name);
    if (value === "" && name !== "validate_only")
      throw invalid(`The query parameter ${name} is empty. Give it a value, or remove it.`, name);
  }
}

/** Reports whether the request is a dry run. As on other routes, `validate_only` without a value counts as true. */
export function isDryRun(query: URLSearchParams): boolean {
  return ["", "true"].includes(query.get("validate_only") ?? "false");
}
