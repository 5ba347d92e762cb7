import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import { pathToFileURL } from "node:url";
import { wrong } from "./create.js";
import type { CodeqSettings } from "./settings.js";
import type { StoredArtifact } from "./task.js";

export interface ArtifactToStore {
  name: string;
  url: string;
  contentBase64: string;
}

type Place = Pick<CodeqSettings, "localArtifactsDir">;

/** In one result. */
const artifactsMax = 100;

/**
 * Stores the files of a result one after another, and returns where they are, in the given order. A file with a URL stays
 * there; one without content is left out. Nodes of a cluster need a directory that they share.
 */
export async function storeArtifacts(
  { localArtifactsDir }: Place,
  taskId: string,
  artifacts: readonly ArtifactToStore[],
): Promise<StoredArtifact[]> {
  if (artifacts.length > artifactsMax) throw wrong(`more than ${artifactsMax} artifacts`);
  const folder = resolve(localArtifactsDir, "results", taskId);
  const stored: StoredArtifact[] = [];
  for (const artifact of artifacts) {
    const { name, url, contentBase64 } = artifact;
    if (url !== "") stored.push({ name, url });
    else if (contentBase64 !== "") stored.push({ name, url: await store(folder, artifact) });
  }
  return stored;
}

/** Returns the URL of the file. */
async function store(folder: string, { name, contentBase64 }: ArtifactToStore): Promise<string> {
  const path = resolve(folder, name);
  if (name === "" || !path.startsWith(folder + sep)) throw wrong(`artifact "${name}": invalid name`);
  const text = contentBase64.replace(/[\r\n]/g, "");
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(text)) throw wrong(`artifact "${name}": the content is not base64`);
  try {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, Buffer.from(text, "base64"), { flush: true });
  } catch (cause) {
    throw wrong(`artifact "${name}": ${(cause as NodeJS.ErrnoException).code ?? "cannot be written"}`);
  }
  return pathToFileURL(path).href;
}

/** Deletes the stored files of a task. */
export async function deleteArtifacts({ localArtifactsDir }: Place, taskId: string): Promise<void> {
  await rm(join(localArtifactsDir, "results", taskId), { recursive: true, force: true });
}
