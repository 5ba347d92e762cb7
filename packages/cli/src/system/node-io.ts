// The real implementation of `Io`, based on Node's process, file system and terminal APIs.

import { once } from "node:events";
import { constants, createReadStream, existsSync, fstatSync, writeFileSync } from "node:fs";
import {
  access,
  chmod,
  link,
  mkdir,
  mkdtemp,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { savedText } from "@corvo/protocol/saved-text";
import { exitCodes, Failure } from "../core/failure.js";
import type { Io, Loaders, Machine } from "../core/io.js";
import { isProgram, startProgram } from "./child-process.js";
import { exclusively } from "./file-lock.js";

/** If the reader has exited (`corvo queue list | head -1`), that is not an error. */
function outputFailed(error: NodeJS.ErrnoException): void {
  if (error.code === "EPIPE") process.exit(exitCodes.ok);
  process.stderr.write(`error: standard output cannot be written: ${error.message}\n`);
  process.exit(exitCodes.failed);
}

/**
 * Writes to a standard output that is a file. Node's stream would silently drop the rest of a write when the disk fills
 * up.
 */
function writeToOutputFile(text: string | Uint8Array): void {
  try {
    writeFileSync(1, text);
  } catch (error) {
    outputFailed(error as NodeJS.ErrnoException);
  }
}

/** This process: its streams, files and clock. */
export function nodeIo(): Io {
  process.stdout.on("error", outputFailed);
  // Without `bigint`, Node's `realpathSync` later finds this result, takes a directory for a pipe, and stops resolving links.
  const isFile = fstatSync(1, { bigint: true }).isFile();
  return {
    stdout: isFile ? writeToOutputFile : (text) => void process.stdout.write(text),
    stdoutDrained: async () => process.stdout.writableNeedDrain && once(process.stdout, "drain"),
    stderr: (text) => void process.stderr.write(text),
    stdoutIsTty: process.stdout.isTTY === true,
    stderrIsTty: process.stderr.isTTY === true,
    get stdinIsTty() {
      return process.stdin.isTTY === true;
    },
    get columns() {
      return process.stdout.columns ?? 80;
    },
    env: process.env,
    nowMs: () => Date.now(),
    hostname,
    machine,
    readStdin,
    stdinParts,
    readFile: async (path) => savedText(await readFile(path), "the file"),
    fileMode: async (path) => (await stat(path)).mode & 0o777,
    writeFile: writePrivately,
    exclusively,
    isFile: async (path) => (await stat(path).catch(() => undefined))?.isFile() === true,
    receive,
    readParts: (path) => createReadStream(path),
    runShell,
    startProgram,
    isProgram,
    temporaryFolder: (prefix) => mkdtemp(join(tmpdir(), prefix)),
    removeFolder: (path) => rm(path, { recursive: true, force: true }),
    ask,
    sleep,
    interruption,
    load: {
      server: async () => endsWith(await load("server", () => import("@corvo/server/bundle"))),
      backups: () => load("server", () => import("@corvo/server/bundle")),
      bench: () => load("bench", () => import("@corvo/bench")),
      storage: () => load("storage", () => import("@corvo/storage")),
      yaml: () => import("../text/yaml-reader.js"),
      openid: () => import("openid-client"),
      discovery: () => import("@corvo/identity/discovery"),
      postgres: () => load("PostgreSQL driver", () => import("pg")),
      sqlite: async () => (await load("SQLite driver", () => import("better-sqlite3"))).default,
    },
  };
}

/** The types of Linux file systems, by their magic numbers. All others count as disks. */
const kinds: Readonly<Record<number, "memory" | "network">> = {
  16914836: "memory",
  2240043254: "memory",
  26985: "network",
  4283649346: "network",
  4266872130: "network",
};

const machine: Machine = {
  version: process.versions.node,
  async room(path) {
    if ((await stat(path).catch(() => undefined))?.isDirectory() !== true) return undefined;
    const { diskSpace } = await load("storage", () => import("@corvo/storage"));
    const { freeBytes, totalBytes, type } = await diskSpace(path);
    const writable = await access(path, constants.W_OK).then(
      () => true,
      () => false,
    );
    return { freeBytes, totalBytes, writable, kind: kinds[type] ?? "disk" };
  },
  namesIn: (path) => readdir(path).catch(() => []),
  async userOf(dataDirectory) {
    const { userOfDirectory } = await load("storage", () => import("@corvo/storage"));
    return userOfDirectory(dataDirectory);
  },
};

async function readStdin(): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stdinParts()) chunks.push(chunk);
  return savedText(Buffer.concat(chunks), "standard input");
}

