import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { createInterface } from "node:readline";
import { calls, invocation, resultOf } from "./generated-calls.js";
import { onLines } from "./lines.js";
import { difference } from "./values.js";

/** A refusal as a driver reports it. `status`: only REST, which has no reasons but codes. */
export interface Failure {
  reason?: string;
  code?: string;
  field?: string;
  message?: string;
  outcomeUnknown?: boolean;
  retryAfterMs?: number;
  status?: number;
}

export type Answer = { result: unknown } | { error: Failure };
export type DriverEvent = Record<string, unknown> & { event: string };

/** Something that does what cases say: an SDK behind its driver, or a protocol. */
export interface Driver {
  readonly name: string;
  /** Undefined: it can do everything. */
  readonly verbs?: ReadonlySet<string>;
  request(verb: string, args: Record<string, unknown>): Promise<Answer>;
  /** The next event that fits and was not taken yet. Rejects after `withinMs`. */
  event(wanted: Record<string, unknown>, withinMs: number): Promise<DriverEvent>;
  /** Forgets events that no test has taken. */
  forget(): void;
  close(): Promise<void>;
}

export interface Prepared {
  command: string;
  args?: readonly string[];
  env?: Readonly<Record<string, string | undefined>>;
}

interface Waiting {
  fits(event: DriverEvent): boolean;
  take(event: DriverEvent): void;
}

/** A driver process, with the protocol of DRIVER.md. */
export class ProcessDriver implements Driver {
  private readonly answers = new Map<number, (answer: Answer) => void>();
  private readonly events: DriverEvent[] = [];
  private waiting: Waiting[] = [];
  private lastId = 0;
  /** Why the process has ended, with its last logs. It is undefined while the process runs. */
  ending: string | undefined;
  private lastLogs = "";
  /** Resolves with the exit status as a shell reports it: a signal's number is added to 128. */
  readonly exit: Promise<number>;

  private constructor(
    readonly name: string,
    private readonly child: ChildProcess,
    private readonly prepared: Prepared,
    private readonly root: string,
    private readonly log: (line: string) => void,
    private readonly heard?: (event: DriverEvent) => void,
  ) {
    onLines(child.stdout as NodeJS.ReadableStream, (line) => this.receive(line));
    createInterface({ input: child.stderr as NodeJS.ReadableStream }).on("line", (line) => {
      log(`${name} ! ${line}`);
      this.lastLogs = `${this.lastLogs}\n${line}`.slice(-1000);
    });
    child.stdin?.on("error", () => {}); // its exit says more
    this.exit = new Promise((resolve) => {
      const end = (why: string, status: number): void => {
        this.ending ??= `the driver has ended: ${why}`;
        for (const answer of this.answers.values()) answer({ error: { reason: "CRASH", message: this.ending } });
        this.answers.clear();
        resolve(status);
      };
      child.once("error", (error) => end(error.message, 127));
      child.once("close", (code, signal) =>
        end(`exit code ${code ?? signal}; ${this.lastLogs}`, code ?? 128 + constants.signals[signal!]),
      );
    });
  }

  /** `heard` gets all events, in place of `event`. */
  static async start(
    name: string,
    prepared: Prepared,
    root: string,
    log: (line: string) => void = () => {},
    heard?: (event: DriverEvent) => void,
  ): Promise<ProcessDriver> {
    const inherited = Object.entries(process.env).filter(([variable]) => !/^(https?|no|all)_proxy$/i.test(variable));
    const child = spawn(prepared.command, prepared.args ?? [], {
      cwd: root,
      env: { ...Object.fromEntries(inherited), ...prepared.env },
      stdio: ["pipe", "pipe", "pipe"],
    });
    const driver = new ProcessDriver(name, child, prepared, root, log, heard);
    const ready = await driver.event({ event: "ready" }, 60_000).catch(async (cause) => {
      await driver.kill();
      throw new Error(`the driver for ${name} did not start`, { cause });
    });
    if (ready.protocol !== 1) throw new Error(`${name} speaks protocol ${String(ready.protocol)}, not 1`);
    return driver;
  }

