import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { scaled } from "../../tools/scale.js";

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

/** A failed request must end its block, as it would stop a reader. The documents run only `corvo` through `npx`. */
const shellFunctions = `
curl() {
  for arg; do case "$arg" in -f | -[a-zA-Z]f | --fail*) command curl "$@"; return ;; esac; done
  command curl --fail-with-body "$@"
}
npx() { [ "$1" = corvo ] && "$@"; }`;

/**
 * Compiling grpcurl and ghz takes minutes, so only a proof does it. In `npm test`, buf makes the same gRPC calls, which
 * checks the methods and messages of the examples, but not their flags.
 */
const grpcToolsThroughBuf = `
grpc() { buf curl --http2-prior-knowledge --protocol grpc "$@"; }
grpcurl() {
  local message={}
  shift
  if [ "$1" = -d ]; then message=$2; shift 2; fi
  case $2 in
    list) grpc --list-services "http://$1" ;;
    describe) grpc -d "{\\"fileContainingSymbol\\": \\"$3\\"}" \\
      "http://$1/grpc.reflection.v1.ServerReflection/ServerReflectionInfo" | grep -c fileDescriptorProto ;;
    *) grpc -d "$message" "http://$1/$2" ;;
  esac
}
ghz() { grpc -d "$5" "http://\${!#}/$3"; }`;

/** Sends SIGTERM a while after the program has begun to listen for it, however long its start takes. */
const signalLater = `process.on("newListener", (name) => {
  if (name === "SIGTERM") setTimeout(() => process.kill(process.pid, name), 2000).unref();
});
`;

/**
 * One script that runs every block in order in one shell, TypeScript with node. It writes the number of the current
 * block to descriptor 3. Workers that run until a signal get one after a while.
 */
export function scriptOf(blocks: readonly Block[], folder: string, url: string): string {
  const parts = ["set -euo pipefail", shellFunctions, scaled(grpcToolsThroughBuf, "")];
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
