// Compares bulk operations on a real server with the model. One call can cause several commands in the log, so these
// need their own comparison.
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import * as pb from "@corvo/gen/corvo/v1/bulk_pb.js";
import type { BulkCommand, BulkTaskRecord, Command } from "../../packages/simulator/src/model/command.js";
import { same } from "../../packages/simulator/src/model-check.js";
import { actionOf } from "../../packages/simulator/src/wire/commands.js";
import type { TestServer } from "../../server/test/harness.js";
import type { Answer, Caller } from "./caller.js";

type Bulk = Extract<Command, { verb: "bulk" | "bulkStart" }>;

/** The page size is small, so that lists have several pages. */
const page = 3;

/**
 * Reports whether a call can have caused a logged command. Valid job IDs are logged in order, and invalid ones are
 * dropped.
 */
export function isBulkOf(sent: Command, logged: Bulk): boolean {
  if (sent.verb !== logged.verb || sent.action !== logged.action || sent.requestId?.id !== logged.requestId?.id)
    return false;
  const asked = new Set(idsOf(sent));
  return idsOf(logged).every((id) => asked.has(id));
}

function idsOf(command: Bulk): string[] {
  return command.verb === "bulk" ? command.jobIds : command.blocks.flat();
}

/**
 * Compares the synchronous bulk operations. Each has one response with counts, and any number of commands in the log.
 */
export class BulkCounts {
  private readonly byCall = new Map<number, Record<string, number>>();

  add(call: number, sent: BulkCommand, logged: BulkCommand, words: readonly string[]): void {
    const counts = this.byCall.get(call) ?? { done: 0, not_found: new Set(sent.jobIds).size - logged.jobIds.length };
    for (const word of words) if (word !== "again") counts[word] = (counts[word] ?? 0) + 1;
    this.byCall.set(call, counts);
  }

  compare(called: readonly { command: Command; answer: Answer }[]): void {
    for (const [call, { command, answer }] of called.entries()) {
      if (command.verb !== "bulk" || !("counts" in answer)) continue;
      // If no command was logged, the operation had nothing to do.
      const expected = this.byCall.get(call) ?? { done: 0, not_found: new Set(command.jobIds).size };
      same(`counts of ${JSON.stringify(command)}`, { not_found: 0, ...answer.counts }, expected);
    }
  }
}

/** Waits until all tasks have finished. Returns them, oldest first. */
export async function readTasks(server: TestServer, caller: Caller): Promise<BulkTaskRecord[]> {
  await server.idle();
  const { tasks } = await post(
    caller,
    "ListBulkTasks",
    pb.ListBulkTasksRequestSchema,
    {},
    pb.ListBulkTasksResponseSchema,
  );
  const running = tasks.find(({ status }) => status === "running");
  if (running !== undefined)
    throw new Error(`The bulk task ${running.id} has stopped after ${running.processed} of ${running.total} jobs.`);
  return Promise.all(tasks.reverse().map((task) => recordOf(caller, task)));
}

async function recordOf(caller: Caller, task: pb.BulkTask): Promise<BulkTaskRecord> {
  const {
    id,
    action,
    moveToQueue: queue,
    priority,
    status,
    total,
    processed,
    affected,
    skipped,
    createdAt,
    updatedAt,
    finishedAt,
  } = task;
  const why = (word: string): number => Number(skipped[word] ?? 0n);
  const items: BulkTaskRecord["items"] = [];
  for (let cursor: string | undefined = ""; cursor !== undefined;) {
    const answer: pb.ListBulkItemsResponse = await post(
      caller,
      "ListBulkItems",
      pb.ListBulkItemsRequestSchema,
      { id, cursor, limit: Number(total) > 1000 ? 10_000 : page },
      pb.ListBulkItemsResponseSchema,
    );
    items.push(...answer.items.map(({ jobId, outcome }) => ({ jobId, outcome })));
    cursor = answer.cursor || undefined;
  }
  return {
    ...{
      id,
      action: actionOf(action),
      queue,
      priority,
      status,
      total: Number(total),
      processed: Number(processed),
      affected: Number(affected),
    },
    ...{ notFound: why("not_found"), wrongState: why("wrong_state"), refused: why("refused") },
    ...{ createdMs: ms(createdAt)!, stepMs: ms(updatedAt)!, endedMs: ms(finishedAt), items },
  };
}

function ms(time: Timestamp | undefined): number | undefined {
  return time && timestampMs(time);
}

/** Calls a method of BulkService. */
export async function post<I extends DescMessage, O extends DescMessage>(
  caller: Caller,
  method: string,
  input: I,
  init: MessageInitShape<I>,
  output: O,
): Promise<MessageShape<O>> {
  const { status, bytes } = await caller.post(
    `corvo.v1.BulkService/${method}`,
    toBinary(input as DescMessage, create(input, init)),
  );
  if (status !== 200) throw new Error(`${method}: ${status} ${Buffer.from(bytes)}`);
  return fromBinary(output, bytes);
}
