import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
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
  /** The folders that hold its Secrets, by their mount paths. */
  secrets?: Record<string, string>;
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
    readonly clientTls?: https.RequestOptions,
  ) {
    cleanUps.push(() => rmSync(this.#folder, { recursive: true, force: true }));
    for (const i of all.keys()) this.start(i);
  }

  start(i: number): void {
    this.#processes[i] = this.run(this.all[i], i);
  }

  /** Runs a container with the address and the data directory of number `i`. */
  run({ args, env, secrets }: Container, i = this.all.length): ServerProcess {
    const mounts: Record<string, string> = { ...secrets, "/data": this.#dataOf(i) };
    const translate = (value: string): string =>
      value.replace(/(^|=):(\d+)$/, `$1${addressOf(i)}:$2`).replace(/(?<=^|=)\/[\w-]+/, (path) => mounts[path] ?? path);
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
    return new ServerProcess(child, this.#dataOf(i));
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
    const url = `${this.clientTls ? "https" : "http"}://${addressOf(i)}:${this.port}${path}`;
    const response = await send(url, { ...this.clientTls, headers }, body);
    return response && response.status < 300 ? JSON.parse(response.text) : undefined;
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

/** Sends a GET request, or a POST request with a JSON body, on a new connection. Returns undefined if that fails. */
export async function send(url: string, options: https.RequestOptions = {}, body?: unknown) {
  const { request } = /^https/i.test(url) ? https : http;
  const call = request(url, { ...options, agent: false, method: body === undefined ? "GET" : "POST" });
  try {
    const [response] = await once(call.on("error", () => {}).end(JSON.stringify(body)), "response");
    return { status: response.statusCode as number, text: await text(response) };
  } catch {
    return undefined;
  }
}

export const addressOf = (i: number): string => `127.0.0.${i + 2}`;
