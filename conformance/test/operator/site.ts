// The machines and buckets of one sequence, and the shell in which the operator types commands.
import { type ChildProcess, spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { corvo, withoutOptimizers } from "../../../server/test/process.js";
import { Rest } from "../../../server/test/rest.js";
import { smallFilesEnv } from "../../../server/test/small-files.js";
import { patchArguments } from "../../sdks/load-patched.mjs";
import type { Patch } from "../../sdks/plants.js";
import { until } from "../cluster/nodes.js";
import { Buckets } from "./buckets.js";

/** A process, with everything that it has printed. */
export class Program {
  output = "";
  /** It is undefined while the process runs, and null if a signal has ended it. */
  code: number | null | undefined;
  readonly ended: Promise<unknown>;

  constructor(
    readonly command: string,
    readonly accessKey: string,
    readonly child: ChildProcess,
  ) {
    for (const stream of [child.stdout!, child.stderr!]) stream.on("data", (text) => (this.output += text));
    this.ended = once(child, "close").then(([code]) => (this.code = code));
  }

  get isRunning(): boolean {
    return this.code === undefined;
  }

  get isReady(): boolean {
    return this.output.includes("corvo server ready");
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    this.child.kill(signal);
    await this.ended;
  }
}

export interface Flags {
  bucket?: string;
  join?: Machine[];
  others?: string;
}

/** What is known about a data directory. It travels with each copy. */
export interface Disk {
  nodeId: string;
  /** Is set if a restore has written to the directory. */
  restored?: { jobs: readonly string[]; lastEvent: number; lastFence: number };
}

/** A place where one server can run. Its data directory has the machine's name. */
export class Machine {
  readonly rest: Rest;
  disk: Disk;
  /** An earlier copy of the data directory. */
  copy: { path: string; disk: Disk } | undefined;
  server: Program | undefined;
  flags: Flags = {};

  constructor(
    readonly name: string,
    private readonly path: string,
    readonly port: number,
  ) {
    this.rest = new Rest(port);
    this.disk = { nodeId: name };
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  get isUp(): boolean {
    return this.server?.isRunning === true && this.server.isReady;
  }

  /** Returns the name and hash of each file in the data directory, apart from the lock that every start takes. */
  files(): string[] {
    if (!existsSync(this.path)) return [];
    const entries = readdirSync(this.path, { recursive: true, withFileTypes: true });
    const paths = entries
      .filter((entry) => entry.isFile() && entry.name !== "lock")
      .map((entry) => join(entry.parentPath, entry.name));
    return paths.map((path) => `${path.slice(this.path.length + 1)} ${hash("sha1", readFileSync(path))}`);
  }

  /** Copies the data directory at one instant, as a snapshot of a virtual machine does. */
  takeCopy(): void {
    this.copy = { path: `${this.path}.copy`, disk: this.disk };
    rmSync(this.copy.path, { recursive: true, force: true });
    this.server?.child.kill("SIGSTOP");
    cpSync(this.path, this.copy.path, { recursive: true });
    this.server?.child.kill("SIGCONT");
  }

  /** Replaces the data directory with a copy, or with nothing. */
  replaceDisk(copy?: Machine["copy"]): void {
    rmSync(this.path, { recursive: true, force: true });
    if (copy) cpSync(copy.path, this.path, { recursive: true });
    this.disk = copy?.disk ?? { nodeId: this.name };
  }
}

const machineNames = ["node-1", "node-2", "node-3", "spare", "staging", "inspector"];
/** Each machine has a port for clients, and one for each of up to two shards. */
export const portsPerSite = 3 * machineNames.length;

export class Site {
  readonly buckets = new Buckets();
  readonly machines: Machine[];
  /** What has happened so far, for the report of a failure. */
  readonly story: string[] = [];
  /** Is asked before each request to a bucket whether the program that sent it should be killed. */
  killAt: ((command: string) => boolean) | undefined;
  readonly folder = mkdtempSync(join(tmpdir(), "corvo-operator-"));
  private readonly programs: Program[] = [];
  private readonly startedMs = performance.now();
  private env: NodeJS.ProcessEnv = {};

  constructor(firstPort: number) {
    this.machines = machineNames.map((name, i) => new Machine(name, join(this.folder, name), firstPort + 3 * i));
    this.buckets.onRequest = (accessKey) => {
      const { command, child } = this.programs.find((program) => program.accessKey === accessKey)!;
      if (this.killAt?.(command)) child.kill("SIGKILL");
    };
  }

  /** All machines share the keys, so that only their identities keep them apart. */
  async open(shards: number, patch?: Patch): Promise<void> {
    const words = [process.execPath, ...withoutOptimizers, ...patchArguments(patch), corvo];
    const script = `#!/bin/sh\nexec ${words.map((word) => `"${word}"`).join(" ")} "$@"\n`;
    writeFileSync(join(this.folder, "corvo"), script, { mode: 0o755 });
    this.env = {
      ...process.env,
      ...smallFilesEnv,
      PATH: `${this.folder}:${process.env.PATH}`,
      AWS_PROFILE: undefined,
      AWS_SECRET_ACCESS_KEY: "secret",
      CORVO_BACKUP_KEY: "ab".repeat(32),
      CORVO_CLUSTER_KEY: "cd".repeat(32),
      CORVO_RAFT_SHARDS: String(shards),
      CORVO_READ_VIEW: "false",
      CORVO_BACKUP_ENDPOINT: await this.buckets.listen(),
    };
  }

  async close(): Promise<void> {
    await Promise.all(this.programs.map((program) => program.end("SIGKILL")));
    for (const { rest } of this.machines) rest.close();
    this.buckets.close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  note(text: string): void {
    this.story.push(`${((performance.now() - this.startedMs) / 1000).toFixed(1).padStart(6)}s  ${text}`);
  }

  spawn(command: string): Program {
    const accessKey = `key-${this.programs.length}`;
    const env: NodeJS.ProcessEnv = { ...this.env, AWS_ACCESS_KEY_ID: accessKey };
    // A server without a backup rejects this setting.
    if (/^corvo server(?!.* --backup-url)/.test(command)) env.CORVO_BACKUP_ENDPOINT = undefined;
    const child = spawn("sh", ["-c", `exec ${command}`], { cwd: this.folder, env, stdio: ["ignore", "pipe", "pipe"] });
    this.programs.push(new Program(command, accessKey, child));
    return this.programs.at(-1)!;
  }

  async run(command: string): Promise<Program> {
    const program = this.spawn(command);
    await program.ended;
    return program;
  }

  spawnServer(machine: Machine, flags: Flags): Program {
    const { name, port, disk } = machine;
    const words = [
      `corvo server --data-dir ${name} --node-id ${disk.nodeId} --bind 127.0.0.1:${port}`,
      !["--restore-if-empty", "--inspect"].includes(flags.others ?? "") && `--raft-bind 127.0.0.1:${port + 1}`,
      flags.bucket && `--backup-url s3://${flags.bucket} --backup-interval 100ms`,
      flags.join && `--join ${flags.join.map(({ url }) => url).join(",")}`,
      flags.others,
    ];
    machine.flags = flags;
    return (machine.server = this.spawn(words.filter(Boolean).join(" ")));
  }

  /** Returns the end of the output of each machine's last server. */
  logs(): string {
    const used = this.machines.filter(({ server }) => server);
    return used.map(({ name, server }) => `${name}:\n${server!.output.split("\n").slice(-12).join("\n")}`).join("\n");
  }
}

/** Only a fault makes anything take this long. The backup's periods are a few seconds, and the rest is for a busy machine. */
export const patienceMs = 60_000;

/** Polls a condition, and resolves to whether it came true in time. */
export async function within(ms: number, isTrue: () => boolean | Promise<boolean>): Promise<boolean> {
  const endMs = performance.now() + ms;
  return (await until(async () => ((await isTrue()) ? "yes" : performance.now() > endMs && "no"))) === "yes";
}
