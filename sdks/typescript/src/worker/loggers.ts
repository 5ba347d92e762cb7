// Connects the console and logging libraries to the output of whichever job and step is running.
import { Writable } from "node:stream";
import { format } from "node:util";
import type { LogLevel } from "../core/job-output.js";
import { scopes } from "../core/job-scope.js";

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
 * handlers. It keeps the levels and fields of pino and winston.
 *
 * The logger must write to it synchronously. A winston logger does not if it also has a slow transport, such as `File`.
 *
 * @example const logger = pino({}, pino.multistream([process.stdout, jobLogStream()]));
 */
export function jobLogStream(): Writable {
  return new Writable({
    objectMode: true,
    // A stream that buffered lines would pass them on in the scope of another job.
    highWaterMark: Number.MAX_SAFE_INTEGER,
    write(line: unknown, _encoding, done) {
      const scope = scopes.getStore();
      if (scope) {
        const { level, msg, message, time: _time, pid: _pid, hostname: _hostname, ...rest } = fieldsOf(line);
        const fields = Object.keys(rest).length > 0 ? rest : undefined;
        scope.delivery.openOutput().log(scope.step, levelOf(level), format(msg ?? message ?? ""), fields);
      }
      done();
    },
  });
}

/** pino writes lines of JSON, winston writes objects, and other loggers write plain text. */
function fieldsOf(line: unknown): Record<string, unknown> {
  if (typeof line === "object" && !Buffer.isBuffer(line)) return { ...line };
  const message = String(line).trimEnd();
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
