// Enqueues jobs in a transaction of the application's own database. The SDK only inserts a row into `corvo_outbox`, and
// `corvo outbox relay` moves committed rows to Corvo. No driver is imported: each is recognized by its methods.
import { type JsonValue, toJson } from "@bufbuild/protobuf";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { AnyJob, JobDefinition } from "../jobs/job.js";
import type { EnqueueOptions } from "../jobs/job-options.js";
import { applySchema, enqueueRequest } from "../jobs/requests.js";
import { activeTraceparent } from "../jobs/trace.js";

/** The values of the columns `key` and `job`. */
export interface OutboxRow {
  /** The job's idempotency key if it has one, and otherwise a random UUID. */
  key: string;
  /** The job as JSON, in the form that `POST /api/v1/enqueue` takes. */
  job: string;
}

/** A database of better-sqlite3, or a Drizzle transaction on it. */
export type SyncTransaction =
  | { inTransaction: boolean; prepare(sql: string): { run(...values: string[]): unknown } }
  | { select: unknown; run(query: never): { changes: number } };

/** A client of node-postgres, a Drizzle transaction on PostgreSQL, or a Prisma transaction. */
export type AsyncTransaction =
  | { query(sql: string, values: string[]): PromiseLike<unknown> }
  | { select: unknown; execute(query: never): PromiseLike<unknown> }
  | { $executeRaw(sql: TemplateStringsArray, ...values: string[]): PromiseLike<unknown> };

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
 * It throws at once for a pool, an ORM's top-level client, or a connection that reports no open transaction.
 */
function add<Payload>(tx: AsyncTransaction, ...job: JobArguments<Payload>): Promise<string>;
/**
 * Inserts a job through your SQLite transaction, and returns the key of its row. Such a transaction cannot wait for a
 * promise, so this returns or throws at once, and the job's schema must not be asynchronous.
 */
function add<Payload>(tx: SyncTransaction, ...job: JobArguments<Payload>): string;
function add(tx: AsyncTransaction | SyncTransaction, ...job: JobArguments<unknown>): Promise<string> | string {
  if (typeof tx !== "object" || tx === null) throw unknownTransaction();
  if (commitsAtOnce(tx))
    throw new TypeError(
      "outbox.add needs an open transaction, or a rollback would not remove the job. Pass the tx of your ORM's transaction callback, or a connection on which a transaction has begun. To add a job without a transaction, insert the values of outbox.row() yourself.",
    );
  if ("$executeRaw" in tx)
    return addAsync(job, (row) => tx.$executeRaw`INSERT INTO corvo_outbox (key, job) VALUES (${row.key}, ${row.job})`);
  if ("select" in tx && "execute" in tx) return addAsync(job, (row) => tx.execute(drizzleInsert(row)));
  if ("select" in tx && "run" in tx) return addSync(job, (row) => tx.run(drizzleInsert(row)));
  if ("inTransaction" in tx && "prepare" in tx)
    return addSync(job, (row) => tx.prepare(insert("?", "?")).run(row.key, row.job));
  if (typeof tx.query === "function") return addAsync(job, (row) => tx.query(insert("$1", "$2"), [row.key, row.job]));
  throw unknownTransaction();
}

/**
 * Returns the values of a row, so that you can insert it with any library. It throws the same errors as `add`, and the
 * job's schema must not be asynchronous.
 */
function row<Payload>(...job: JobArguments<Payload>): OutboxRow {
  const values = build(...job);
  if (!(values instanceof Promise)) return values;
  values.catch(() => {});
  throw new TypeError("The job's schema is asynchronous, but outbox.row and SQLite transactions cannot wait for it.");
}

/** Enqueues jobs in a transaction of your own database, so that a job exists only if the transaction commits. */
export const outbox = { add, row };

/** Asks the library, because a caller that does not await `add` could commit while the database is being asked. */
function commitsAtOnce(tx: object): boolean {
  if ("$executeRaw" in tx) return "$connect" in tx; // Prisma
  if ("select" in tx) return !("rollback" in tx); // Drizzle
  if ("inTransaction" in tx) return !tx.inTransaction; // better-sqlite3
  // In node-postgres, only a pool counts its clients, and the status "I" means idle. Older clients have no status.
  return "totalCount" in tx || (tx as { getTransactionStatus?(): unknown }).getTransactionStatus?.() === "I";
}

async function addAsync(job: JobArguments<unknown>, execute: (row: OutboxRow) => PromiseLike<unknown>) {
  const built = build(...job);
  // Without an asynchronous schema, the row is inserted before the caller can go on to commit.
  const values = built instanceof Promise ? await built : built;
  await execute(values);
  return values.key;
}

function addSync(job: JobArguments<unknown>, execute: (row: OutboxRow) => unknown): string {
  const values = row(...job);
  // With an asynchronous SQLite driver, Drizzle returns a query that would never run.
  if ("then" in Object(execute(values))) throw unknownTransaction();
  return values.key;
}

/** Builds a row from the request that `enqueue` would send. It is a promise only if the schema is asynchronous. */
function build(job: AnyJob, payload: unknown, options: EnqueueOptions = {}): OutboxRow | Promise<OutboxRow> {
  const request = enqueueRequest(job, payload, options);
  if (request.requestId !== "")
    throw new RangeError("The requestId option cannot be used in an outbox. Use idempotencyKey instead.");
  request.traceparent ||= activeTraceparent();
  const values = (): OutboxRow => ({
    key: request.idempotencyKey || crypto.randomUUID(),
    job: restJson(toJson(EnqueueRequestSchema, request, { useProtoFieldName: true })),
  });
  const validation = applySchema(job, request);
  return validation ? Promise.resolve(validation).then(values) : values();
}

/**
 * Turns the JSON form of a message into a body for the REST API. A field such as `payload_json`, a string that contains
 * JSON, becomes the field `payload` with that JSON as its value. The mode of a sequence is written in lower case.
 */
function restJson(value: JsonValue, field?: string): string {
  if (field === "mode") return JSON.stringify(String(value).replace("SEQUENCE_MODE_", "").toLowerCase());
  if (Array.isArray(value)) return `[${value.map((item) => restJson(item)).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, item]) =>
    name.endsWith("_json") ? `"${name.slice(0, -"_json".length)}":${item}` : `"${name}":${restJson(item, name)}`,
  );
  return `{${fields.join(",")}}`;
}

const insert = (key: string, job: string): string => `INSERT INTO corvo_outbox (key, job) VALUES (${key}, ${job})`;

/** Imitates the result of Drizzle's `sql` template, as far as Drizzle needs it to run a statement. */
function drizzleInsert({ key, job }: OutboxRow): never {
  const toQuery = ({ escapeParam }: { escapeParam(index: number, value: string): string }) => ({
    sql: insert(escapeParam(0, key), escapeParam(1, job)),
    params: [key, job],
  });
  return { getSQL: () => ({ toQuery }) } as never;
}

function unknownTransaction(): TypeError {
  return new TypeError(
    "outbox.add needs a transaction of node-postgres, Drizzle, Prisma or better-sqlite3 as its first argument. With another library, insert the values of outbox.row() yourself.",
  );
}
