import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findImportFaults } from "./lint-imports.mjs";

test("the lint finds planted cycles and imports from higher layers, also if only types are imported", async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "corvo-imports-")));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const imports: Record<string, string> = {
    // Two folders import each other through different files and subfolders.
    "packages/view/src/a/one/first.ts": "../../b/leaf.js",
    "packages/view/src/b/second.ts": "../a/two/leaf.js",
    // A folder and its subfolder import each other.
    "packages/raft/src/node.ts": "./peers/leaf.js",
    "packages/raft/src/peers/link.ts": "../leaf.js",
    // An entry point may import a subfolder that imports the files beside it.
    "packages/storage/src/index.ts": "./log/segment.js",
    "packages/storage/src/log/segment.ts": "../leaf.js",
    "server/src/auth/guard.ts": "../app/leaf.js",
    "packages/protocol/src/limits.ts": "../../replica/src/leaf.js",
    "sdks/typescript/src/steps/host.ts": "../worker/leaf.js",
    "sdks/typescript/src/jobs/job.ts": "../leaf.js",
    "sdks/typescript/src/ai/tools.ts": "../core/leaf.js",
    // Two files of one folder import each other.
    "sdks/typescript/src/client/one.ts": "./two.js",
    "sdks/typescript/src/client/two.ts": "./one.js",
  };
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  };
  for (const [file, target] of Object.entries(imports)) {
    write(join(root, file), `import type { Leaf } from "${target}";\nexport type { Leaf };\n`);
    if (target.endsWith("leaf.js"))
      write(join(root, file, "..", target.replace(/js$/, "ts")), "export type Leaf = 1;\n");
  }

  const faults: string[] = await findImportFaults(root);

  expect(faults.map((fault) => fault.replace(/ imports \S+/, "")).sort()).toEqual([
    "packages/protocol/src/limits.ts but packages/protocol may only import from lower layers",
    "packages/raft/src/node.ts which is part of a cycle between packages/raft/src/* and packages/raft/src/peers",
    "packages/raft/src/peers/link.ts which is part of a cycle between packages/raft/src/peers and packages/raft/src/*",
    "packages/view/src/a/one/first.ts which is part of a cycle between packages/view/src/a and packages/view/src/b",
    "packages/view/src/b/second.ts which is part of a cycle between packages/view/src/b and packages/view/src/a",
    "sdks/typescript/src/ai/tools.ts but an adapter of the SDK may only import its own files and index.ts",
    "sdks/typescript/src/client/one.ts but no file of the SDK may be part of a cycle",
    "sdks/typescript/src/jobs/job.ts but the layers of the SDK may not import its entry points",
    "sdks/typescript/src/steps/host.ts but sdks/typescript/src/steps may only import from lower layers",
    "server/src/auth/guard.ts but server/src/auth may only import from lower layers",
  ]);
});
