// Bugs in the server that the operator's sequences must find.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build, type Plugin } from "esbuild";
import { bundleOptions } from "../../../server/build.mjs";
import { type Bug, type Patch, writePatch } from "../../sdks/plants.js";
import type { Rule } from "./oracle.js";

/** `rule` is the rule that the bug breaks. The search for a sequence that shows it starts at `seed`. */
export const operatorPlants: Readonly<Record<string, Bug & { rule: Rule; seed: number }>> = {
  // Identities are compared.
  "foreign-directory-is-opened": {
    file: "server/src/backup/continuous/before-start.ts",
    right: "clusterId === undefined || owner.clusterId === clusterId",
    wrong: "true",
    rule: "refusal",
    seed: 14,
  },
  "replaced-owner-keeps-serving": {
    file: "server/src/cluster/conflict.ts",
    right: "replica.freeze(refusal)",
    wrong: "void replica",
    rule: "single",
    seed: 54,
  },

  // Names survive a restore.
  "child-key-comes-from-its-id": {
    file: "packages/engine/src/features/steps/children.ts",
    right: "putText(w, EnqueueRequestTag.stableKey, stableKey);",
    wrong: "",
    rule: "names",
    seed: 2,
  },
  "event-numbers-go-back": {
    file: "packages/engine/src/core/restored-positions.ts",
    right: "s.events.skipTo(position);",
    wrong: "",
    rule: "names",
    seed: 2,
  },

  // Only what was read back counts as backed up.
  "uploads-are-not-read-back": {
    file: "server/src/backup/continuous/uploader.ts",
    right: "if (end.index >= sent.index)",
    wrong: "if (true)",
    rule: "healthy",
    seed: 21,
  },
  "health-is-assumed": {
    file: "server/src/backup/continuous/uploader.ts",
    right: "return isCurrent ?",
    wrong: "return true ?",
    also: { right: "return this.log.error ?? ", wrong: "return " },
    rule: "healthy",
    seed: 80,
  },
};

/** Bundles a server with the bug. A sequence starts it so often that loading its single modules would take minutes. */
export async function patchBundle(bug: Bug): Promise<Patch> {
  const { original, patched, folder } = writePatch(bug);
  const planting: Plugin = {
    name: "planting",
    setup: (bundle) =>
      bundle.onLoad({ filter: /\.js$/ }, ({ path }) =>
        path === original ? { contents: readFileSync(patched) } : null,
      ),
  };
  const options = bundleOptions();
  const outfile = join(folder, "server.mjs");
  await build({ ...options, outfile, sourcemap: false, plugins: [planting, ...options.plugins] });
  return { original: options.outfile, patched: outfile, folder };
}