async function* stdinParts(): AsyncGenerator<Uint8Array> {
  if (process.stdin.isTTY) process.stderr.write("reading from standard input; press Ctrl-D to finish\n");
  yield* process.stdin as AsyncIterable<Buffer>;
}

/** Asks a question. If the input is closed, the reply is empty, and Ctrl-C exits the process as it does elsewhere. */
async function ask(question: string): Promise<string> {
  const { createInterface } = await import("node:readline");
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  lines.once("SIGINT", () => process.exit(exitCodes.interrupted));
  const response = await new Promise<string>((resolve) => {
    lines.once("close", () => resolve(""));
    lines.question(question, resolve);
  });
  lines.close();
  return response;
}

async function writePrivately(path: string, text: string): Promise<void> {
  await makeFolder(dirname(path));
  await writeFile(`${path}.new`, text, { mode: 0o600 });
  await chmod(`${path}.new`, 0o600);
  await rename(`${path}.new`, path);
}

/** Creates a directory and its parents. Node's recursive mkdir would loop forever below /proc. */
async function makeFolder(path: string): Promise<void> {
  if ((await stat(path).catch(() => undefined))?.isDirectory()) return;
  if (dirname(path) !== path) await makeFolder(dirname(path));
  await mkdir(path, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error; // another process just created it
  });
}

/** The name appears only after all data is on disk. An aborted write leaves at most an `.incoming` file. */
async function receive(path: string, parts: AsyncIterable<Uint8Array>): Promise<number> {
  const incoming = `${path}.incoming`;
  const taken = (): Error => Object.assign(new Error(`${path} already exists`), { code: "EEXIST" });
  if (existsSync(path)) throw taken();
  let bytes = 0;
  try {
    await rm(incoming, { force: true }); // it could be a link, or readable for others
    const file = await open(incoming, "wx", 0o600);
    try {
      for await (const part of parts) {
        await file.writeFile(part); // `write` can take a part of it, when the disk becomes full
        bytes += part.length;
      }
      await file.sync();
    } finally {
      await file.close();
    }
    await link(incoming, path).catch(async (error: NodeJS.ErrnoException) => {
      if (error.code === "EEXIST" || existsSync(path)) throw taken();
      await rename(incoming, path); // a file system without links
    });
    await syncFolder(dirname(path));
    return bytes;
  } finally {
    await rm(incoming, { force: true });
  }
}

/** Makes the name durable. */
async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}

async function runShell(line: string): Promise<string> {
  const { execFile } = await import("node:child_process");
  return await new Promise((resolve, reject) => {
    const child = execFile("/bin/sh", ["-c", line], { encoding: "utf8" }, (error, out) =>
      error ? reject(error) : resolve(out),
    );
    child.stderr?.pipe(process.stderr);
  });
}

function sleep(ms: number, until?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (until?.aborted) return resolve();
    const end = (): void => {
      clearTimeout(timer);
      until?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    until?.addEventListener("abort", end);
  });
}

let interrupted: AbortController | undefined;
function interruption(): AbortSignal {
  if (interrupted) return interrupted.signal;
  const controller = new AbortController();
  interrupted = controller;
  let firstMs: number | undefined;
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => {
      // Under npx or the npm launcher, one Ctrl-C arrives twice: from the terminal and from the parent process.
      firstMs ??= performance.now();
      if (performance.now() - firstMs > 1000) process.exit(exitCodes.interrupted);
      controller.abort();
    });
  }
  return controller.signal;
}

/**
 * Makes the process exit two seconds after the server has stopped, even if a handle is still open. That leaves time for
 * the last log lines.
 */
function endsWith({
  serverFlags,
  runServer,
  resolveServerOptions,
}: Awaited<ReturnType<Loaders["server"]>>): Awaited<ReturnType<Loaders["server"]>> {
  return {
    serverFlags,
    resolveServerOptions,
    async runServer(...given) {
      const code = await runServer(...given);
      setTimeout(() => process.exit(), 2000).unref();
      return code;
    },
  };
}

declare global {
  /** Repairs the unpacked files of an installed Corvo. install/unpack.cjs has checked only those of this package. */
  var corvoCheckAllFiles: (() => void) | undefined;
}

async function load<T>(part: string, importIt: () => Promise<T>): Promise<T> {
  globalThis.corvoCheckAllFiles?.();
  try {
    return await importIt();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_MODULE_NOT_FOUND") throw error;
    throw new Failure(exitCodes.failed, `the ${part} is not built: ${(error as Error).message.split("\n")[0]}`, {
      hint: "npm run build",
    });
  }
}
