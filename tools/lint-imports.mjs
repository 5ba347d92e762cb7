// Checks the imports of all TypeScript packages with dependency-cruiser, type imports included: each layer imports only
// from the layers below it, and no folders import each other in a cycle. ARCHITECTURE.md explains the layers. Tests may
// import anything.
import { globSync } from "node:fs";
import { cruise } from "dependency-cruiser";
import { main, root } from "./lib.mjs";

/** The layers of the repository and of its large packages, lowest first. Names joined by `|` share a layer. */
const layers = {
  "": [
    "gen/ts",
    "packages/protocol",
    "packages/storage|packages/identity",
    "packages/engine|packages/raft|packages/transport",
    "packages/replica|packages/view",
    "server|packages/simulator",
    "sdks/typescript",
    "packages/bench", // `corvo bench` is a command of the CLI
    "packages/cli|packages/testing|packages/dashboard|conformance",
  ],
  "packages/engine/src/": ["core", "lifecycle", "features"],
  "packages/transport/src/": [
    "calls|descriptors|node-patches",
    "limits",
    "json",
    "http",
    "rpc|http2",
    "http1",
    "rest",
    "sqs",
  ],
  "server/src/": [
    "util",
    "cron|config",
    "cluster",
    "auth",
    "shards|tracing",
    "forwarding|rpc",
    "features|backup",
    "monitoring",
    "api",
    "codeq|sqs",
    "app",
  ],
  "sdks/typescript/src/": ["core", "gen|where", "transport", "jobs", "client", "steps", "worker", "fakes", "nestjs|ai"],
};

/** Forbids each folder to import from the other folders of its own layer and from all higher layers. */
function layerRules(parent, lowestFirst) {
  return lowestFirst.flatMap((layer, rank) =>
    layer.split("|").map((folder) => ({
      name: `${parent}${folder} may only import from lower layers`,
      from: { path: `^${parent}${folder}/` },
      to: { path: `^${parent}(${lowestFirst.slice(rank).join("|")})/`, pathNot: `^${parent}${folder}/` },
    })),
  );
}

const forbidden = [
  ...Object.entries(layers).flatMap(([parent, lowestFirst]) => layerRules(parent, lowestFirst)),
  {
    name: "the TypeScript SDK is a client, so it may only import the generated public API",
    from: { path: "^sdks/typescript/", pathNot: "/testing/" },
    to: { path: "^(packages|server)/" },
  },
  {
    name: "the layers of the SDK may not import its entry points",
    from: { path: "^sdks/typescript/src/[^/]+/", pathNot: "/src/(nestjs|ai|testing)/" },
    to: { path: "^sdks/typescript/src/[^/]+$" },
  },
  {
    name: "an adapter of the SDK may only import its own files and index.ts",
    from: { path: "^sdks/typescript/src/(nestjs|ai)[./]" },
    to: { path: "^sdks/typescript/src/", pathNot: "^sdks/typescript/src/($1/|index\\.ts$)" },
  },
  {
    name: "no file of the SDK may be part of a cycle",
    from: { path: "^sdks/typescript/src/" },
    to: { circular: true },
  },
  {
    name: "the engine may only import @corvo/protocol, @corvo/gen and the protobuf runtime",
    from: { path: "^packages/engine/" },
    to: { pathNot: "^(packages/(engine|protocol)|gen/ts|node_modules/@bufbuild/protobuf)/" },
  },
  {
    name: "an import that cannot be resolved cannot be checked",
    from: {},
    to: { couldNotResolve: true, path: "^(\\.|@corvo/)" },
  },
];

/** Returns a sentence for each import below `baseDir` that breaks a rule. */
export async function findImportFaults(baseDir) {
  const sources = globSync("{packages/*,server,sdks/typescript,conformance}/src", { cwd: baseDir });
  const { output } = await cruise(
    sources,
    {
      baseDir,
      tsPreCompilationDeps: true, // Imports of types count too.
      exclude: "\\.test\\.tsx?$",
      doNotFollow: "(^|/)(node_modules|dist)/",
      validate: true,
      ruleSet: { forbidden: forbidden.map((rule) => ({ ...rule, severity: "error" })) },
      skipAnalysisNotInRules: true,
    },
    { exportsFields: ["exports"], conditionNames: ["import", "node", "default"] },
  );
  const broken = output.summary.violations.map(({ from, to, rule }) => `${from} imports ${to}, but ${rule.name}`);
  return [...broken, ...folderCycles(output.modules)];
}

/** An entry point gathers the folders of its package. In the SDK, every file of the top folder is one. */
const entryPoint = /\/src\/(index|main)\.tsx?$|^sdks\/typescript\/src\/[^/]+$/;

/**
 * Finds the imports that are part of a cycle between folders. The folder rule of dependency-cruiser would miss a cycle
 * between a folder and its subfolder, and a cycle between two folders that passes through different subfolders. So each
 * import counts at the level where its two paths part, and the files directly in a folder count as one of its subfolders.
 */
function folderCycles(modules) {
  /** For each folder, the folders that it imports, each with one import as an example. */
  const imported = new Map();
  for (const { source, dependencies } of modules.filter((one) => !entryPoint.test(one.source))) {
    for (const { resolved } of dependencies.filter(({ module }) => module.startsWith("."))) {
      const paths = [source, resolved].map((path) => path.replace(/[^/]+$/, "*").split("/"));
      const depth = paths[0].findIndex((name, at) => name !== paths[1][at]);
      if (depth < 0) continue;
      const [from, to] = paths.map((names) => names.slice(0, depth + 1).join("/"));
      imported.set(from, (imported.get(from) ?? new Map()).set(to, `${source} imports ${resolved}`));
    }
  }
  const reachableFrom = (start) => {
    const found = new Set([start]);
    for (const folder of found) for (const next of imported.get(folder)?.keys() ?? []) found.add(next);
    return found;
  };
  return [...imported].flatMap(([from, targets]) =>
    [...targets]
      .filter(([to]) => reachableFrom(to).has(from))
      .map(([to, example]) => `${example}, which is part of a cycle between ${from} and ${to}`),
  );
}

export async function lintImports() {
  const faults = await findImportFaults(root);
  if (faults.length > 0) throw new Error(`these imports are not allowed:\n${faults.join("\n")}`);
}

if (process.argv[1]?.endsWith("lint-imports.mjs")) main(lintImports);
