import { commands } from "../../src/commands/index.js";
import type { Io, Loaders, Machine } from "../../src/core/io.js";
import { run } from "../../src/program.js";
import { isProgram, startProgram } from "../../src/system/child-process.js";

export interface Surroundings {
  env?: Record<string, string | undefined>;
  stdin?: string;
  files?: Record<string, string>;
  /** Default: a pipe. */
  tty?: boolean;
  columns?: number;
  /** Answers to questions. */
  typed?: string;
  /** Runs while the user is being asked. */
  whileAsked?(): Promise<unknown>;
  load?: Partial<Loaders>;
  /** Replaces the list of commands. */
  commands?: typeof commands;
  /** Wall clock. Default: noon of 1 January 2026. */
  nowMs?: () => number;
  /** Facts about the machine. Default: Node 22, 100 GiB of free disk below /data, no processes. */
  machine?: Partial<Machine>;
  /** Sends Ctrl-C after this time, in milliseconds. */
  interruptAfterMs?: number;
  /** Sends Ctrl-C as soon as the output so far satisfies this. */
  interruptWhen?: (printed: Outcome) => boolean;
  /** Sends Ctrl-C when this is aborted. */
  interrupt?: AbortSignal;
  /** Receives standard output as it is written. */
  onOutput?: (text: string) => void;
  /** Receives standard error as it is written. */
  onError?: (text: string) => void;
}

export interface Outcome {
  code: number;
  out: string;
  err: string;
  /** Questions that were asked. */
  asked: string[];
  /** Directories that were removed. Undefined: none. */
  removed?: string[];
  /** Files that were written. */
  files: Record<string, string>;
}

const gib = 1024 ** 3;

/** Wall clock of the tests: noon of 1 January 2026. */
const noonMs = Date.parse("2026-01-01T12:00:00Z");

/** Runs one command line in this process, with simulated streams, files and clock. */
export async function runCli(argv: readonly string[], around: Surroundings = {}): Promise<Outcome> {
  const outcome: Outcome = { code: 0, out: "", err: "", asked: [], files: {} };
  const files: Record<string, string> = { ...around.files };
  let interrupted: AbortSignal | undefined;
  const enough = new AbortController();
  const look = (): void => {
    if (around.interruptWhen?.(outcome)) enough.abort();
  };
  const startedMs = performance.now();
  const missing = (part: string) => () => Promise.reject(new Error(`${part} must not be loaded here`));
  const io: Io = {
    stdout: (text) => {
      outcome.out += typeof text === "string" ? text : Buffer.from(text).toString();
      around.onOutput?.(outcome.out);
      look();
    },
    stdoutDrained: async () => {},
    stderr: (text) => {
      outcome.err += text;
      around.onError?.(outcome.err);
      look();
    },
    stdoutIsTty: around.tty === true,
    stderrIsTty: around.tty === true,
    stdinIsTty: around.tty === true,
    columns: around.columns ?? 80,
    env: around.env ?? {},
    nowMs: around.nowMs ?? (() => noonMs + Math.floor(performance.now() - startedMs)),
    hostname: () => "testhost",
    machine: {
      version: "22.1.0",
      room: async (path) =>
        path === "/data" ? { freeBytes: 50 * gib, totalBytes: 100 * gib, writable: true, kind: "disk" } : undefined,
      namesIn: async (path) => {
        const inside = Object.keys(files).filter((file) => file.startsWith(`${path}/`));
        return [...new Set(inside.map((file) => file.slice(path.length + 1).split("/")[0]))];
      },
      userOf: async () => undefined,
      ...around.machine,
    },
    readStdin: async () => around.stdin ?? "",
    stdinParts: async function* () {
      for (let at = 0; at < (around.stdin ?? "").length; at += 1000)
        yield Buffer.from((around.stdin ?? "").slice(at, at + 1000));
    },
    readFile: async (path) => {
      const text = files[path];
      if (text === undefined)
        throw Object.assign(new Error(`ENOENT: no such file or directory, open '${path}'`), { code: "ENOENT" });
      return text;
    },
    fileMode: async () => 0o600,
    writeFile: async (path, text) => {
      outcome.files[path] = text;
      files[path] = text;
    },
    exclusively: (_path, run) => run(),
    isFile: async (path) => files[path] !== undefined,
    receive: async (path, parts) => {
      const gathered: Uint8Array[] = [];
      for await (const part of parts) gathered.push(part);
      const whole = Buffer.concat(gathered);
      outcome.files[path] = files[path] = whole.toString("latin1");
      return whole.length;
    },
    readParts: async function* (path) {
      yield Buffer.from(files[path] ?? "", "latin1");
    },
    startProgram,
    isProgram,
    temporaryFolder: async (prefix) => `/tmp/${prefix}1`,
    removeFolder: async (path) => {
      outcome.removed = [...(outcome.removed ?? []), path];
    },
    runShell: async (line) => `${line}\n`,
    sleep: (ms, until) =>
      new Promise((resolve) => {
        if (until?.aborted) return resolve();
        const timer = setTimeout(resolve, ms);
        until?.addEventListener("abort", () => {
          clearTimeout(timer);
          resolve();
        });
      }),
    interruption: () => {
      interrupted ??= around.interrupt;
      interrupted ??=
        around.interruptAfterMs === undefined ? enough.signal : AbortSignal.timeout(around.interruptAfterMs);
      return interrupted;
    },
    ask: async (question) => {
      outcome.asked.push(question);
      await around.whileAsked?.();
      return around.typed ?? "";
    },
    load: {
      server: missing("server"),
      backups: missing("backups"),
      bench: missing("bench"),
      storage: missing("storage"),
      yaml: () => import("yaml"),
      openid: () => import("openid-client"),
      discovery: () => import("@corvo/identity/discovery"),
      postgres: () => import("pg"),
      sqlite: async () => (await import("better-sqlite3")).default,
      ...around.load,
    },
  };
  outcome.code = await run(around.commands ?? commands, argv, io);
  return outcome;
}

/** A machine without findings for `corvo doctor`: valid settings and free disk space. */
export const wellMachine: Surroundings = {
  machine: { room: async () => ({ freeBytes: 50 * gib, totalBytes: 100 * gib, writable: true, kind: "disk" }) },
  load: {
    server: async () => ({
      serverFlags: [],
      runServer: async () => 0,
      resolveServerOptions: () =>
        ({ dataDir: "/data" }) as ReturnType<Awaited<ReturnType<Loaders["server"]>>["resolveServerOptions"]>,
    }),
  },
};

/** Splits a line like a shell, with single and double quotes. */
export function shellWords(line: string): string[] {
  return [...line.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map((m) => m[1] ?? m[2] ?? m[3]);
}
