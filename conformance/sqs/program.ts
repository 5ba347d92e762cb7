// A shell command that runs until it ends or the test file is cleaned up, so that several tests can share one JVM.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { cleanUps } from "../../server/test/clean-up.js";
import { until } from "../test/cluster/nodes.js";

export class Program {
  /** Standard output so far. */
  output = "";
  private errors = "";
  private exit: number | string | undefined;
  private readonly child: ChildProcessWithoutNullStreams;

  constructor(
    private readonly command: string,
    cwd: string,
    env: NodeJS.ProcessEnv,
  ) {
    this.child = spawn("bash", ["-ec", command], { cwd, env, detached: true });
    this.child.stdout.setEncoding("utf8").on("data", (text) => (this.output += text));
    this.child.stderr.setEncoding("utf8").on("data", (text) => (this.errors += text));
    this.child.stdin.on("error", () => {}); // The next wait reports a program that has ended.
    this.child.on("close", (code, signal) => (this.exit = code ?? signal!));
    cleanUps.push(() => this.kill());
  }

  kill(): void {
    try {
      if (this.exit === undefined) process.kill(-this.child.pid!, "SIGKILL");
    } catch {
      // The last process of the group has just exited.
    }
  }

  write(lines: string[]): void {
    this.child.stdin.write(`${lines.join("\n")}\n`);
  }

  /**
   * Resolves when the condition holds. Rejects with the program's last words if it ends first, or after ten minutes,
   * which leaves a build the time to download its libraries.
   */
  async until(condition: (output: string) => boolean): Promise<void> {
    const deadline = AbortSignal.timeout(600_000);
    await until(async () => condition(this.output) || this.exit !== undefined || deadline.aborted);
    if (condition(this.output)) return;
    const problem = this.exit === undefined ? "is stuck" : `has ended with ${this.exit}`;
    throw new Error(`"${this.command.trim()}" ${problem}:\n${this.output.slice(-4000)}\n${this.errors.slice(-4000)}`);
  }

  /** Resolves with the output once the program has succeeded. */
  async finished(): Promise<string> {
    this.child.stdin.end();
    await this.until(() => this.exit === 0);
    return this.output;
  }
}
