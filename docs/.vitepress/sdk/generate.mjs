// Generates the reference of each SDK from its docstrings. TypeDoc and pdoc write small sites with their own search,
// which VitePress copies. The Go packages become Markdown, which VitePress renders like any other page.
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { Application, OptionDefaults } from "typedoc";
import * as python from "../../../sdks/python/environment.mjs";
import { main, root, run, step } from "../../../tools/lib.mjs";
import { sdkModules } from "../../../tools/sdk-modules.ts";
import { goTestEnvironment, requireGo, requirePython } from "../../../tools/toolchain.mjs";

const htmlFolder = join(root, "docs/.cache/public/sdk");
const markdownFolder = join(root, "docs/sdk/go");
const home = process.env.CORVO_DOCS_BASE ?? "/";

async function documentTypeScript() {
  const typedoc = await Application.bootstrap({
    name: "Corvo for TypeScript",
    entryPoints: sdkModules.TypeScript.map(({ source }) => join(root, source)),
    tsconfig: join(root, "docs/.vitepress/sdk/tsconfig.json"),
    navigationLinks: { "Corvo documentation": home },
    navigation: { includeFolders: false },
    readme: "none",
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    excludeProtected: true,
    blockTags: [...OptionDefaults.blockTags, "@generated"],
    excludeTags: ["@generated"],
    skipErrorChecking: true,
    logLevel: "Warn",
  });
  const project = await typedoc.convert();
  if (project === undefined) throw new Error("TypeDoc could not read the TypeScript SDK.");
  // TypeDoc names a module after its file, but users know it by the name that they import.
  for (const module of project.children) {
    const { fileName } = project.getSymbolIdFromReflection(module);
    module.name = sdkModules.TypeScript.find(({ source }) => fileName.endsWith(source)).name;
  }
  await typedoc.generateDocs(project, join(htmlFolder, "typescript"));
}

async function documentPython() {
  requirePython("The documentation site");
  const args = [
    "docs/.vitepress/sdk/run_pdoc.py",
    join(htmlFolder, "python"),
    ...sdkModules.Python.map(({ name }) => name),
  ];
  await run(await python.prepare(), args, { env: python.environment() });
}

function documentGo() {
  requireGo();
  mkdirSync(markdownFolder, { recursive: true });
  for (const { name, source, url } of sdkModules.Go) {
    const args = ["run", "docs/.vitepress/sdk/markdown.go", name, ...globSync(`${source}/*.go`, { cwd: root })];
    const env = { ...process.env, ...goTestEnvironment };
    writeFileSync(join(markdownFolder, `${basename(url, ".html")}.md`), execFileSync("go", args, { cwd: root, env }));
  }
}

main(async () => {
  for (const folder of [htmlFolder, markdownFolder]) rmSync(folder, { recursive: true, force: true });
  await step("generate the TypeScript reference", documentTypeScript);
  await step("generate the Python reference", documentPython);
  await step("generate the Go reference", documentGo);
});
