// Runs the examples of the README and the documentation. Each page runs once for each of its languages, against a new
// server, and must print what it shows. Application code runs with a key of the role `app`.
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, type RunnerTestCase, test } from "vitest";
import { readFlags } from "../../packages/cli/src/commands/server.js";
import {
  prepare as preparePython,
  environment as pythonEnvironment,
  folder as pythonFolder,
} from "../../sdks/python/environment.mjs";
import { serverFlags } from "../../server/src/index.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { installCorvo } from "../corvo-command.js";
import { signIn, withAuthentication } from "./keys.js";
import { allPages, type Block, isSdkLanguage, type Page, root, sdkLanguages } from "./pages.js";
import {
  buildGoPrograms,
  identifier,
  pythonProgram,
  typeErrors,
  typeScriptProgram,
  writeFile,
  writeGoModule,
} from "./programs.js";
import { Terminal } from "./terminal.js";

// Git ignores `dist`, and inside the repository the examples find `@corvo/sdk`.
mkdirSync(`${root}conformance/dist`, { recursive: true });
const folder = mkdtempSync(`${root}conformance/dist/docs-`);
beforeAll(() => installCorvo(join(folder, "corvo")));
beforeAll(async () => {
  await preparePython();
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const pages = allPages();
const runs = pages
  .filter(({ blocks, testedBy }) => blocks.length > 0 && testedBy === undefined)
  .flatMap((page) => {
    const languages = sdkLanguages.filter((language) => page.blocks.some((block) => block.language === language));
    return (languages.length > 0 ? languages : ["sh"]).map((language) => ({
      name: `${page.path} in ${language}`,
      page,
      language,
    }));
  });

/** The compilers run once, for all pages that the command line has selected. */
function selectedPages({ file }: RunnerTestCase, language: string): Page[] {
  const selected = new Set(file.tasks.filter(({ mode }) => mode === "run").map(({ name }) => name));
  return runs.filter((run) => run.language === language && selected.has(run.name)).map(({ page }) => page);
}
let goExecutable: Promise<string> | undefined;
let compilerErrors: Promise<string[]> | undefined;

// The first page in Go waits for the compiler to build the programs of all pages, which takes minutes without a cache.
for (const { name, page, language } of runs)
  test(name, language === "go" ? { timeout: 600_000 } : {}, async ({ task }) => {
    const here = join(folder, `${identifier(page)}-${language}`);
    writeFile(join(here, "package.json"), '{ "type": "module" }');
    if (language === "go") {
      writeGoModule(here);
      await (goExecutable ??= buildGoPrograms(selectedPages(task, "go"), join(folder, "go")));
    } else if (language === "ts") {
      const errors = await (compilerErrors ??= typeErrors(selectedPages(task, "ts"), join(folder, "types")));
      const isOfOtherPage = (error: string): boolean =>
        pages.some((other) => other !== page && error.startsWith(`${identifier(other)}/`));
      expect(errors.filter((error) => !isOfOtherPage(error))).toEqual([]);
    }

    const hasApplication = language !== "sh" || page.blocks.some(({ code }) => /^corvo run /m.test(code));
    // The search index takes half of a server's start, so pages that search turn it on.
    const server = await serveInRealTime({
      "read-view": "false",
      ...(hasApplication && withAuthentication),
      ...readFlags(serverFlags, page.serverArgs),
    });
    onTestFinished(server.stop);
    const address = `127.0.0.1:${server.port}`;
    const terminal = new Terminal(page.path, here, environment(here, server.url), address);
    for (const shown of page.blocks) {
      if (isSdkLanguage(shown.language) && shown.language !== language) continue;
      const block = { ...shown, code: shown.code.replaceAll("localhost:8080", address) };
      if (block.mode === "file") writeFile(join(here, block.file!), block.code);
      else {
        const credentials = hasApplication ? await signIn(server.url, block.introduction) : "";
        await terminal.run(block, credentials + (await commandFor(page, block, here)));
      }
    }
  });

async function commandFor(page: Page, block: Block, here: string): Promise<string> {
  if (block.language === "sh") return block.code;
  if (block.language === "go") return `EXAMPLE=${identifier(page, block)} ${await goExecutable}`;
  const isPython = block.language === "python";
  const file = join(here, `line_${block.line}.${isPython ? "py" : "ts"}`);
  writeFile(file, isPython ? pythonProgram(block) : typeScriptProgram(block));
  return `${isPython ? "python" : "node"} ${file}`;
}

function environment(here: string, serverUrl: string): NodeJS.ProcessEnv {
  return {
    ...pythonEnvironment(),
    PATH: [folder, `${pythonFolder}/bin`, `${root}node_modules/.bin`, process.env.PATH].join(":"),
    PYTHONUNBUFFERED: "1",
    XDG_CONFIG_HOME: here,
    XDG_STATE_HOME: here,
    CORVO_SERVER: serverUrl,
    LC_ALL: "C.UTF-8",
    NO_COLOR: "1",
  };
}

test("pages that have their own test name a file that exists", () => {
  expect(pages.filter(({ testedBy }) => testedBy && !existsSync(root + testedBy)).map(({ path }) => path)).toEqual([]);
});
