// Runs the blocks of one page as a reader would in a terminal: one after another, in one folder, keeping variables.
import { spawn } from "node:child_process";
import { expect, onTestFinished } from "vitest";
import { asRealProcess } from "../corvo-command.js";
import { type Block, matchesOutput } from "./pages.js";

/** A reader would notice a failed request, so it must fail its block. */
const prelude = `set -aeuo pipefail
curl_flags=()
curl() {
  set -- "\${curl_flags[@]}" "$@"
  for arg; do case "$arg" in -f | -[a-zA-Z]f | --fail* | -i | -[a-zA-Z]i) command curl "$@"; return ;; esac; done
  command curl --fail-with-body "$@"
}
export -nf curl`;

export class Terminal {
  private env: NodeJS.ProcessEnv;
  /** Rejects when a background block fails. */
  private readonly failure = Promise.withResolvers<never>();
  private readonly pagePath: string;
  private readonly serverAddress: string;

  /** `serverAddress` is the host and port that stand in for `localhost:8080`. */
  constructor(pagePath: string, folder: string, env: NodeJS.ProcessEnv, serverAddress = "localhost:8080") {
    this.pagePath = pagePath;
    this.serverAddress = serverAddress;
    this.env = { ...env, PWD: folder };
    this.failure.promise.catch(() => {}); // The next call of `run` reports it.
  }

  /**
   * Runs a block's shell commands. Resolves when they have succeeded and printed the block's output, or for a background
   * block as soon as it has printed that output. All processes are killed at the end of the test.
   */
  run(block: Block, commands = block.code): Promise<void> {
    const inBackground = block.mode === "background";
    const child = spawn("bash", ["-c", `${prelude}\n${commands}\nenv -0 >&3`], {
      cwd: this.env.PWD,
      env: inBackground ? { ...this.env, ...asRealProcess } : this.env,
      stdio: ["ignore", "pipe", "pipe", "pipe"],
      detached: true,
    });
    const printed = ["", "", "", ""];
    const stdout = (): string => printed[1].replaceAll(this.serverAddress, "localhost:8080");
    const hasOutput = (): boolean => block.output === undefined || matchesOutput(block.output, stdout());
    const describe = (problem: string): string =>
      `The block at ${this.pagePath}:${block.line} ${problem}.\nStandard output:\n${stdout().slice(-3000)}\nStandard error:\n${printed[2].slice(-3000)}`;
    const { promise, resolve } = Promise.withResolvers<void>();
    let state: "waiting" | "started" | "exited" = "waiting";
    const checkStarted = (): void => {
      if (state !== "waiting" || !inBackground || !hasOutput()) return;
      state = "started";
      resolve();
    };
    for (const descriptor of [1, 2, 3])
      child.stdio[descriptor]!.on("data", (chunk: Buffer) => {
        printed[descriptor] += chunk;
        checkStarted();
      });
    checkStarted();
    child.on("close", (code) => {
      if (code !== 0) this.failure.reject(new Error(describe(`exited with code ${code}`)));
      else {
        // The page continues after wrong output, so that one run shows everything that is out of date.
        if (state === "waiting") expect.soft(hasOutput(), describe(`does not print:\n${block.output}`)).toBe(true);
        const variables = printed[3].split("\0").map((entry) => entry.split(/=(.*)/s, 2));
        if (!inBackground && printed[3] !== "") this.env = Object.fromEntries(variables.filter(([name]) => name));
        resolve();
      }
      state = "exited";
    });
    onTestFinished(() => {
      if (state === "exited") return;
      try {
        process.kill(-child.pid!, "SIGKILL");
      } catch {
        // The last process of the group has just exited.
      }
      if (state === "waiting") throw new Error(describe("did not finish"));
    });
    return Promise.race([this.failure.promise, promise]);
  }
}
