// Connects the console and logging libraries to the output of whichever job and step is running.
import { Writable } from "node:stream";
import { format } from "node:util";
import type { LogLevel } from "../core/job-output.js";
import { type Scope, scopes } from "../core/job-scope.js";

const consoleLevels = { debug: "debug", log: "info", info: "info", warn: "warn", error: "error" } as const;
let restoreConsole: (() => void) | undefined;

/**
 * Copies what handlers print with `console.log`, `debug`, `info`, `warn` and `error` to their job's output. The console
 * still prints everything. It returns a function that restores the console.
 */
export function captureConsole(): () => void {
  if (restoreConsole) return restoreConsole;
  const originals: Partial<Console> = {};
  for (const method of Object.keys(consoleLevels) as (keyof typeof consoleLevels)[]) {
    const print = console[method];
    originals[method] = print;
    console[method] = (...values: unknown[]) => {
      const scope = scopes.getStore();
      scope?.delivery.openOutput().log(scope.step, consoleLevels[method], format(...values));
      print.apply(console, values);
    };
  }
  restoreConsole = () => {
    Object.assign(console, originals);
    restoreConsole = undefined;
  };
  return restoreConsole;
}

/**
 * Returns a stream that writes log lines to the output of the job that logged them, and ignores lines from outside of
 * handlers. It keeps the levels and fields of pino.
 *
 * @example const logger = pino({}, pino.multistream([process.stdout, jobLogStream()]));
 */
export function jobLogStream(): Writable {
  return new Writable({
    objectMode: true,
    // A stream that buffered lines would pass them on in the scope of another job.
    highWaterMark: Number.MAX_SAFE_INTEGER,
    write(line: unknown, _encoding, done) {
      if (typeof line === "object" && !Buffer.isBuffer(line))
        throw new TypeError("jobLogStream() takes lines of text. For winston, call captureWinston(logger) instead.");
      const scope = scopes.getStore();
      if (scope) writeLine(scope, fieldsOf(String(line).trimEnd()));
      done();
    },
  });
}

/** A line of winston, with its fields. */
type WinstonLine = Record<string | symbol, unknown>;

/** The part of winston's `Logger` that `captureWinston` uses. */
export interface WinstonLogger {
  level: string;
  levels: Record<string, number>;
  write(line: unknown, ...rest: never[]): boolean;
  on(event: "data", listener: (line: Record<string | symbol, unknown>) => void): unknown;
}

/** winston keeps a line's level here, where no format changes it. */
const winstonLevel = Symbol.for("level");
const lineScope = Symbol("scope");
const capturedLoggers = new WeakSet<WinstonLogger>();

/**
 * Copies what handlers log with this winston logger or its children to their job's output, after the logger's level and
 * format have been applied. The logger's transports still get everything.
 */
export function captureWinston(logger: WinstonLogger): void {
  if (capturedLoggers.has(logger)) return;
  capturedLoggers.add(logger);
  // A slow transport makes winston pass lines on later, in the scope of another job, so each line carries its own.
  const write = logger.write;
  logger.write = (line, ...rest) => {
    const scope = scopes.getStore();
    (line as WinstonLine)[lineScope] = scope && { ...scope };
    return write.call(logger, line, ...rest);
  };
  logger.on("data", (line: WinstonLine) => {
    const scope = line[lineScope] as Scope | undefined;
    const level = String(line[winstonLevel]);
    if (scope && logger.levels[level] <= logger.levels[logger.level])
      writeLine(scope, { ...Object.fromEntries(Object.entries(line)), level });
  });
}

function writeLine(scope: Scope, line: Record<string, unknown>): void {
  const { level, msg, message, time: _time, pid: _pid, hostname: _hostname, ...rest } = line;
  const fields = Object.keys(rest).length > 0 ? rest : undefined;
  scope.delivery.openOutput().log(scope.step, levelOf(level), format(msg ?? message ?? ""), fields);
}

/** pino writes lines of JSON, and other loggers write plain text. */
function fieldsOf(message: string): Record<string, unknown> {
  try {
    return message.startsWith("{") ? JSON.parse(message) : { message };
  } catch {
    return { message };
  }
}

function levelOf(level: unknown): LogLevel {
  if (typeof level === "number") return level >= 50 ? "error" : level >= 40 ? "warn" : level >= 30 ? "info" : "debug";
  if (/error|fatal|crit|alert|emerg/i.test(String(level))) return "error";
  if (/warn/i.test(String(level))) return "warn";
  return /debug|trace|verbose|silly/i.test(String(level)) ? "debug" : "info";
}
