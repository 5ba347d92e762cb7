import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { transformSync } from "esbuild";

/** A code block that can be run: its language is `sh` or `ts`, without anything else. */
export interface Block {
  language: "sh" | "ts";
  /** Line number of the first line of code, from 1. */
  line: number;
  code: string;
}

export function blocksOf(markdown: string): Block[] {
  const blocks: Block[] = [];
  const lines = markdown.split("\n");
  for (let at = 0; at < lines.length; at++) {
    const fence = /^(`{3,})(.*)$/.exec(lines[at]);
    if (!fence) continue;
    const end = lines.findIndex((line, i) => i > at && line === fence[1]);
    const language = fence[2].trim();
    if (language === "sh" || language === "ts")
      blocks.push({ language, line: at + 2, code: lines.slice(at + 1, end).join("\n") });
    at = end < 0 ? lines.length : end;
  }
  return blocks;
}

/** Replacements for programs that are not available, first in PATH. */
const shims = (root: string): Record<string, string> => {
  const corvo = `exec ${process.execPath} ${root}packages/cli/bin/corvo.mjs`;
  return {
    corvo: `#!/bin/sh\n${corvo} "$@"\n`,
    npx: `#!/bin/sh\n[ "$1" = corvo ] || { echo "docs may run npx corvo only" >&2; exit 99; }\nshift\n${corvo} "$@"\n`,
    buf: `#!/bin/sh\nexec ${root}node_modules/.bin/buf "$@"\n`,
    grpcurl: `#!/bin/sh\nexec ${root}node_modules/.cache/corvo-clients/grpcurl "$@"\n`,
    ghz: `#!/bin/sh\nexec ${root}node_modules/.cache/corvo-clients/ghz "$@"\n`,
    // An error must end the block, as it would stop a reader.
    curl: `#!/bin/sh\nfor arg; do case "$arg" in -f|-[a-zA-Z]f|--fail*) exec /usr/bin/curl "$@";; esac; done\nexec /usr/bin/curl --fail-with-body "$@"\n`,
  };
};

/** Sends SIGTERM a while after the program has begun to listen for it, however long its start takes. */
const signalLater = `process.on("newListener", (name) => {
  if (name === "SIGTERM") setTimeout(() => process.kill(process.pid, name), 2000).unref();
});
`;

/**
 * One script that runs every block in order in one shell, TypeScript with node. It writes the number of the current
 * block to descriptor 3. Workers that run until a signal get one after a while.
 */
export function scriptOf(blocks: readonly Block[], folder: string, root: string, url: string): string {
  mkdirSync(join(folder, "bin"), { recursive: true });
  for (const [name, text] of Object.entries(shims(root)))
    writeFileSync(join(folder, "bin", name), text, { mode: 0o755 });
  const parts = [`set -euo pipefail`, `export PATH="${folder}/bin:$PATH"`, `cd "${folder}"`];
  for (const block of blocks) {
    const code = block.code.replaceAll(/(http:\/\/)?localhost:8080/g, (_, scheme: string | undefined) =>
      scheme ? url : url.slice("http://".length),
    );
    parts.push(`echo ${block.line} >&3`);
    if (block.language === "sh") parts.push(code);
    else {
      const file = join(folder, `block-${block.line}`);
      writeFileSync(`${file}.ts`, `${block.code}\nexport {};\n`);
      const isEndless = code.includes(".run()") && !code.includes(".stop()");
      const program = transformSync(code, { loader: "ts", format: "esm", target: "node24" }).code;
      writeFileSync(`${file}.mjs`, (isEndless ? signalLater : "") + program);
      parts.push(`${process.execPath} ${file}.mjs`);
    }
  }
  return `${parts.join("\n")}\n`;
}
