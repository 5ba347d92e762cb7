import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { cleanUps } from "../../server/test/clean-up.js";
import { type Clients, clients } from "../../server/test/harness.js";
import { ServerProcess } from "../../server/test/process.js";
import { type Answer, Rest } from "../../server/test/rest.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { freePort } from "../test/cluster/nodes.js";
import { jqFolder } from "./jq.js";

const root = fileURLToPath(new URL("../../", import.meta.url));

/** Placeholders of a line, and their values. */
export type Names = Record<string, string>;

export interface Typed {
  code: number | null;
  out: string;
  err: string;
}

export type State = "pending" | "active" | "completed" | "retrying" | "dead" | "cancelled" | "scheduled" | "held";

/** A server that was started by a line. */
export interface Served {
  process: ServerProcess;
  rest: Rest;
  rpc: Clients;
}

/**
 * Runs the lines of the guides in a shell, in a directory that looks like a fresh checkout, with one server that most
 * lines use.
 */
export class Reader {
  readonly folder = mkdtempSync(join(tmpdir(), "corvo-guides-"));
  main!: Served;
  /** Started by the current line. */
  private started: ChildProcess[] = [];
  private readonly kept = new Map<string, Promise<Served>>();
  /** Nodes that are started again have the same address. */
  private readonly peerPorts = new Map<string, number>();
  private queues = 0;
  private path = "";
  /** The main server has files of the default sizes, all later ones have small files. */
  private sizes = {};

  /** `line` starts the server for the other lines. */
  static async begin(line: string): Promise<Reader> {
    const reader = new Reader();
    cleanUps.push(() => rmSync(reader.folder, { recursive: true, force: true }));
    for (const name of readdirSync(root))
      if (!/^(data|bench-results|corvo|\.cache)$/.test(name)) symlinkSync(join(root, name), join(reader.folder, name));
    // `corvo` without a path: the guides assume that it is installed.
    const installed = join(reader.folder, ".installed");
    mkdirSync(installed);
    symlinkSync(join(root, "packages/cli/bin/corvo.mjs"), join(installed, "corvo"));
    reader.path = [installed, await jqFolder(), process.env.PATH].join(":");
    reader.main = await reader.keep(line);
    reader.sizes = smallFilesEnv;
    return reader;
  }

  get rest(): Rest {
    return this.main.rest;
  }
  get rpc(): Clients {
    return this.main.rpc;
  }

  /** Runs a line and returns its output. Throws unless the exit code is 0. */
  async type(text: string, names: Names = {}, env: NodeJS.ProcessEnv = {}): Promise<string> {
    const { code, out, err } = await this.attempt(text, names, env);
    if (code !== 0) throw new Error(`exit code ${code}: ${(err || out).trim().slice(-400)}`);
    return out;
  }

  /** Runs a line that may fail. Standard input is empty, as in a script. */
  attempt(text: string, names: Names = {}, env: NodeJS.ProcessEnv = {}): Promise<Typed> {
    const child = this.spawn(this.mapped(filled(text, names)), { CORVO_SERVER: this.main.process.url, ...env });
    const typed: Typed = { code: null, out: "", err: "" };
    child.stdout?.on("data", (bytes) => {
      typed.out += bytes;
    });
    child.stderr?.on("data", (bytes) => {
      typed.err += bytes;
    });
    return new Promise((resolve) => child.on("close", (code) => resolve({ ...typed, code })));
  }

  /** Sends a request written as `POST /path {"body":…}`. */
  async ask(text: string, names: Names = {}): Promise<Answer> {
    const [, method, path, body] = /^(\w+)\s+(\S+)\s*(.*)$/.exec(filled(text, names)) ?? [];
    const answer = await this.rest.call(method, path, body === "" ? undefined : body);
    if (answer.status >= 400) throw new Error(`${answer.status} ${answer.text.slice(0, 300)}`);
    return answer;
  }

