import { inspect } from "node:util";
import { serialize } from "node:v8";
import { ProgramTooOld } from "@corvo/engine";
import { ArchiveDamaged } from "@corvo/storage";
import { BadCondition, TooSlow, ViewUnavailable } from "@corvo/view";

/** The thread of a shard has ended, so its state cannot be read. */
export class ShardStopped extends Error {
  override name = "ShardStopped";
}

/** Those that the main thread recognizes by their class. It recognizes all others by `name` or `code`. */
const classes = [ArchiveDamaged, BadCondition, ProgramTooOld, TooSlow, ViewUnavailable];

/** What was thrown, for another thread. A copy of an Error alone would lose its class, its name and its fields. */
export interface Thrown {
  cause: unknown;
  kind?: number;
  fields?: Record<string, unknown>;
}

export function packed(cause: unknown): Thrown {
  if (!(cause instanceof Error)) return { cause: String(cause) };
  const own = Object.entries(cause).filter(([, value]) => typeof value !== "object" && typeof value !== "function");
  const { name, message, stack } = cause;
  const kind = classes.findIndex((one) => cause instanceof one);
  return { cause: message, kind, fields: { ...Object.fromEntries(own), name, stack } };
}

/** The facts of a log line, for another thread. Those that cannot be copied, like an error caused by a socket, become text. */
export function copyable(facts: Record<string, unknown>): Record<string, unknown> {
  const copy = (value: unknown): unknown => {
    try {
      serialize(value);
      return value;
    } catch {
      return value instanceof Error ? value.stack : inspect(value, { depth: 0 });
    }
  };
  return Object.fromEntries(Object.entries(facts).map(([name, value]) => [name, copy(value)]));
}

export function unpacked({ cause, kind = -1, fields }: Thrown): unknown {
  if (fields === undefined) return cause;
  const error = Object.assign(new Error(cause as string), fields);
  return kind === -1 ? error : Object.setPrototypeOf(error, classes[kind].prototype);
}
