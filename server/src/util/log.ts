// The server's own log, as text or JSON on stderr. It never blocks the event loop, and limits floods of identical
// lines.
import { pino } from "pino";

/** The server's log. Its lines must never contain payloads, keys or headers. */
export interface Log {
  debug(message: string, facts?: Record<string, unknown>): void;
  info(message: string, facts?: Record<string, unknown>): void;
  warn(message: string, facts?: Record<string, unknown>): void;
  error(message: string, facts?: Record<string, unknown>): void;
}

const levels = ["debug", "info", "warn", "error"] as const;

/** Returns a log that passes each line to `write`. */
export function logTo(write: (level: keyof Log, ...line: Parameters<Log["info"]>) => void): Log {
  const of =
    (level: keyof Log): Log["info"] =>
    (message, facts) =>
      write(level, message, facts);
  return { debug: of("debug"), info: of("info"), warn: of("warn"), error: of("error") };
}

/**
 * Opens the log on stderr: `time=… level=… msg="…" key=value`, or JSON. pino writes asynchronously, so that a blocked
 * pipe never blocks the event loop. If the reader is too slow for a long time, lines are dropped.
 */
export function openLog(level: (typeof levels)[number], format: "text" | "json"): Log {
  return withoutFloods(openOutput(level, format));
}

/** At most this many lines with the same message are logged in each period of `floodMs` milliseconds. */
const sameLinesMax = 100;
const floodMs = 10_000;

/**
 * Limits how often the same message is logged, because clients could otherwise fill the disk and bury other messages.
 * Lines above the limit are dropped, and their number is logged later. The `debug` level has no limit, because it is
 * meant to show every request.
 */
function withoutFloods(log: Log): Log {
  const counts = new Map<string, { level: "info" | "warn" | "error"; lines: number }>();
  const sumUp = (): void => {
    for (const [message, { level, lines }] of counts)
      if (lines > sameLinesMax)
        log[level]("suppressed repeated log lines", { of: message, lines: lines - sameLinesMax });
    counts.clear();
  };
  const limited =
    (level: "info" | "warn" | "error"): Log["info"] =>
    (message, facts) => {
      if (counts.size === 0) setTimeout(sumUp, floodMs).unref();
      const count = counts.get(message) ?? { level, lines: 0 };
      counts.set(message, count);
      if (++count.lines <= sameLinesMax) log[level](message, facts);
    };
  return { debug: log.debug, info: limited("info"), warn: limited("warn"), error: limited("error") };
}

function openOutput(level: (typeof levels)[number], format: "text" | "json"): Log {
  if (format === "json") {
    const destination = pino.destination({ dest: 2, sync: false, maxLength: 1 << 20 });
    destination.on("error", dropLines);
    const out = pino(
      {
        level,
        base: null,
        timestamp: () => `,"time":"${new Date().toISOString()}"`,
        messageKey: "msg",
        formatters: { level: (label) => ({ level: label }) },
      },
      destination,
    );
    return {
      debug: (message, facts) => out.debug(facts ?? {}, message),
      info: (message, facts) => out.info(facts ?? {}, message),
      warn: (message, facts) => out.warn(facts ?? {}, message),
      error: (message, facts) => out.error(facts ?? {}, message),
    };
  }
  if (!process.stderr.listeners("error").includes(dropLines)) process.stderr.on("error", dropLines);
  const write = (of: (typeof levels)[number]) => {
    const silent = levels.indexOf(of) < levels.indexOf(level);
    return (message: string, facts?: Record<string, unknown>): void => {
      if (silent || process.stderr.writableLength > 1 << 20) return;
      let line = `time=${new Date().toISOString()} level=${of.toUpperCase()} msg=${quote(message)}`;
      for (const [key, value] of Object.entries(facts ?? {}))
        if (value !== undefined)
          line += ` ${key}=${quote(value instanceof Error ? (value.stack ?? value.message) : String(value))}`;
      process.stderr.write(`${line}\n`);
    };
  };
  return { debug: write("debug"), info: write("info"), warn: write("warn"), error: write("error") };
}

/**
 * Ignores an error from writing the log, which occurs if the process reading it has exited or the disk is full.
 * Throwing would cause an endless loop, because logging the exception would fail in the same way.
 */
function dropLines(): void {}

/**
 * Matches the characters that JSON does not escape but terminals act on: control characters, text direction marks and
 * Unicode line breaks.
 */
const unsafe = /[\u007f-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

function quote(value: string): string {
  if (/^[\w./:@+[\]-]+$/.test(value)) return value;
  return JSON.stringify(value).replace(unsafe, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
