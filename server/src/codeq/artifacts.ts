// Stores the artifacts (attached files) that a codeQ worker sends with a task's result. They are written to a directory
// or, in a cluster, can be stored inside the job itself.

import { lstat, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative, resolve, sep } from "node:path";
import { pathToFileURL } from "node:url";
import { limits } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { type ArtifactSpace, folderOf } from "./artifact-space.js";
import { codeqCaller } from "./caller.js";
import { invalidRequest } from "./create.js";
import type { CodeqDeps } from "./deps.js";

export interface ArtifactToStore {
  name: string;
  url: string;
  contentBase64: string;
  contentType?: string;
}

/** Where a caller's artifacts are stored. */
interface ArtifactStorage {
  space: ArtifactSpace;
  /** The caller's namespace. The artifact files count against this namespace's share of the disk. */
  namespace: string;
  /** Whether this node is part of a cluster, in which case other nodes may need to serve the artifacts too. */
  inCluster?: boolean;
  /** Whether the artifact directory is local to this node, so that other nodes cannot read it. */
  isLocal?: boolean;
}

/**
 * The values of `localArtifactsDir` that are assumed to be local to this node rather than shared. These are the empty
 * value and codeQ's default path, which many configuration files set explicitly.
 */
const localDirectories = ["", "/tmp/codeq-artifacts"];

export function artifactStorageOf({ artifactSpace, membership, options }: CodeqDeps, call: Call): ArtifactStorage {
  const isLocal = localDirectories.includes(options.codeq.localArtifactsDir);
  return { space: artifactSpace, namespace: codeqCaller(call).namespace, inCluster: membership !== undefined, isLocal };
}

/**
 * A codeQ task's artifacts (output files) can be stored inside its job instead of as separate files, up to this total
 * size in Base64 bytes.
 */
const withJobBytesMax = 176 * 1024;
/**
 * The maximum total size, in bytes, of one task's artifact files. The files can come from several results, because an
 * admin can run a finished task again.
 */
const taskBytesMax = 64 * 1024 * 1024;
/** The maximum number of path segments in an artifact's name. Each directory uses disk space too. */
const namePartsMax = 8;
/**
 * The maximum length of an artifact's name. The name becomes a file path, and Node.js takes quadratic time to resolve a
 * long path.
 */
const nameLengthMax = 1024;
/**
 * The disk usage, in bytes, that is charged for each file or directory on top of its content. Common file systems have
 * one inode per 16 KiB, so this keeps many tiny files from exhausting the inodes.
 */
const entryBytes = 16 * 1024;

interface ArtifactFile {
  name: string;
  path: string;
  content: Buffer;
}

export interface StoredArtifact {
  name: string;
  url: string;
}

export interface StoredArtifacts {
  /** The name and URL of each artifact, in the order in which they were sent. */
  artifacts: StoredArtifact[];
  /** Deletes the artifact files that `storeArtifacts` added. Call this if the task's result is rejected. */
  discard(): Promise<void>;
}

/**
 * Stores the artifacts of a task's result. If one file cannot be written, the other new files are deleted again. Calls
 * for the same task must not overlap.
 */
export async function storeArtifacts(
  storage: ArtifactStorage,
  taskId: string,
  given: readonly ArtifactToStore[],
): Promise<StoredArtifacts> {
  const folder = folderOf(storage.space.directory, taskId);
  const { artifacts, files } = planArtifacts(storage, folder, given);
  if (files.length === 0) return { artifacts, discard: async () => {} };
  const before = await sizesIn(folder);
  const after = new Map([...before, ...files.map(({ path, content }) => [path, content.length] as const)]);
  if ([...after.values()].reduce((sum, bytes) => sum + bytes, 0) > taskBytesMax)
    throw invalidRequest(`the task's artifacts are larger than the limit of ${taskBytesMax} bytes in total`);
  const discard = async (): Promise<void> => {
    for (const path of (await sizesIn(folder)).keys())
      if (!before.has(path)) await rm(path, { recursive: true, force: true });
  };
  const bytes = files.reduce(
    (sum, { path, content }) => sum + content.length + partsOf(folder, path) * entryBytes,
    2 * entryBytes,
  );
  const writeAll = async (): Promise<void> => {
    for (const file of files) await write(file);
  };
  const replaces = files.some(({ path }) => before.has(path));
  try {
    const release = await storage.space.take({ taskId, namespace: storage.namespace, bytes }, writeAll, replaces);
    return { artifacts, discard: () => discard().then(release) };
  } catch (cause) {
    await discard();
    throw cause instanceof RpcError ? cause : notWritten(files[0].name, cause);
  }
}

