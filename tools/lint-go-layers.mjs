// Checks that each package of the Go SDK imports only from lower layers. Go's compiler forbids cycles, but it allows
// either direction. Tests and their helpers may import anything. The check reads the source, so it does not need Go.
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { main, root } from "./lib.mjs";

/** The folders of `sdks/go`, lowest layer first. */
const layers = [
  ["internal/core"],
  ["internal/convert", "codec"],
  ["internal/transport"],
  ["internal/jobs"],
  ["internal/enqueue"],
  ["internal/worker"],
  ["internal/steps"],
  ["."],
  ["admin", "outbox"],
  ["corvotest"],
  ["corvootel", "client", "worker"],
  ["rpc"],
];

const rankOf = (folder) => layers.findIndex((layer) => layer.includes(folder));

export async function lintGoLayers() {
  const cwd = join(root, "sdks/go");
  const problems = [];
  for (const file of globSync("**/*.go", { cwd, exclude: ["**/*_test.go", "internal/servertest"] })) {
    const rank = rankOf(dirname(file));
    if (rank < 0) problems.push(`sdks/go/${file} is in no layer. Add its folder to tools/lint-go-layers.mjs.`);
    const imports = /^(?:import |\t)(?:\S+ )?"corvo\.dev\/corvo(?:\/(?!gen\/)([^"]+))?"/gm;
    for (const [, folder = "."] of readFileSync(join(cwd, file), "utf8").matchAll(imports)) {
      if (!layers.slice(0, rank).flat().includes(folder))
        problems.push(`sdks/go/${file} imports ${join("corvo.dev/corvo", folder)}, which is not in a lower layer.`);
    }
  }
  if (problems.length > 0) throw new Error(problems.join("\n"));
}

if (process.argv[1]?.endsWith("lint-go-layers.mjs")) main(lintGoLayers);