  /** Starts the same driver again, with more variables, and through a command such as `unshare` if `wrapper` has one. */
  startAnother(env: Prepared["env"] = {}, wrapper: readonly string[] = []): Promise<ProcessDriver> {
    const [command, ...args] = [...wrapper, this.prepared.command, ...(this.prepared.args ?? [])];
    const prepared = { command, args, env: { ...this.prepared.env, ...env } };
    return ProcessDriver.start(this.name, prepared, this.root, this.log, this.heard);
  }

  /** Sends a signal to the driver. If it is PID 1 of a namespace, it is the child of the process that was started. */
  signal(signal: NodeJS.Signals): void {
    const { pid } = this.child;
    if (!this.prepared.args?.includes("--pid")) this.child.kill(signal);
    else process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"), 10), signal);
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.exit;
  }

  async request(verb: string, args: Record<string, unknown>): Promise<Answer> {
    if (!(verb in calls)) return this.send(verb, args);
    const answer = await this.send("invoke", invocation(verb, args));
    return "error" in answer ? answer : { result: resultOf(calls[verb], (answer.result as { value?: unknown }).value) };
  }

  private send(verb: string, args: Record<string, unknown>): Promise<Answer> {
    if (this.ending !== undefined) return Promise.resolve({ error: { reason: "CRASH", message: this.ending } });
    const id = ++this.lastId;
    const line = JSON.stringify({ id, verb, args });
    this.log(`${this.name} < ${line}`);
    this.child.stdin?.write(`${line}\n`);
    return new Promise((resolve) => this.answers.set(id, resolve));
  }

  event(wanted: Record<string, unknown>, withinMs: number): Promise<DriverEvent> {
    const fits = (event: DriverEvent): boolean => difference(event, wanted) === undefined;
    const at = this.events.findIndex(fits);
    if (at >= 0) return Promise.resolve(this.events.splice(at, 1)[0]);
    if (this.ending !== undefined) return Promise.reject(new Error(this.ending));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.waiting = this.waiting.filter((one) => one !== waiting);
        const others = this.events.slice(-5).map((event) => JSON.stringify(event).slice(0, 300));
        const seen = this.ending ?? `the last ones were: ${others.join(", ") || "none"}`;
        reject(new Error(`no event ${JSON.stringify(wanted)} within ${withinMs} ms; ${seen}`));
      }, withinMs);
      const take = (event: DriverEvent): void => {
        clearTimeout(timer);
        resolve(event);
      };
      const waiting = { fits, take };
      this.waiting.push(waiting);
    });
  }

  /** Takes all events that fit and have arrived, in order. */
  takeAll(wanted: Record<string, unknown>): DriverEvent[] {
    const all = this.events.splice(0);
    this.events.push(...all.filter((event) => difference(event, wanted) !== undefined));
    return all.filter((event) => difference(event, wanted) === undefined);
  }

  forget(): void {
    this.events.length = 0;
  }

  async close(): Promise<void> {
    this.child.stdin?.end();
    const timer = setTimeout(() => this.child.kill("SIGKILL"), 5000);
    await this.exit;
    clearTimeout(timer);
  }

  private receive(line: string): void {
    this.log(`${this.name} > ${line}`);
    let said: { id?: number; result?: unknown; error?: Failure; event?: string };
    try {
      said = JSON.parse(line) as typeof said;
    } catch {
      this.ending ??= `the driver wrote a line that is not JSON: ${line.slice(0, 200)}`;
      return void this.child.kill();
    }
    if (said.event !== undefined) return this.happened(said as DriverEvent);
    const answer = this.answers.get(said.id ?? 0);
    this.answers.delete(said.id ?? 0);
    answer?.(said.error ? { error: said.error } : { result: said.result });
  }

  private happened(event: DriverEvent): void {
    if (this.heard && event.event !== "ready") return this.heard(event);
    const at = this.waiting.findIndex((one) => one.fits(event));
    if (at < 0) this.events.push(event);
    else this.waiting.splice(at, 1)[0].take(event);
  }
}
