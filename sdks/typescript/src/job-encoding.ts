import { type DescField, type MessageInitShape, ScalarType, toBinary } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import {
  beginMessage,
  endMessage,
  putBytes,
  putInt32,
  putRaw,
  putText,
  putUint64,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import { EnqueueBatchResponseReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  type EnqueueBatchRequest,
  EnqueueBatchRequestSchema,
  type EnqueueBatchResponseSchema,
  type EnqueueRequest,
  EnqueueRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";

/** The bytes that protobuf-es gives the request, several times as fast as it does by reflection. */
export function encodeBatch(request: EnqueueBatchRequest): Uint8Array {
  const tag = (EnqueueBatchRequestSchema.field.jobs.number << 3) | WireType.LengthDelimited;
  const w = new Writer(request.jobs.reduce((bytes, job) => bytes + job.payloadJson.length + 64, 1024));
  for (const job of request.jobs) {
    const start = w.pos;
    const at = beginMessage(w, tag, job.payloadJson.length);
    if (putPlain(w, job)) endMessage(w, at);
    else {
      w.pos = start;
      putBytes(w, tag, toBinary(EnqueueRequestSchema, job));
    }
  }
  const rest = toBinary(EnqueueBatchRequestSchema, { ...request, jobs: [] }); // the jobs are the first field
  putRaw(w, rest, 0, rest.length);
  return w.view();
}

const added = new EnqueueBatchResponseReader();

/** The fields of an `EnqueueBatchResponse`. Undefined: it has something unusual, which is left to protobuf-es. */
export function decodeAdded(body: Buffer): MessageInitShape<typeof EnqueueBatchResponseSchema> | undefined {
  const r = added.read(body);
  if (r.hasUnknown || r.jobsCount > 0 || !Number.isSafeInteger(r.logIndex)) return undefined;
  const jobIds: string[] = [];
  for (let i = 0; i < r.jobIdsCount; i++) jobIds.push(body.toString("utf8", r.jobIdsStart[i], r.jobIdsEnd[i]));
  return {
    jobIds,
    batchId: body.toString("utf8", r.batchIdStart, r.batchIdEnd),
    outcomes: Array.from(r.outcomes.subarray(0, r.outcomesCount)),
    logIndex: BigInt(r.logIndex),
  };
}

interface Field {
  name: keyof EnqueueRequest;
  scalar: ScalarType | undefined;
  tag: number;
  isOptional: boolean;
}

const fields = new Map<string, Field>(
  EnqueueRequestSchema.fields.map((field: DescField) => [
    field.localName,
    {
      name: field.localName as keyof EnqueueRequest,
      scalar: field.fieldKind === "scalar" ? field.scalar : undefined,
      tag: field.number << 3,
      isOptional: field.proto.proto3Optional,
    },
  ]),
);

/** The few fields that have a value, in the order in which protobuf-es writes them: the server compares the bytes of jobs with a request ID. */
function givenFields(job: EnqueueRequest): Field[] {
  const given: Field[] = [];
  // V8 reads properties in this loop several times as fast as by names from a list.
  for (const name in job) {
    const field = isEmpty(job[name as keyof EnqueueRequest]) ? undefined : fields.get(name);
    if (field === undefined) continue;
    let at = given.length;
    for (; at > 0 && given[at - 1].tag > field.tag; at--) given[at] = given[at - 1];
    given[at] = field;
  }
  return given;
}

/** False: the job has a nested message, a list or an unusual value. Those are left to protobuf-es and its checks. */
function putPlain(w: Writer, job: EnqueueRequest): boolean {
  for (const { name, scalar, tag, isOptional } of givenFields(job)) {
    const value: unknown = job[name];
    if (scalar === ScalarType.STRING && typeof value === "string") {
      putText(w, tag | WireType.LengthDelimited, value);
    } else if (scalar === ScalarType.INT32 && typeof value === "number" && value === (value | 0)) {
      if (value !== 0 || isOptional) putInt32(w, tag, value);
    } else if (scalar === ScalarType.INT64 && typeof value === "bigint" && value > 0n && value <= exactMax) {
      putUint64(w, tag, Number(value));
    } else return false;
  }
  return job.$unknown === undefined;
}

const exactMax = BigInt(Number.MAX_SAFE_INTEGER);

/** Not the number 0: an optional field sends it. */
function isEmpty(value: unknown): boolean {
  if (typeof value === "string") return value === "";
  if (typeof value === "bigint") return value === 0n;
  return value === undefined || value === false || (Array.isArray(value) && value.length === 0);
}
