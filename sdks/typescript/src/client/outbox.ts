// Enqueues jobs in a transaction of the application's own database. The SDK only inserts a row into `corvo_outbox`, and
// `corvo outbox relay` moves committed rows to Corvo.
import { type JsonValue, toJson } from "@bufbuild/protobuf";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isEncoded, openCodingClients } from "../core/codec.js";
import type { AnyJob, JobDefinition } from "../jobs/job.js";
import type { EnqueueOptions } from "../jobs/job-options.gen.js";
import { applySchema, enqueueRequest } from "../jobs/requests.js";
import { traced } from "../jobs/trace.js";
import type { CorvoClient } from "./client.js";
import {
  type AsyncTransaction,
  assertOpen,
  type SyncTransaction,
  type Transaction,
  transactionOf,
  unknownTransaction,
} from "./outbox-transactions.js";

/** The values of the columns `key` and `job`. */
export interface OutboxRow {
  /** The job's idempotency key if it has one, and otherwise a random UUID. */
  key: string;
  /** The job as JSON, in the form that `POST /api/v1/enqueue` takes. */
  job: string;
}

type JobArguments<Payload> = [
  job: JobDefinition<Payload, unknown, unknown> | string,
  payload: NoInfer<Payload>,
  options?: EnqueueOptions,
];

/**
 * Inserts a job through your transaction, and resolves with the key of its row. It never commits or rolls back.
 *
 * It takes the options of `enqueue` that describe the job, and rejects the same invalid values before it inserts
 * anything. A delay counts from the moment at which the relay sends the job. Errors of the database pass through.
 * It throws at once for a pool, an ORM's top-level client, or a connection that does not report an open transaction.
 */
function add<Payload>(tx: AsyncTransaction, ...job: JobArguments<Payload>): Promise<string>;
/**
 * Inserts a job through your SQLite transaction, and returns the key of its row. Such a transaction cannot wait for a
 * promise, so this returns or throws at once, and the job's schema must not be asynchronous.
 */
function add<Payload>(tx: SyncTransaction, ...job: JobArguments<Payload>): string;
function add(tx: AsyncTransaction | SyncTransaction, ...job: JobArguments<unknown>): Promise<string> | string {
  const transaction = transactionOf(tx);
  assertOpen(transaction);
  return transaction.isSync ? addSync(job, transaction) : addAsync(job, transaction);
}

/**
 * Returns the values of a row, so that you can insert it with any library. It throws the same errors as `add`, and the
 * job's schema must not be asynchronous.
 */
function row<Payload>(...job: JobArguments<Payload>): OutboxRow {
  const values = build(job);
  if (!(values instanceof Promise)) return values;
  values.catch(() => {});
  throw new TypeError("The job's schema is asynchronous, but outbox.row and SQLite transactions cannot wait for it.");
}

/**
 * Enqueues jobs in a transaction of your own database, so that a job exists only if the transaction commits. If your
 * client has a codec, use `outbox.encodedBy(client)`.
 */
export const outbox = { add, row, encodedBy };

/** What `outbox.encodedBy` returns. */
export interface EncodingOutbox {
  /** Like `outbox.add`. A SQLite transaction cannot wait for a codec, so use `row` before you open one. */
  add<Payload>(tx: AsyncTransaction, ...job: JobArguments<Payload>): Promise<string>;
  /** Like `outbox.row`, but asynchronous. */
  row<Payload>(...job: JobArguments<Payload>): Promise<OutboxRow>;
}

/** Returns an outbox that encodes jobs with a client's codec. It sends no request through that client. */
function encodedBy(client: CorvoClient): EncodingOutbox {
  return {
    add(tx, ...job) {
      const transaction = transactionOf(tx);
      assertOpen(transaction);
      if (!transaction.isSync) return addAsync(job, transaction, client);
      throw new TypeError("A SQLite transaction cannot wait for a codec. Await row() before it, and insert that.");
    },
    row: async (...job) => build(job, client),
  };
}

async function addAsync(job: JobArguments<unknown>, transaction: Transaction, client?: CorvoClient) {
  const built = build(job, client);
  // Without an asynchronous schema, the row is inserted before the caller can go on to commit.
  const values = built instanceof Promise ? await built : built;
  assertOpen(transaction); // It may have ended during the validation.
  await transaction.insert(values.key, values.job);
  return values.key;
}

function addSync(job: JobArguments<unknown>, transaction: Transaction): string {
  const values = row(...job);
  // With an asynchronous SQLite driver, Drizzle returns a query that would never run.
  if ("then" in Object(transaction.insert(values.key, values.job))) throw unknownTransaction();
  return values.key;
}

/** Builds a row from the request that `enqueue` would send. It is a promise only with a codec or an asynchronous schema. */
function build(
  [job, payload, options = {}]: [AnyJob, unknown, EnqueueOptions?],
  client?: CorvoClient,
): OutboxRow | Promise<OutboxRow> {
  if (!client && openCodingClients.size > 0)
    throw new TypeError("A client has a codec, but this job would be stored without it. Use outbox.encodedBy(client).");
  const coder = client?.coder;
  const request = enqueueRequest(job, payload, options);
  if (request.requestId !== "")
    throw new RangeError("The requestId option cannot be used in an outbox. Use idempotencyKey instead.");
  traced([request]);
  const values = (): OutboxRow => ({
    key: request.idempotencyKey || crypto.randomUUID(),
    job: restJson(toJson(EnqueueRequestSchema, request, { useProtoFieldName: true })),
  });
  const validation = applySchema(job, request);
  if (coder) return Promise.resolve(validation).then(() => coder.encodeJobs([request]).then(values));
  return validation ? Promise.resolve(validation).then(values) : values();
}

const restName = (name: string): string => (name === "codeq_trace_state" ? "tracestate" : name);

/**
 * Turns the JSON form of a message into a body for the REST API. A field such as `payload_json`, a string that contains
 * JSON, becomes the field `payload` with that JSON as its value. The mode of a sequence is written in lower case.
 */
function restJson(value: JsonValue, field?: string): string {
  if (field === "mode") return JSON.stringify(String(value).replace("SEQUENCE_MODE_", "").toLowerCase());
  if (Array.isArray(value)) return `[${value.map((item) => restJson(item)).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, item]) =>
    name.endsWith("_json")
      ? jsonField(name.slice(0, -"_json".length), String(item))
      : `"${restName(name)}":${restJson(item, name)}`,
  );
  return `{${fields.join(",")}}`;
}

function jsonField(name: string, text: string): string {
  return isEncoded(text) ? `"encoded_${name}":${text.slice(1)}` : `"${name}":${text}`;
}
