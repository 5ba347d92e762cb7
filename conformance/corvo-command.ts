// The guides and the documentation call `corvo` some hundred times from a shell, and each start of Node costs 0.2 s, or
// 2 s for a server. In an ordinary run, `corvo` is therefore a script that sends its arguments to the test's own process,
// which runs the command there. In a proof, the script runs the real program.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { readFlags } from "../packages/cli/src/commands/server.js";
import { runCli } from "../packages/cli/test/support/run-cli.js";
import * as serverModule from "../server/src/index.js";
import { cleanUps } from "../server/test/clean-up.js";
import { serveInRealTime } from "../server/test/harness.js";
import { corvoArgs } from "../server/test/process.js";
import { proving } from "../tools/scale.js";

const realCorvo = [process.execPath, ...corvoArgs].map(quote).join(" ");

/** With these environment variables, the script runs the real program in an ordinary run too. */
export const asRealProcess = { REAL_PROCESS: "1" };

/** Starting the threads of the search index takes half of the CPU time of a server that lives for one line. */
export const withoutSearchIndex = { "sqlite-mirror": "false" };

/** The number of jobs of every `corvo bench` in an ordinary run, whatever its flags say. */
export const benchJobsInTest = 100;

/** Writes the `corvo` script to this path. It works until the end of the test file. */
export async function installCorvo(path: string): Promise<void> {
  const script = proving ? `exec ${realCorvo} "$@"` : forwardingScript(await listenForCommands());
  writeFileSync(path, `#!/usr/bin/env bash\n${script}\n`, { mode: 0o755 });
}

/**
 * A request has the environment, the arguments and standard input, separated by NUL. Commands that use other
 * files or examine the machine run as real processes. A server runs until its `curl` is killed.
 */
function forwardingScript(url: string): string {
  return `[ -z "$REAL_PROCESS" ] || exec ${realCorvo} "$@"
request() { printf '%s\\0' "$(env)" "$@"; }
case "$*" in
  apply* | backup* | restore* | verify* | "debug profile"* | doctor* | dev* | run* | outbox*) exec ${realCorvo} "$@" ;;
  "server --help") ;;
  server*) exec curl -sSN --data-binary @- ${url}/server < <(request "$@") >&2 ;;
esac
reply=$({ request "$@"; cat; } | curl -sS --data-binary @- ${url}/command) || exit 99
eval "$reply"`;
}

async function listenForCommands(): Promise<string> {
  /** Files that commands write for later ones, such as the ID behind `@last`. */
  const files: Record<string, string> = {};
  const listener = createServer(async (request, response) => {
    const [variables, ...argv] = (await text(request)).split("\0");
    const stdin = argv.pop();
    if (request.url === "/server") return await runServer(argv.slice(1), response);
    const env = Object.fromEntries([...variables.matchAll(/^(\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]));
    const load = { server: async () => serverModule, bench: () => import("@corvo/bench") };
    const outcome = await runCli(argv[0] === "bench" ? smallBench(argv, env.PWD) : argv, {
      env,
      stdin,
      files,
      load,
      nowMs: Date.now,
    });
    Object.assign(files, outcome.files);
    response.end(`printf %s ${quote(outcome.out)}; printf %s ${quote(outcome.err)} >&2; exit ${outcome.code}`);
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  cleanUps.push(() => listener.close().closeAllConnections());
  return `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

/** Limits a benchmark to a few jobs, and makes the paths of its reports absolute. */
function smallBench(argv: string[], directory: string): string[] {
  const isPath = (i: number): boolean => /^--(save|compare|with)$/.test(argv[i - 1]);
  return [...argv.map((word, i) => (isPath(i) ? resolve(directory, word) : word)), "--jobs", String(benchJobsInTest)];
}

/** The server gets another data directory, because a script deletes its own as soon as `curl` has exited. */
async function runServer(args: string[], response: ServerResponse): Promise<void> {
  try {
    const { "data-dir": _, ...flags } = readFlags(serverModule.serverFlags, args);
    const server = await serveInRealTime({ ...withoutSearchIndex, ...flags });
    response.once("close", () => void server.stop()).write(`${server.lines.join("\n")}\n`);
  } catch (error) {
    response.end(`error: ${(error as Error).message}\n`);
  }
}

function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
