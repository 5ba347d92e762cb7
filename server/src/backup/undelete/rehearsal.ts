// Previews an undelete (the recovery of deleted jobs from a backup) by running it inside the CLI process, on the state
// that was loaded from the backup. This also protects the live server: if a recovered job would crash the engine, it
// crashes the CLI command first.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";
import { UndeleteJobsRequestSchema, UndeleteJobsResponseSchema } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { EntryWriter, isRefusal, type Refusal, Verb } from "@corvo/protocol";
import { type Command, finishedCommand, finishedFacts } from "@corvo/replica";
import { defaultNamespace } from "../../auth/principal.js";
import type { Outcome } from "./collected-jobs.js";
import type { ScratchArchive } from "./scratch-archive.js";

/**
 * A function that restores deleted jobs in the given namespace, by sending their encoded copies from the backup to the
 * `UndeleteJobs` method.
 */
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
    // `OVERLOADED` means that the engine is still deleting the jobs of a cleared queue, which it does a few at a time
    // with each log entry. Returning `handled: 0` makes the caller retry until that has finished.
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
