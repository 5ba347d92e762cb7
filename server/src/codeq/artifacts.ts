import { lstat, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative, resolve, sep } from "node:path";
import { pathToFileURL } from "node:url";
import { limits } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import type { StoredArtifact } from "../features/artifacts/stored-outcome.js";
import { type ArtifactSpace, folderOf } from "./artifact-space.js";
import { codeqCaller } from "./caller.js";
import { wrong } from "./create.js";
import type { CodeqDeps } from "./deps.js";

export interface ArtifactToStore {
  name: string;
  url: string;
  contentBase64: string;
  contentType?: string;
}

interface Place {
  space: ArtifactSpace;
  /** For which the files count. */
  namespace: string;
  /** True: other nodes answer for the task, too. */
  inCluster?: boolean;
  /** True: other nodes do not have the directory. */
  isLocal?: boolean;
}

/** No setting, and codeQ's default, which its settings often repeat. */
const localDirectories = ["", "/tmp/codeq-artifacts"];

export function placeOf({ artifactSpace, membership, options }: CodeqDeps, call: Call): Place {
  const isLocal = localDirectories.includes(options.codeq.localArtifactsDir);
  return { space: artifactSpace, namespace: codeqCaller(call).namespace, inCluster: membership !== undefined, isLocal };
}

/** Of all contents that are stored with one job, in base64. The checkpoint of a failed one has them, beside the error. */
const withJobBytesMax = 176 * 1024;
/** Of all files of one task. It can have several results: an administrator can make an ended task run again. */
const taskBytesMax = 64 * 1024 * 1024;
/** Of one name. Each part but the last is a directory, which takes space, too. */
const namePartsMax = 8;
/** Node takes quadratic time to resolve a path. */
const nameLengthMax = 1024;
/** What each file, directory and receipt counts beside its content. Usual file systems have one inode for so many bytes. */
const entryBytes = 16 * 1024;

interface ArtifactFile {
  name: string;
  path: string;
  content: Buffer;
}

export interface StoredArtifacts {
  /** Where they are, in the given order. */
  artifacts: StoredArtifact[];
  /** For a result that was refused: deletes what was added to the files of the task. */
  discard(): Promise<void>;
}

/** Stores all files of a result, or none. Calls for one task must not overlap. */
export async function storeArtifacts(
  place: Place,
  taskId: string,
  given: readonly ArtifactToStore[],
): Promise<StoredArtifacts> {
  const folder = folderOf(place.space.directory, taskId);
  const { artifacts, files } = planned(place, folder, given);
  if (files.length === 0) return { artifacts, discard: async () => {} };
  const before = await sizesIn(folder);
  const after = new Map([...before, ...files.map(({ path, content }) => [path, content.length] as const)]);
  if ([...after.values()].reduce((sum, bytes) => sum + bytes, 0) > taskBytesMax)
    throw wrong(`the task's artifacts are larger than the limit of ${taskBytesMax} bytes in total`);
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
    const release = await place.space.take({ taskId, namespace: place.namespace, bytes }, writeAll, replaces);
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
 * Checks the artifacts of a result, and chooses their places. One with a URL stays there; one without content is left out. In a
 * cluster, contents are stored with the job as `data:` URLs, so every node has them. Those that do not fit need a directory that
 * the nodes share.
 */
function planned(
  { inCluster, isLocal }: Place,
  folder: string,
  given: readonly ArtifactToStore[],
): { artifacts: StoredArtifact[]; files: ArtifactFile[] } {
  if (given.length > limits.artifactsMax)
    throw wrong(`the result has ${given.length} artifacts, but the limit is ${limits.artifactsMax}`);
  const artifacts: StoredArtifact[] = [];
  const files: ArtifactFile[] = [];
  let room = inCluster ? withJobBytesMax : -1;
  for (const { name, url, contentBase64, contentType = "" } of given) {
    if (url !== "") artifacts.push({ name, url });
    if (url !== "" || contentBase64 === "") continue;
    if (name.length > nameLengthMax)
      throw wrong(`an artifact's name is longer than the limit of ${nameLengthMax} characters`);
    const path = resolve(folder, name);
    if (!path.startsWith(folder + sep) || partsOf(folder, path) > namePartsMax)
      throw wrong(`artifact "${name}": invalid name; use a short relative path, such as reports/summary.pdf`);
    const content = decoded(name, contentBase64);
    const bytes = Math.ceil(content.length / 3) * 4;
    if (bytes <= room) {
      room -= bytes;
      artifacts.push({ name, url: dataUrl(content, contentType) });
      continue;
    }
    if (inCluster && isLocal)
      throw wrong(
        `artifact "${name}": too large for a cluster to store with the task; send a URL instead, or set localArtifactsDir to a directory that all nodes share`,
      );
    if (files.some((file) => isSameFile(file.path, path)))
      throw wrong(`artifact "${name}": another artifact has the same name`);
    files.push({ name, path, content });
    artifacts.push({ name, url: pathToFileURL(path).href });
  }
  return { artifacts, files };
}

/** Bytes of a file, or of a directory (0) and all that it contains, by path. Empty: it cannot be found. */
async function sizesIn(path: string, sizes = new Map<string, number>()): Promise<Map<string, number>> {
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return sizes;
  sizes.set(path, found.isDirectory() ? 0 : found.size);
  if (found.isDirectory()) for (const name of await readdir(path)) await sizesIn(join(path, name), sizes);
  return sizes;
}

function decoded(name: string, contentBase64: string): Buffer {
  // Line breaks stay: the decoder skips them faster than they can be removed.
  if (!/^[A-Za-z0-9+/\r\n]*(=[\r\n]*){0,2}$/.test(contentBase64))
    throw wrong(`artifact "${name}": the content is not base64`);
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

/** By default, macOS ignores the case and the Unicode form of file names. */
function isSameFile(a: string, b: string): boolean {
  return process.platform === "darwin" ? a.normalize().toLowerCase() === b.normalize().toLowerCase() : a === b;
}
