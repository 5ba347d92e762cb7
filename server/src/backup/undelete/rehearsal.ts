// Performs a dry run of an undelete against the local engine that has replayed the backup, instead of against the live
// server. The dry run produces the preview. It also means that a job copy which breaks an engine invariant crashes the
// CLI command, and not the server.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";
import { UndeleteJobsRequestSchema, UndeleteJobsResponseSchema } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { EntryWriter, isRefusal, type Refusal, Verb } from "@corvo/protocol";
import { type Command, finishedCommand, finishedFacts } from "@corvo/replica";
import { defaultNamespace } from "../../auth/principal.js";
import type { Outcome } from "./collected-jobs.js";
import type { ScratchArchive } from "./scratch-archive.js";

/** Sends encoded copies of jobs to the `UndeleteJobs` method, which restores them in the given namespace. */
export type SendCopies = (
  namespace: string,
  copies: Uint8Array[],
  knownIndex: number,
) => Promise<{ handled: number; jobs: Outcome[]; knownIndex: number }>;

export function rehearsal(engine: Engine, archive: ScratchArchive, nowMs: number): SendCopies {
  return async (name, copies, knownIndex) => {
    const request = create(UndeleteJobsRequestSchema, { copies, knownIndex: BigInt(knownIndex) });
    const body = toBinary(UndeleteJobsRequestSchema, request);
    const namespace = name === defaultNamespace ? "" : name;
    const command = { verb: Verb.UNDELETE, flags: 0, namespace, principal: "", requestHash: undefined, body };
    const facts = await finishedFacts(archive, engine.lookupsOfUndelete(body));
    const outcome = apply(engine, finishedCommand(command, undefined, facts), nowMs);
    // `OVERLOADED` means that the engine is still freeing the jobs of a cleared queue, a few with each log entry.
    // Returning `handled: 0` makes the caller send the copies again, until the engine has finished.
    if (isRefusal(outcome) && outcome.reason === "OVERLOADED") return { handled: 0, jobs: [], knownIndex };
    if (isRefusal(outcome)) throw new Error(`The rehearsal has failed. ${outcome.message}`);
    const response = fromBinary(UndeleteJobsResponseSchema, outcome);
    return { ...response, knownIndex: Number(response.knownIndex) };
  };
}

function apply(engine: Engine, command: Command, nowMs: number): Uint8Array | Refusal {
  const entry = new EntryWriter();
  entry.start(nowMs, engine.level);
  entry.add(command);
  const outcomes: (Uint8Array | Refusal)[] = [];
  engine.apply(entry.finish(), engine.appliedIndex + 1, engine.appliedTerm, {
    respond: (_, bytes) => outcomes.push(bytes.slice()),
    reject: (_, refusal) => outcomes.push(refusal),
  });
  return outcomes[0];
}
