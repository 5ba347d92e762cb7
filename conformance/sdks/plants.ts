// Bugs that a test plants in the product to show that it would notice them. Each is a patch of a source file, which is applied to
// a temporary copy. The bugs of durable steps are in `random/plants.ts`.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { transformSync } from "esbuild";

export interface Bug {
  /** From the root of the repository. */
  file: string;
  /** Text that the file has exactly once, and what replaces it. */
  right: string;
  wrong: string;
  /** A second replacement, for code that would sometimes hide the bug. */
  also?: { right: string; wrong: string };
}

/** A bug in the code of an SDK, which the cases must notice. */
export interface Plant extends Bug {
  sdk: string;
  /** The name of a case that fails with the bug, and how it fails. */
  noticedBy: string;
  why: RegExp;
}

export const plants: Readonly<Record<string, Plant>> = {
  "new-request-id": {
    sdk: "go",
    file: "sdks/go/internal/transport/frames.go",
    right: "response, err := c.frames.CallUnary(",
    wrong: `f.RetryId = NewRequestID()
      response, err := c.frames.CallUnary(`,
    noticedBy: "faults: a job is added once when it is stored and its answer is lost",
    why: /fetch: \.jobs is \[.*"payload":1.*"payload":1/,
  },
  "discard-is-retried": {
    sdk: "python",
    file: "sdks/python/src/corvo/_worker/reports.py",
    right: "final=isinstance(outcome, (Discard, Final)),\n        reason=why,",
    wrong: "final=False,",
    noticedBy: "workers: the outcome discard ends the job",
    why: /job: \.state is "retrying", not "dead"/,
  },
  "ack-without-fence": {
    sdk: "typescript",
    file: "sdks/typescript/src/worker/work-loop.ts",
    right: "jobId: job.id, fence: job.fence,",
    wrong: "jobId: job.id,",
    // On a slow machine, the worker would notice its lost lease in time and send no acknowledgement at all.
    also: { right: "watchLeases(this.worker, this.ended.signal)", wrong: "Promise.resolve()" },
    noticedBy: "workers: a late return does not end the lease of another worker with the same ID",
    why: /job: \.state is "completed", not "active"/,
  },
};

/** What `prepare` of a driver gets: see DRIVER.md. */
export interface Patch {
  original: string;
  patched: string;
  folder: string;
}

/** Writes the file with the bug into a temporary folder. The checkout does not change. */
export function writePatch({ file, also, ...bug }: Bug): Patch {
  const original = fileURLToPath(new URL(`../../${file}`, import.meta.url));
  let text = readFileSync(original, "utf8");
  for (const { right, wrong } of also ? [bug, also] : [bug]) {
    const parts = text.split(right);
    if (parts.length !== 2)
      throw new Error(`the bug cannot be planted: ${file} has "${right}" ${parts.length - 1} times; update plants.ts`);
    text = parts.join(wrong);
  }
  const folder = mkdtempSync(join(tmpdir(), "corvo-plant-"));
  const patched = join(folder, basename(file));
  const isCompiled = file.endsWith(".ts");
  writeFileSync(patched, isCompiled ? transformSync(text, { loader: "ts", target: "es2023" }).code : text);
  return {
    original: isCompiled ? original.replace(/\/src\/(?!.*\/src\/)(.*)\.ts$/, "/dist/$1.js") : original,
    patched,
    folder,
  };
}

export function removePatch({ folder }: Patch): void {
  rmSync(folder, { recursive: true, force: true });
}
