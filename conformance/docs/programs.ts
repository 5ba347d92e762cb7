// Turns the TypeScript, Python and Go blocks of the documentation into programs. A block without imports is a snippet,
// and gets a connected client and the imports that it needs.
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import * as sdk from "../../sdks/typescript/src/index.js";
import { type Block, type Page, root } from "./pages.js";

export function writeFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

export function typeScriptProgram({ code, mode }: Block): string {
  if (mode === "file" || /^import /m.test(code)) return code;
  const usesName = (name: string): boolean =>
    new RegExp(`\\b${name}\\b`).test(code) && !new RegExp(`(const|let|function) ${name}\\b`).test(code);
  const names = Object.keys(sdk).filter((name) => name === "connect" || usesName(name));
  return `import { ${names.join(", ")} } from "@corvo/sdk"; const corvo = connect(); {\n${code}}\ncorvo.close();\n`;
}

export function pythonProgram({ code }: Block): string {
  if (/^(import|from) /m.test(code)) return code;
  const imports = "import asyncio, corvo\nfrom dataclasses import dataclass\nfrom datetime import *\n";
  const body = code.replaceAll(/^/gm, "        ");
  return `${imports}async def main():\n    async with corvo.connect() as client:\n${body}\nasyncio.run(main())\n`;
}

const goSnippetImports = [
  "context",
  "encoding/json",
  "errors",
  "fmt",
  "log",
  "net/http",
  "os",
  "strings",
  "time",
  "corvo.dev/corvo/admin",
];

export function goProgram({ code, mode }: Block): string {
  if (mode === "file" || /^package /m.test(code)) return code;
  const declaration = /^(?:type|func) .*\{\n[\s\S]*?^\}$|^(?:type|func) .*$/gm;
  const body = `${code.match(declaration)?.join("\n") ?? ""}
func main() {
ctx := context.Background()
client, err := corvo.Connect()
if err != nil { log.Fatal(err) }
_, _ = ctx, client
{
${code.replaceAll(declaration, "")}}
}`;
  const used = goSnippetImports.filter((path) => new RegExp(`\\b${path.split("/").at(-1)}\\.[A-Z]`).test(body));
  return `package main\nimport (${[...used, "corvo.dev/corvo"].map((path) => `"${path}"`).join(";")})\n${body}\n`;
}

/** Names a page's folder, or with a block the Go package of that block. */
export const identifier = (page: Page, block?: Block): string =>
  [page.path.replaceAll(/\W/g, "_"), ...(block ? [block.line] : [])].join("_");

/** Makes a folder a Go module that uses the SDK of this checkout. */
export function writeGoModule(folder: string): void {
  const driver = `${root}conformance/sdks/drivers/go`;
  const module = readFileSync(`${driver}/go.mod`, "utf8").replace(/^module .*/, "module example");
  writeFile(join(folder, "go.mod"), module.replaceAll("../../../../", root));
  copyFileSync(`${driver}/go.sum`, join(folder, "go.sum"));
}

/**
 * Compiles the Go programs of these pages, and returns the path of one executable that runs the program whose
 * `identifier` is in the variable `EXAMPLE`. Linking takes a second or two, which is too slow to do for every example.
 */
export async function buildGoPrograms(pages: readonly Page[], folder: string): Promise<string> {
  const names: string[] = [];
  for (const page of pages) {
    const sharedFiles = new Map<string, string>();
    for (const block of page.blocks.filter(({ language }) => language === "go")) {
      const code = goProgram(block);
      if (block.mode === "file") {
        if (/^package main$/m.test(code) && !/^func main\(/m.test(code)) sharedFiles.set(block.file!, code);
        continue;
      }
      const name = identifier(page, block);
      names.push(name);
      for (const [file, text] of [...sharedFiles, ["example.go", code.replace(/^func main\(/m, "func Main(")]])
        writeFile(join(folder, name, file), text.replace(/^package main$/m, `package ${name}`));
    }
  }
  const imports = names.map((name) => `import "example/${name}"\n`).join("");
  const programs = `map[string]func(){${names.map((name) => `"${name}": ${name}.Main,`).join("")}}`;
  writeGoModule(folder);
  writeFile(
    join(folder, "main.go"),
    `package main\nimport "os"\n${imports}func main() { ${programs}[os.Getenv("EXAMPLE")]() }\n`,
  );
  await promisify(execFile)("go", ["build", "-o", "examples", "."], { cwd: folder });
  return join(folder, "examples");
}

/** Checks the types of these pages' TypeScript, and returns the compiler's errors. Each starts with its page's identifier. */
export async function typeErrors(pages: readonly Page[], folder: string): Promise<string[]> {
  for (const page of pages)
    for (const block of page.blocks.filter(({ language }) => language === "ts"))
      writeFile(join(folder, identifier(page), block.file ?? `line-${block.line}.ts`), typeScriptProgram(block));
  const compilerOptions = {
    strict: true,
    noEmit: true,
    module: "nodenext",
    target: "es2024",
    types: ["node"],
    allowImportingTsExtensions: true,
    skipLibCheck: true,
  };
  writeFile(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  const tsc = `${root}node_modules/typescript/bin/tsc`;
  return await promisify(execFile)(process.execPath, [tsc], { cwd: folder }).then(
    () => [],
    ({ stdout, message }: { stdout: string; message: string }) => (stdout || message).trim().split(/\n(?! )/),
  );
}
