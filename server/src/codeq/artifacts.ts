import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import { pathToFileURL } from "node:url";
import type { Group } from "../group.js";
import { wrong } from "./create.js";
import { type CodeqSettings, codeqDefaults } from "./settings.js";
import type { StoredArtifact } from "./task.js";

export interface ArtifactToStore {
  name: string;
  url: string;
  contentBase64: string;
  contentType?: string;
}

interface Place extends Pick<CodeqSettings, "localArtifactsDir"> {
  /** True: other nodes answer for the task, too. */
  inCluster?: boolean;
}

export function placeOf({ options, membership }: Group): Place {
  return { localArtifactsDir: options.codeq.localArtifactsDir, inCluster: membership !== undefined };
}

/** In one result. */
const artifactsMax = 100;
/** Of all contents that are stored with one job, in base64. Its checkpoint has them, beside the error. */
const withJobBytesMax = 176 * 1024;

/**
 * Stores the files of a result one after another, and returns where they are, in the given order. A file with a URL stays
 * there; one without content is left out. In a cluster, contents are stored with the job as `data:` URLs, so every node has
 * them. Those that do not fit need a directory that the nodes share.
 */
export async function storeArtifacts(
  { localArtifactsDir, inCluster = false }: Place,
  taskId: string,
  artifacts: readonly ArtifactToStore[],
): Promise<StoredArtifact[]> {
  if (artifacts.length > artifactsMax) throw wrong(`more than ${artifactsMax} artifacts`);
  const folder = resolve(localArtifactsDir, "results", taskId);
  const stored: StoredArtifact[] = [];
  let room = inCluster ? withJobBytesMax : -1;
  for (const { name, url, contentBase64, contentType = "" } of artifacts) {
    if (url !== "") stored.push({ name, url });
    if (url !== "" || contentBase64 === "") continue;
    const path = resolve(folder, name);
    if (name === "" || !path.startsWith(folder + sep)) throw wrong(`artifact "${name}": invalid name`);
    const content = decoded(name, contentBase64);
    const bytes = Math.ceil(content.length / 3) * 4;
    if (bytes <= room) {
      room -= bytes;
      stored.push({ name, url: dataUrl(content, contentType) });
    } else if (inCluster && localArtifactsDir === codeqDefaults.localArtifactsDir)
      throw wrong(`artifact "${name}": too large for a cluster without a shared localArtifactsDir`);
    else stored.push({ name, url: await write(name, path, content) });
  }
  return stored;
}

function decoded(name: string, contentBase64: string): Buffer {
  const text = contentBase64.replace(/[\r\n]/g, "");
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(text)) throw wrong(`artifact "${name}": the content is not base64`);
  return Buffer.from(text, "base64");
}

function dataUrl(content: Buffer, contentType: string): string {
  const type = /^[\w.+-]{1,32}\/[\w.+-]{1,96}(?=$|[ ;])/.exec(contentType)?.[0] ?? "application/octet-stream";
  return `data:${type};base64,${content.toString("base64")}`;
}

/** Returns the URL of the file. */
async function write(name: string, path: string, content: Buffer): Promise<string> {
  try {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, content, { flush: true });
  } catch (cause) {
    throw wrong(`artifact "${name}": ${(cause as NodeJS.ErrnoException).code ?? "cannot be written"}`);
  }
  return pathToFileURL(path).href;
}

/** Deletes the stored files of a task. */
export async function deleteArtifacts({ localArtifactsDir }: Place, taskId: string): Promise<void> {
  await rm(join(localArtifactsDir, "results", taskId), { recursive: true, force: true });
}
