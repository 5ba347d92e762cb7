// Lets `corvo run --url` write a job with the server's own REST encoder, so that a new field needs no code there.

import { create } from "@bufbuild/protobuf";
import { type FetchBatchJob, FetchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { restJson } from "@corvo/transport/message-json";

/** Returns the body with which a REST fetch would deliver the job. */
export function fetchedJobJson({ $typeName: _, ...fields }: FetchBatchJob): string {
  return restJson(FetchResponseSchema, create(FetchResponseSchema, fields));
}
