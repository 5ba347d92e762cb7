// Encodes and decodes whole log entries, and builds the commands that only the leader writes.

import { ArchivedJobSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { FinishedJobCommandSchema, LogEntrySchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { commandFlags, engineLevel, type Verb } from "@corvo/protocol";
import type { Entry } from "../model/command.js";
import { decodeCommand, type WireCommand } from "./commands.js";
import { decodePlain, encodePlain } from "./messages.js";

/** What a leader writes into its entries while memory is low. */
export interface MeasuredMemory {
  freeMemoryBytes: number;
  usedMemoryBytes: number;
}

export function encodeEntry(
  logTimeMs: number,
  commands: readonly WireCommand[],
  clockStepMs = 0,
  memory?: MeasuredMemory,
): Uint8Array {
  return encodePlain(LogEntrySchema, { version: 1, engineLevel, logTimeMs, clockStepMs, commands, ...memory });
}

/** Converts an entry of a real log for the model. It omits the commands that the model does not implement. */
export function decodeEntry(index: number, bytes: Uint8Array): Entry {
  const entry = decodePlain<{ logTimeMs: number; clockStepMs: number; commands: WireCommand[] }>(LogEntrySchema, bytes);
  const all = entry.commands.map(decodeCommand);
  const places = [...all.keys()].filter((place) => all[place] !== undefined);
  const commands = places.map((place) => all[place]!);
  return { index, clockMs: entry.logTimeMs, clockStepMs: entry.clockStepMs, commands, places };
}

export function leaderCommand(verb: Verb, body: Uint8Array, flags = 0): WireCommand {
  return { verb, flags, requestHash: new Uint8Array(0), body };
}

/** The result of looking up a job in the archive. If the job was not found, only `seq` is set. */
export interface ArchivedFact {
  seq: number;
  bytes?: Uint8Array;
  segment?: number;
  offset?: number;
}

/** Attaches to a command the archive records of its job and of that job's dependencies, and the values that it copies. */
export function withArchivedJob(
  command: WireCommand,
  found: ArchivedFact | undefined,
  dependencies: readonly ArchivedFact[],
  values: readonly { reference: Uint8Array; content: Uint8Array }[] = [],
): WireCommand {
  const others = dependencies.map((fact) => ({
    ...(fact.bytes && decodePlain(ArchivedJobSchema, fact.bytes)),
    ...fact,
  }));
  const body = encodePlain(FinishedJobCommandSchema, {
    ...found,
    request: command.body,
    archivedJob: found?.bytes,
    others,
    values,
  });
  return { ...command, flags: command.flags | commandFlags.finishedJob, body };
}

/** Attaches to an enqueue what the leader has found out about the finished jobs that it depends on. */
export function withFacts(command: WireCommand, others: readonly ArchivedFact[]): WireCommand {
  const dependent = { ...command, flags: command.flags | commandFlags.dependent };
  return others.length === 0 ? dependent : withArchivedJob(dependent, undefined, others);
}
