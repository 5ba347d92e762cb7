import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { cleanUps } from "../../server/test/clean-up.js";
import { corvoArgs, ServerProcess } from "../../server/test/process.js";
import { smallFilesEnv } from "../../server/test/small-files.js";

/** What a container of a chart or of a compose file runs. */
export interface Container {
  /** Names at which the others find it. Several containers may share one. */
  hosts: readonly string[];
  /** Of `corvo`. */
  args: readonly string[];
  env: Record<string, string>;
}

/**
 * Runs containers as processes of this machine. Each one has a data directory and an address of its own, 127.0.0.2 and
 * so on. Only Linux has these addresses by default.
 */
export class Containers {
  readonly #folder = mkdtempSync(join(tmpdir(), "corvo-containers-"));
  readonly #processes: ServerProcess[] = [];

  constructor(
    readonly all: readonly Container[],
    /** For clients. */
    readonly port: number,
  ) {
    cleanUps.push(() => rmSync(this.#folder, { recursive: true, force: true }));
    for (const i of all.keys()) this.start(i);
  }

  start(i: number): void {
    const { args, env } = this.all[i];
    const translate = (text: string): string =>
      text.replace(/(^|=):(\d+)$/, `$1${addressOf(i)}:$2`).replace(/(^|=)\/data$/, `$1${this.#dataOf(i)}`);
    const given = Object.entries(env).map(([name, value]) => [name, translate(value)]);
    const child = spawn(process.execPath, [...corvoArgs, ...args.map(translate)], {
      stdio: ["ignore", "ignore", "pipe"],
      env: {
        ...process.env,
        ...smallFilesEnv,
        CORVO_BIND: `${addressOf(i)}:${this.port}`,
        ...Object.fromEntries(given),
        NODE_OPTIONS: `--import ${new URL("hosts.mjs", import.meta.url)}`,
        CORVO_TEST_HOSTS: JSON.stringify(this.#hosts()),
      },
    });
    this.#processes[i] = new ServerProcess(child, this.#dataOf(i));
  }

  /** Ends a container with `kill -9` and deletes its data. */
  async lose(i: number): Promise<void> {
    await this.#processes[i].signal("SIGKILL");
    rmSync(this.#dataOf(i), { recursive: true });
  }

  /** Calls a container. Undefined: it did not answer, or with an error. */
  // biome-ignore lint/suspicious/noExplicitAny: tests read whatever came
  async call(i: number, path: string, body?: unknown): Promise<any> {
    const headers = { "content-type": "application/json", "x-api-key": this.all[i].env.CORVO_ADMIN_PASSWORD };
    const init = body === undefined ? { headers } : { headers, method: "POST", body: JSON.stringify(body) };
    const answer = await fetch(`http://${addressOf(i)}:${this.port}${path}`, init).catch(() => undefined);
    return answer?.ok ? await answer.json() : undefined;
  }

  /** Resolves when all containers are ready and vote in one cluster. Rejects if a process ends. */
  async whenFormed(): Promise<void> {
    for (;;) {
      const states = await Promise.all(this.all.map((_, i) => this.call(i, "/api/v1/cluster/status")));
      const voters = states.map((state) => state?.nodes.filter((node: { voter: boolean }) => node.voter).length);
      if (voters.every((count) => count === this.all.length)) return;
      const ended = this.#processes.find(({ gone }) => gone);
      if (ended !== undefined) throw new Error(`a container ended:\n${ended.lines.join("\n")}`);
      await delay(250);
    }
  }

  #hosts(): Record<string, string[]> {
    const found: Record<string, string[]> = {};
    for (const [i, { hosts }] of this.all.entries())
      for (const host of hosts) found[host] = [...(found[host] ?? []), addressOf(i)];
    return found;
  }

  #dataOf(i: number): string {
    return join(this.#folder, `data-${i}`);
  }
}

const addressOf = (i: number): string => `127.0.0.${i + 2}`;
