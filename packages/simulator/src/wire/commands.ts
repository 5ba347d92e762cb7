// Encodes the model's commands as the commands of the log, and decodes them again. A command's verb is the name of its
// `Verb` in camel case, and its fields are those of its request. Only the exceptions to that rule are written out here.

import type { DescMessage } from "@bufbuild/protobuf";
import { commandTable } from "@corvo/gen/corvo/commands.js";
import { BulkChunkCommandSchema, BulkStartCommandSchema } from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
import {
  ContinueCallCommandSchema,
  FailDependentsCommandSchema,
  FinishedJobCommandSchema,
  LeadershipCommandSchema,
  ScheduleSlotsCommandSchema,
} from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { commandFlags, formatJobId, Verb as LogVerb, packBulkBlock, parseJobId, readBulkBlock } from "@corvo/protocol";
import { single } from "../model/bulk.js";
import { type BulkCommand, type Command, jobStates, type Verb } from "../model/command.js";
import { modelledVerbs } from "../model/model.js";
import { decodePlain, encodePlain, type Fields } from "./messages.js";

/** A command as it is stored in the log. An empty or absent namespace means `default`. */
export interface WireCommand {
  verb: LogVerb;
  flags: number;
  requestHash: Uint8Array;
  body: Uint8Array;
  namespace?: string;
}

const snakeCase = (name: string): string => name.replace(/[A-Z]/g, "_$&").toLowerCase();

export function logVerbOf(verb: Verb): LogVerb {
  if (verb === "revise") return LogVerb.REJECT;
  return verb === "bulk" ? LogVerb.BULK_CHUNK : LogVerb[snakeCase(verb).toUpperCase() as keyof typeof LogVerb];
}

/** The verbs that are decoded: those of the model, and those that the checks in `steps/` need. */
const decodedVerbs: Verb[] = [...modelledVerbs.filter((verb) => verb !== "revise"), "writeSteps", "signal"];
const verbs = new Map(decodedVerbs.map((verb) => [logVerbOf(verb), verb]));

/** Returns the RPC method that is logged as this command. The leader's own commands have none. */
export function methodOf(verb: Verb) {
  const logged = logVerbOf(verb);
  return commandTable.find((row) => row.verb === logged)?.method;
}

const internalSchemas: Partial<Record<Verb, DescMessage>> = {
  bulk: BulkChunkCommandSchema,
  bulkStart: BulkStartCommandSchema,
  continueCall: ContinueCallCommandSchema,
  failDependents: FailDependentsCommandSchema,
  leadership: LeadershipCommandSchema,
  scheduleSlots: ScheduleSlotsCommandSchema,
};

const schemaOf = (verb: Verb): DescMessage => internalSchemas[verb] ?? methodOf(verb)!.input;

/** Converts between the model's names for bulk actions and those of the API. */
export const actionName = snakeCase;
export const actionOf = (name: string) =>
  name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()) as BulkCommand["action"];

/** `prepare` does what the leader does before it logs a command. In a bulk command, it gets each job's command. */
export function encodeCommand(command: Command, prepare = (one: WireCommand) => one): WireCommand {
  const encoded = {
    verb: logVerbOf(command.verb),
    flags:
      ("keepAbsentResult" in command && command.keepAbsentResult ? commandFlags.absentResult : 0) |
      (command.allNamespaces ? commandFlags.allNamespaces : 0),
    requestHash: hashOf(command.requestId?.hash),
    body:
      command.verb === "tick" ? new Uint8Array(0) : encodePlain(schemaOf(command.verb), requestOf(command, prepare)),
    namespace: command.namespace,
  };
  return command.verb === "bulk" ? encoded : prepare(encoded);
}