function partsOf(folder: string, path: string): number {
  return relative(folder, path).split(sep).length;
}

/**
 * Validates a result's artifacts and decides where each artifact is stored. An artifact with a URL is not copied, and
 * an artifact with neither a URL nor content is left out. In a cluster, the content is stored in the job as a `data:`
 * URL, so that every node has it. Content that is too large for that is written to a file, in a directory that all
 * nodes must share.
 */
function planArtifacts(
  { inCluster, isLocal }: ArtifactStorage,
  folder: string,
  given: readonly ArtifactToStore[],
): { artifacts: StoredArtifact[]; files: ArtifactFile[] } {
  if (given.length > limits.artifactsMax)
    throw invalidRequest(`the result has ${given.length} artifacts, but the limit is ${limits.artifactsMax}`);
  const artifacts: StoredArtifact[] = [];
  const files: ArtifactFile[] = [];
  let room = inCluster ? withJobBytesMax : -1;
  for (const { name, url, contentBase64, contentType = "" } of given) {
    if (url !== "") artifacts.push({ name, url });
    if (url !== "" || contentBase64 === "") continue;
    if (name.length > nameLengthMax)
      throw invalidRequest(`an artifact's name is longer than the limit of ${nameLengthMax} characters`);
    const path = resolve(folder, name);
    if (!path.startsWith(folder + sep) || partsOf(folder, path) > namePartsMax)
      throw invalidRequest(`artifact "${name}": invalid name; use a short relative path, such as reports/summary.pdf`);
    const content = decoded(name, contentBase64);
    const bytes = Math.ceil(content.length / 3) * 4;
    if (bytes <= room) {
      room -= bytes;
      artifacts.push({ name, url: dataUrl(content, contentType) });
      continue;
    }
    if (inCluster && isLocal)
      throw invalidRequest(
        `artifact "${name}": too large for a cluster to store with the task; send a URL instead, or set localArtifactsDir to a directory that all nodes share`,
      );
    if (files.some((file) => isSameFile(file.path, path)))
      throw invalidRequest(`artifact "${name}": another artifact has the same name`);
    files.push({ name, path, content });
    artifacts.push({ name, url: pathToFileURL(path).href });
  }
  return { artifacts, files };
}

/**
 * Returns the size of every file at or below a path. Directories have size 0, and a missing path gives an empty map.
 */
async function sizesIn(path: string, sizes = new Map<string, number>()): Promise<Map<string, number>> {
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return sizes;
  sizes.set(path, found.isDirectory() ? 0 : found.size);
  if (found.isDirectory()) for (const name of await readdir(path)) await sizesIn(join(path, name), sizes);
  return sizes;
}

function decoded(name: string, contentBase64: string): Buffer {
  // The pattern allows line breaks. They are not removed first, because the Base64 decoder skips them faster than we
  // could remove them.
  if (!/^[A-Za-z0-9+/\r\n]*(=[\r\n]*){0,2}$/.test(contentBase64))
    throw invalidRequest(`artifact "${name}": the content is not base64`);
  return Buffer.from(contentBase64, "base64");
}

function dataUrl(content: Buffer, contentType: string): string {
  const type = /^[\w.+-]{1,32}\/[\w.+-]{1,96}(?=$|[ ;])/.exec(contentType)?.[0] ?? "application/octet-stream";
  return `data:${type};base64,${content.toString("base64")}`;
}

async function write({ name, path, content }: ArtifactFile): Promise<void> {
  try {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, content, { flush: true });
  } catch (cause) {
    throw notWritten(name, cause);
  }
}

function notWritten(name: string, cause: unknown): RpcError {
  const { code = "cannot be written" } = cause as NodeJS.ErrnoException;
  return rejected(
    code === "ENOSPC" || code === "EDQUOT" ? "DISK_FULL" : "INVALID_VALUE",
    `artifact "${name}": ${code}`,
  );
}

/**
 * Reports whether two paths name the same file. By default, macOS ignores case and Unicode normalization in file names.
 */
function isSameFile(a: string, b: string): boolean {
  return process.platform === "darwin" ? a.normalize().toLowerCase() === b.normalize().toLowerCase() : a === b;
}
