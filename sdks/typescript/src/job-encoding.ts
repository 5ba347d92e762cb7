import { type DescField, ScalarType, toBinary } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import type { Interceptor } from "@connectrpc/connect";
import { putInt32, putRaw, putText, putUint64, putVarint, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  type EnqueueBatchRequest,
  EnqueueBatchRequestSchema,
  type EnqueueRequest,
  EnqueueRequestSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";

/** For a transport with the binary format: encodes the jobs of `EnqueueBatch` several times as fast as protobuf-es does by reflection. */
export const encodeJobs: Interceptor = (next) => (request) =>
  !request.stream && request.method === WorkerService.method.enqueueBatch
    ? next({ ...request, message: withEncodedJobs(request.message as EnqueueBatchRequest) })
    : next(request);

/** The same request on the wire. Its jobs are unknown fields, which protobuf-es writes as they are. */
export function withEncodedJobs(request: EnqueueBatchRequest): EnqueueBatchRequest {
  const no = EnqueueBatchRequestSchema.field.jobs.number;
  const one = new Writer();
  const all = new Writer();
  const ends = request.jobs.map((job) => {
    const bytes = putPlain(one.reset(), job) ? one.view() : toBinary(EnqueueRequestSchema, job);
    putVarint(all, bytes.length);
    putRaw(all, bytes, 0, bytes.length);
    return all.pos;
  });
  const wireType = WireType.LengthDelimited;
  const jobs = ends.map((end, i) => ({ no, wireType, data: all.buf.subarray(i === 0 ? 0 : ends[i - 1], end) }));
  return { ...request, jobs: [], $unknown: [...jobs, ...(request.$unknown ?? [])] };
}

/** In the order in which protobuf-es writes them: the server compares the bytes of jobs with a request ID. */
const fields = [...EnqueueRequestSchema.fields]
  .sort((a, b) => a.number - b.number)
  .map((field: DescField) => ({
    name: field.localName as keyof EnqueueRequest,
    scalar: field.fieldKind === "scalar" ? field.scalar : undefined,
    tag: field.number << 3,
    isOptional: field.proto.proto3Optional,
  }));

/** False: the job has a nested message, a list or an unusual value. Those are left to protobuf-es and its checks. */
function putPlain(w: Writer, job: EnqueueRequest): boolean {
  for (const { name, scalar, tag, isOptional } of fields) {
    const value: unknown = job[name];
    if (value === undefined) continue;
    if (scalar === ScalarType.STRING && typeof value === "string") {
      if (value !== "" || isOptional) putText(w, tag | WireType.LengthDelimited, value);
    } else if (scalar === ScalarType.INT32 && typeof value === "number" && value === (value | 0)) {
      if (value !== 0 || isOptional) putInt32(w, tag, value);
    } else if (scalar === ScalarType.INT64 && typeof value === "bigint" && value > 0n && value <= exactMax) {
      putUint64(w, tag, Number(value));
    } else if (isOptional || !isEmpty(value)) return false;
  }
  return job.$unknown === undefined;
}

const exactMax = BigInt(Number.MAX_SAFE_INTEGER);

function isEmpty(value: unknown): boolean {
  return value === 0n || value === false || (Array.isArray(value) && value.length === 0);
}
