// `corvo outbox`: the commands for applications that enqueue jobs in a database transaction.

import { type CommandGroup, type CommandSpec, flagValue } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { readDatabaseUrl } from "../outbox/database-url.js";
import { PostgresTable } from "../outbox/postgres.js";
import type { KeyField } from "../outbox/relay.js";
import { SqliteTable } from "../outbox/sqlite.js";
import { type OutboxTable, readStatus, schemas } from "../outbox/table.js";
import { printTable } from "../output/table.js";
import { age } from "../text/format.js";

const urlNote =
  "Pass the database as postgres://USER:PASSWORD@HOST/NAME or sqlite:PATH. If you omit it, the DATABASE_URL environment variable is used, which keeps the password out of the process list. Parameters such as sslmode mean the same as in psql, and schema=NAME selects the schema of the table.";

const schema: CommandSpec = {
  name: "schema",
  args: "<kind>",
  usage: "postgres|sqlite",
  summary: "print the SQL that creates the outbox table",
  offline: true,
  examples: [
    "corvo outbox schema postgres > migrations/0007_corvo_outbox.sql",
    'corvo outbox schema postgres | psql "$DATABASE_URL"',
    "corvo outbox schema sqlite | sqlite3 app.db",
  ],
  async run(session, [kind]) {
    if (kind !== "postgres" && kind !== "sqlite")
      throw usageFailure(`the outbox does not support the database "${kind}"`, "use postgres or sqlite");
    session.line(schemas[kind]);
  },
};

const keyFields = new Map<string, KeyField>([
  ["24h", "idempotency_key"],
  ["1h", "request_id"],
]);

const relay: CommandSpec = {
  name: "relay",
  args: "[database]",
  summary: "move committed jobs from the outbox table to Corvo",
  mutatesWithoutDryRun: true,
  examples: [
    "corvo outbox relay postgres://app@localhost/shop",
    "corvo outbox relay sqlite:app.db --once",
    "corvo outbox relay --dedupe-window 1h",
  ],
  flags: [
    { flags: "--once", description: "send the rows that are currently waiting, then exit" },
    {
      flags: "--dedupe-window <time>",
      description: "how long Corvo remembers a row to prevent duplicates: 24h, or 1h to use less memory (default: 24h)",
    },
  ],
  notes: [
    urlNote,
    "The relay runs until it gets SIGTERM or Ctrl-C, and retries while Corvo or the database is down. If Corvo rejects a row permanently, the relay stores the error in that row and continues with the others, except for the later rows of the same sequence. You can run several relays on the same table for redundancy.",
    "With --once, the exit code is 7 if Corvo rejected a row, or if a row has to wait, for example because its queue or group is full.",
  ],
  async run(session, [url], flags) {
    const window = flagValue(flags, "dedupeWindow") ?? "24h";
    const keyField = keyFields.get(window);
    if (keyField === undefined) throw usageFailure(`--dedupe-window cannot be "${window}"`, "use 24h or 1h");
    const once = flags.once === true;
    const signal = session.io.interruption();
    const { server } = session.client;
    const { Relay } = await import("../outbox/relay.js");
    return await withTable(session, { url, signal }, async (table) => {
      await table.waitingIds(); // A wrong URL or a missing table ends the command, instead of being retried.
      const relay = new Relay(session, table, { keyField, once, signal });
      if (!once) relay.log(`Relaying rows from ${table.name} to ${server}.`);
      await relay.run();
      const { sent, failed } = relay.counts;
      if (!session.object(relay.counts)) session.success(`Rows sent: ${sent}. Rows marked with an error: ${failed}.`);
      if (!once) return exitCodes.ok;
      if (signal.aborted) return exitCodes.interrupted;
      return failed > 0 || relay.hasSkippedRows ? exitCodes.partly : exitCodes.ok;
    });
  },
};

const status: CommandSpec = {
  name: "status",
  args: "[database]",
  summary: "show how many rows are waiting, and the rows that have an error",
  offline: true,
  examples: [
    "corvo outbox status postgres://app@localhost/shop",
    "corvo outbox status sqlite:app.db",
    "corvo outbox status -o json",
  ],
  notes: [urlNote, "At most 100 failed rows are listed. To retry a row, set its error column to NULL."],
  async run(session, [url]) {
    const found = await withTable(session, { url }, readStatus);
    const [oldest, nowMs] = [found.oldest_created_at, session.io.nowMs()];
    const oldestAgeSeconds = oldest === null ? 0 : Math.max(0, Math.floor((nowMs - Date.parse(oldest)) / 1000));
    if (session.object({ ...found, oldest_age_seconds: oldestAgeSeconds })) return;
    session.line(`Waiting: ${found.waiting}${oldest === null ? "" : ` (the oldest for ${age(oldest, nowMs)})`}`);
    session.line(`Failed:  ${found.failed}`);
    if (found.failed === 0) return;
    session.line("");
    printTable(
      session,
      [
        { title: "ID", value: (row) => row.id, right: true },
        { title: "KEY", value: (row) => row.key, spare: true },
        { title: "CREATED", value: (row) => session.time(row.created_at) },
        { title: "ERROR", value: (row) => row.error },
      ],
      found.failed_rows,
    );
  },
};

/** Opens the table for the duration of `use`. */
async function withTable<T>(
  session: Session,
  options: { url: string | undefined; signal?: AbortSignal },
  use: (table: OutboxTable) => Promise<T>,
) {
  const { env, load } = session.io;
  const { databaseFailure } = await import("../outbox/relay.js");
  const address = await readDatabaseUrl(options.url ?? env.DATABASE_URL ?? "", session.io);
  let table: OutboxTable | undefined;
  try {
    table =
      "path" in address
        ? new SqliteTable(new (await load.sqlite())(address.path, { fileMustExist: true }))
        : new PostgresTable(await load.postgres(), address, options.signal);
    return await use(table);
  } catch (cause) {
    throw cause instanceof Failure ? cause : databaseFailure(cause, table?.name);
  } finally {
    await table?.close();
  }
}

export const outboxGroup: CommandGroup = {
  name: "outbox",
  summary: "enqueue jobs as part of a transaction in your own database",
  subcommands: [schema, relay, status],
};