  /** Starts a server with a line of a guide, on a free port instead of the port in the line. */
  async serve(text: string, env: NodeJS.ProcessEnv = {}): Promise<Served> {
    let bound = text.includes("--bind")
      ? text.replace(/--bind \S+/, "--bind 127.0.0.1:0")
      : `${text} --bind 127.0.0.1:0`;
    const peerPort = this.peerPorts.get(text) ?? (await freePort(Number(/--raft-shards (\d+)/.exec(text)?.[1] ?? 1)));
    this.peerPorts.set(text, peerPort);
    const peerBind = `--raft-bind 127.0.0.1:${peerPort}`;
    if (text.includes("--raft-bind")) bound = bound.replace(/--raft-bind \S+/, peerBind);
    else if (text.includes("--bootstrap=false") && env.CORVO_RAFT_BIND === undefined) bound += ` ${peerBind}`;
    const process = new ServerProcess(this.spawn(bound, env), this.folder);
    const [, port] = await process.line(/corvo server ready.* bind=\S+:(\d+)/);
    process.port = Number(port);
    const rest = new Rest(process.port);
    cleanUps.push(() => rest.close());
    return { process, rest, rpc: clients(process.url) };
  }

  /** A server for several lines. It is started once and outlives the line that started it. */
  keep(text: string, env: NodeJS.ProcessEnv = {}): Promise<Served> {
    const served =
      this.kept.get(text) ??
      this.serve(text, env).then((served) => {
        this.started = this.started.filter((child) => child !== served.process.child);
        return served;
      });
    this.kept.set(text, served);
    return served;
  }

  /** After each line, ends the processes that it left running. */
  endLine(): void {
    for (const child of this.started) child.kill("SIGTERM");
    this.started = [];
  }

  private spawn(line: string, env: NodeJS.ProcessEnv): ChildProcess {
    const child = spawn("bash", ["-o", "pipefail", "-c", line], {
      cwd: this.folder,
      // With another home directory, `go tool pprof` would be compiled again. CI is not set, because users do not set
      // it, and it shortens the benchmarks.
      env: {
        GOCACHE: join(homedir(), ".cache/go-build"),
        ...process.env,
        CI: undefined,
        PATH: this.path,
        HOME: this.folder,
        ...this.sizes,
        ...env,
      },
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.started.push(child);
    return child;
  }

  /** The guides use port 8080, this server a free port. */
  private mapped(text: string): string {
    return text.replaceAll(/\b(localhost|leader):8080\b/g, `127.0.0.1:${this.main.process.port}`);
  }

  /** A queue name that no other line uses. */
  queue(): string {
    return `guide.${++this.queues}`;
  }

  /** A job in the given state, alone in its queue unless a queue is given. */
  async job(state: State, queue = this.queue(), more: object = {}): Promise<string> {
    const { rest } = this;
    const id = await rest.add(queue, {
      retry_base_delay: "1h",
      ...(state === "dead" ? { max_retries: 1 } : {}),
      ...(state === "scheduled" ? { scheduled_at: "2100-01-01T00:00:00Z" } : {}),
      ...more,
    });
    if (["active", "completed", "retrying", "dead"].includes(state)) await rest.take(queue);
    if (state === "completed") await rest.post(`ack/${id}`, {});
    if (state === "retrying" || state === "dead") await rest.post(`fail/${id}`, { error: "boom" });
    if (state === "held") await rest.post(`jobs/${id}/hold`);
    if (state === "cancelled") await rest.post(`jobs/${id}/cancel`);
    const now = (await rest.job(id)).state;
    if (now !== state) throw new Error(`the job is ${now}, not ${state}`);
    return id;
  }

  async state(id: string): Promise<State | undefined> {
    return (await this.rest.get(`jobs/${id}`)).json?.state;
  }

  /** A queue as returned by GET /queues. */
  // biome-ignore lint/suspicious/noExplicitAny: tests read whatever came
  async queueRow(name: string): Promise<any> {
    return (await this.rest.get("queues")).json.find((queue: { name: string }) => queue.name === name);
  }

  /** Value of a metric without labels, or the sum over its labels. Undefined: there is no such metric. */
  async metric(name: string, rest = this.rest): Promise<number | undefined> {
    const { text } = await rest.get("metrics");
    const values = [...text.matchAll(new RegExp(`^${name}(?:\\{[^}]*\\})? (\\S+)`, "gm"))].map(([, value]) =>
      Number(value),
    );
    return values.length === 0 ? undefined : values.reduce((sum, value) => sum + value, 0);
  }
}

export function filled(text: string, names: Names): string {
  return Object.entries(names).reduce((line, [name, value]) => line.replaceAll(name, value), text);
}

/** Polls until the condition is true. The test's timeout limits it. */
export async function until(isSo: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await isSo())) await new Promise((resolve) => setTimeout(resolve, 25));
}
