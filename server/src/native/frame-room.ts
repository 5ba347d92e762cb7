import { LifecycleStreamRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Refusal, refuse, requestHash, Verb } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import type { Group } from "../group.js";
import { callerOf, namespaceOfJobs } from "../rpc/context.js";

const refusedBefore = refuse(
  "REQUEST_ID_REUSED",
  "the frame with this retry_id was executed without these jobs; send them in a new frame",
);

/**
 * Why a valid frame is executed without its new jobs. Undefined: with them. A repeated frame is treated as it was the first time, whether
 * memory and disk have room now or not, so that it gets its first response.
 */
export function refusesJobsOf({ replica }: Group, call: Call, frame: Uint8Array): Refusal | undefined {
  const full = replica.refusesNewWork(namespaceOfJobs(call));
  const { namespace } = callerOf(call);
  if (!replica.engine.remembers(Verb.LIFECYCLE, namespace, frame)) return full;
  const hash = requestHash(LifecycleStreamRequestSchema, frame);
  return replica.engine.remembers(Verb.LIFECYCLE, namespace, frame, hash) ? undefined : (full ?? refusedBefore);
}
