import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { wait } from "./test-bed.js";

/** How a program is started that measures one thing and prints it as a line of JSON. */
export interface Program {
  command: string;
  args?: readonly string[];
  env?: Readonly<Record<string, string | undefined>>;
}

type Environment = Readonly<Record<string, string>>;

/** Runs a program to its end. Returns what it printed. */
export async function outputOf<T>(program: Program, args: readonly string[], env: Environment): Promise<T> {
  const child = started(program, args, env);
  const printed = text(child);
  await ended(child, args);
  return ((await printed) === "" ? undefined : JSON.parse(await printed)) as T;
}

/** Memory in MB of a program that has done its work and waits for more. */
export async function idleMemory(program: Program, env: Environment): Promise<number> {
  const child = started(program, ["idle"], env);
  const over = ended(child, ["idle"]);
  const ready = once(createInterface({ input: child.stdout as NodeJS.ReadableStream }), "line");
  await Promise.race([ready, over]);
  await wait(3000); // until garbage is collected and connections are quiet
  const megabytes = residentKilobytes(child.pid as number) / 1000;
  child.stdin?.end();
  await over;
  return Math.round(megabytes);
}

/** Runs a program that adds a job whenever `use` asks for one. `enqueue` resolves when the job is acknowledged. */
export async function withProducer<T>(
  program: Program,
  env: Environment,
  use: (enqueue: () => Promise<unknown>) => Promise<T>,
): Promise<T> {
  const child = started(program, ["produce"], env);
  const over = ended(child, ["produce"]);
  const lines = createInterface({ input: child.stdout as NodeJS.ReadableStream });
  try {
    return await use(() => {
      child.stdin?.write("\n");
      return Promise.race([once(lines, "line"), over]);
    });
  } finally {
    child.stdin?.end();
    await over;
  }
}

/** The next message of a forked process. Rejects if it ends without one. */
export function answerOf(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const ended = (code: number | null) => reject(new Error(`${child.spawnargs.join(" ")} ended with code ${code}`));
    child.once("exit", ended).once("message", (message) => {
      child.off("exit", ended);
      resolve(message);
    });
  });
}

function started({ command, args = [], env }: Program, more: readonly string[], own: Environment): ChildProcess {
  const all = { ...process.env, ...env, ...own };
  return spawn(command, [...args, ...more], { stdio: ["pipe", "pipe", "inherit"], env: all });
}

async function text(child: ChildProcess): Promise<string> {
  let all = "";
  for await (const part of child.stdout as NodeJS.ReadableStream) all += part;
  return all;
}

function ended(child: ChildProcess, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) => {
      if (code === 0) resolve();
      else reject(new Error(`${child.spawnfile} ${args.join(" ")} ended with ${signal ?? `exit code ${code}`}`));
    });
  });
}

function residentKilobytes(pid: number): number {
  if (process.platform === "linux")
    return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
  return Number(execFileSync("ps", ["-o", "rss=", "-p", String(pid)], { encoding: "utf8" }));
}
