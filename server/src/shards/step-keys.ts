import { fromBinary, toBinary } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { StepResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { namespaceIn, refuse } from "@corvo/protocol";
import type { Command, Reply } from "@corvo/replica";
import type { AfterNotes } from "./after-notes.js";
import type { Places } from "./place.js";
import { stringField } from "./wire.js";

const request = new EnqueueRequestReader();
const notDecided = refuse(
  "OUTCOME_UNKNOWN",
  "the step was executed, but another shard has not checked the keys of its jobs yet; repeat it with the same request_id",
);

/** A job of a step whose queue is in another shard. `at`: its position in the request. */
export interface ForeignJob {
  body: Uint8Array;
  shard: number;
  at: number;
}

/** A job with a key of its queue may be a duplicate. Its shard decides that when it arrives, so the response is completed then. */
export class StepKeys {
  constructor(
    private readonly places: Places,
    private readonly parts: readonly { engine: Engine }[],
    private readonly afterNotes: AfterNotes,
  ) {}

  /** The reply for a step that shard `home` executes. */
  reply(command: Command, home: number, jobs: readonly ForeignJob[], reply: Reply): Reply {
    const { afterNotes } = this;
    const rounds = [[home], afterNotes.all];
    const keyed = jobs.filter(({ body }) => hasKeyOfQueue(command, body));
    if (keyed.length === 0) return afterNotes.after(rounds, reply);
    const answer: Reply["answer"] = (bytes, granted) => reply.answer(this.completed(command, keyed, bytes), granted);
    return afterNotes.after(rounds, { refused: (why) => reply.refused(why), answer }, notDecided);
  }

  private completed(command: Command, jobs: readonly ForeignJob[], bytes: Uint8Array): Uint8Array {
    const response = fromBinary(StepResponseSchema, bytes);
    for (const shard of new Set(jobs.map((job) => job.shard))) {
      const own = jobs.filter((job) => job.shard === shard);
      const given = own.map(({ body, at }) => ({
        namespace: namespaceIn(this.places.fullName(command, stringField(body, 1))),
        jobId: response.jobIds[at],
      }));
      for (const [i, other] of this.parts[shard].engine.jobsInsteadOf(given).entries()) {
        if (other === undefined) continue;
        response.jobIds[own[i].at] = other.jobId;
        response.outcomes[own[i].at] = other.outcome;
      }
    }
    return toBinary(StepResponseSchema, response);
  }
}

function hasKeyOfQueue({ queueScope }: Command, job: Uint8Array): boolean {
  const r = request.read(job, 0, job.length);
  if (r.uniqueKeyEnd > r.uniqueKeyStart || r.requestIdEnd > r.requestIdStart) return true;
  return Boolean(queueScope) && r.idempotencyKeyEnd > r.idempotencyKeyStart;
}
