// npm run docs: serves or builds the documentation site.
import { join } from "node:path";
import { installPackages, main, root, run } from "./lib.mjs";

const help = `Serves the documentation as a searchable site, and reloads a page when you edit it.

Usage: npm run docs -- [flags]

  --build       write the site to docs/.vitepress/dist instead of serving it. Only this
                generates the SDKs' references, for which it needs Go and Python.
  -h, --help    show this help

Environment:
  CORVO_DOCS_BASE        the path under which the site is hosted (default: /)
  CORVO_REPOSITORY_URL   where links to source files lead, such as https://git.example.com/corvo/blob/main
`;

main(
  async ({ build }) => {
    const cwd = join(root, "docs");
    await installPackages("install the site generator", cwd);
    if (build) await run(process.execPath, [".vitepress/sdk/generate.mjs"], { cwd });
    await run(process.execPath, ["node_modules/vitepress/bin/vitepress.js", build ? "build" : "dev"], { cwd });
  },
  { help, options: { build: { type: "boolean" } } },
);