function requestOf(command: Command, prepare: (one: WireCommand) => WireCommand): object {
  switch (command.verb) {
    case "enqueue":
      return { ...command.job, requestId: command.requestId };
    case "setBudget":
    case "deleteBudget":
      return { ...command, isShared: !command.of };
    case "revise":
      return { ...command, revise: true };
    case "scheduleSlots":
      return { slots: command.slots.map((slots) => ({ ...slots, past: slots.past.map((atMs) => ({ atMs })) })) };
    case "bulk": {
      const { action, jobIds, of } = command;
      const items = jobIds.map((id, i) => ({ ...encodeCommand(single(command, id), prepare), at: of?.places[i] ?? i }));
      return { verb: logVerbOf(action), items, task: of?.serial, block: of?.block, once: of !== undefined };
    }
    case "bulkStart": {
      const blocks = command.blocks.map((block) => {
        const ids = block.map((id) => parseJobId(id)!);
        const [seqs, times] = [ids.map(({ seq40 }) => seq40), ids.map(({ createdMs }) => createdMs)];
        return packBulkBlock(seqs, times, 0, ids.length);
      });
      return { ...command, action: actionName(command.action), total: command.blocks.flat().length, blocks };
    }
    default:
      return command;
  }
}

/** Returns undefined for a command that the model does not implement, such as a purge. */
export function decodeCommand({ verb: logged, flags, body, requestHash, namespace }: WireCommand): Command | undefined {
  const verb = verbs.get(logged);
  if (verb === undefined) return undefined;
  if (verb === "tick") return { verb };
  const request =
    flags & commandFlags.finishedJob
      ? decodePlain<{ request: Uint8Array }>(FinishedJobCommandSchema, body).request
      : body;
  const { requestId, ...fields } = decodePlain<Fields & Pick<Command, "requestId">>(schemaOf(verb), request);
  return {
    ...commandFrom(verb, fields),
    ...(flags & commandFlags.absentResult && { keepAbsentResult: true }),
    ...(flags & commandFlags.allNamespaces && { allNamespaces: true }),
    ...(namespace && { namespace }),
    ...(requestId && { requestId: { id: requestId.id, hash: requestHash.join() } }),
  } as Command;
}

function commandFrom(verb: Verb, request: Fields): object {
  switch (verb) {
    case "enqueue":
      return { verb, job: request };
    case "reject":
      return { ...request, verb: request.revise ? "revise" : verb };
    case "scheduleSlots": {
      const all = request.slots as { past: { atMs: number }[] }[];
      return { verb, slots: all.map((slots) => ({ ...slots, past: slots.past.map(({ atMs }) => atMs) })) };
    }
    case "bulk": {
      const items = request.items as (WireCommand & { at: number; state: number })[];
      const action = request.verb as LogVerb;
      const singles = items.map(
        (item) => decodeCommand({ ...item, verb: action }) as { jobId: string; queue?: string; priority?: string },
      );
      const { queue = "", priority = "" } = singles[0] ?? {};
      const of = request.task
        ? { serial: request.task, block: request.block, places: items.map(({ at }) => at) }
        : undefined;
      const { unchangedSinceIndex: index, unchangedSinceFence: fence } = request;
      const states = items.map(({ state }) => (state === 255 ? "any" : jobStates[state - 1]));
      const selected = index ? { states, index, fence } : undefined;
      const jobIds = singles.map(({ jobId }) => jobId);
      return { verb, action: verbs.get(action), jobIds, queue, priority, of, ...(selected && { selected }) };
    }
    case "bulkStart": {
      const blocks = (request.blocks as Uint8Array[])
        .map(readBulkBlock)
        .map(({ seqs, times }) => seqs.map((seq, i) => formatJobId(times[i], seq)));
      return { ...request, verb, action: actionOf(request.action as string), blocks };
    }
    default:
      return { ...request, verb };
  }
}

/** Hashes a request's content to 16 bytes with FNV-1a. The real server uses a different hash. */
function hashOf(text: string | undefined): Uint8Array {
  if (text === undefined) return new Uint8Array(0);
  const words = new Uint32Array(4);
  for (let w = 0; w < 4; w++) {
    let hash = 0x811c9dc5 ^ (w * 0x9e3779b9);
    for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
    words[w] = hash;
  }
  return new Uint8Array(words.buffer);
}
