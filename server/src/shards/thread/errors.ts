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

export function unpacked({ cause, kind = -1, fields }: Thrown): unknown {
  if (fields === undefined) return cause;
  const error = Object.assign(new Error(cause as string), fields);
  return kind === -1 ? error : Object.setPrototypeOf(error, classes[kind].prototype);
}
