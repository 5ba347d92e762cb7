// Lets the engine that has replayed a backup stand in for the live server. That gives `corvo undelete` its preview, and a copy
// that would break an invariant stops the command instead of the server.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";
import { UndeleteJobsRequestSchema, UndeleteJobsResponseSchema } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { EntryWriter, isRefusal, type Refusal, Verb } from "@corvo/protocol";
import { type Command, finishedCommand, finishedFacts } from "@corvo/replica";
import { defaultNamespace } from "../../auth/principal.js";
import type { Outcome } from "./collected-jobs.js";
import type { ScratchArchive } from "./scratch-archive.js";

/** Calls `UndeleteJobs` in a namespace. */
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
    // Each entry frees some of the cleared jobs that are still in the way.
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
