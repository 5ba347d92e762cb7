import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import type { FromReader, ToReader } from "./messages.js";
import { type Db, makeTables } from "./schema.js";
import { ViewThread } from "./thread.js";

/** Ends a reading thread during a search in a view that `change` has altered. Returns its answer to that search. */
async function endDuringSearch(change: string): Promise<FromReader | undefined> {
  const directory = mkdtempSync(join(tmpdir(), "corvo-view-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const db = new Database(join(directory, "view.sqlite"));
  makeTables(db);
  db.exec(change).exec("PRAGMA journal_mode = DELETE; PRAGMA busy_timeout = 0");
  onTestFinished(() => void db.close());
  const thread = new ViewThread("reader", {
    archive: { dataDirectory: directory, location: { directory: "archive", clusterId: "", shard: 0 } },
    serve: async ({ seqs }) => seqs.map(() => Buffer.from("{}")),
  });
  const query = { filter: { states: ["completed"] }, sort: "attempt", order: "", limit: 1, cursor: "" };
  const question = { ask: "page", query } as const;
  thread.postMessage({ type: "open", path: db.name } satisfies ToReader);
  // After this answer, only the search locks the file.
  thread.postMessage({ type: "ask", question, timeMs: 0 } satisfies ToReader);
  await once(thread, "message");
  let response: FromReader | undefined;
  thread.on("message", (message) => {
    response = message;
  });
  thread.postMessage({ type: "ask", question, timeMs: 3_600_000 } satisfies ToReader);
  await expect.poll(() => response !== undefined || isBeingRead(db)).toBe(true);
  await thread.end();
  return response;
}

function isBeingRead(db: Db): boolean {
  try {
    db.exec("BEGIN EXCLUSIVE; COMMIT");
    return false;
  } catch (cause) {
    if ((cause as { code?: string }).code !== "SQLITE_BUSY") throw cause;
    return true;
  }
}

const numbers = (condition: string): string =>
  `WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE ${condition})`;

test("a statement that fails while its thread is ending does not abort the process", async () => {
  const slowError = `${numbers("n < 2e6")} SELECT 'index' AS name, json('x' || max(n)) AS value FROM numbers`;
  const response = await endDuringSearch(`DROP TABLE facts; CREATE VIEW facts AS ${slowError}`);
  expect(response).toEqual({ type: "refused", why: "failed", error: "malformed JSON" });
});

test("an ending thread gives up a search whose time is not over", async () => {
  // A view cannot be sorted without reading all its rows, and the search checks the time for each.
  const endless = `${numbers("true")} SELECT one.* FROM numbers CROSS JOIN one`;
  const response = await endDuringSearch(`
    INSERT INTO jobs(seq, queue, state, priority, attempt, max_retries, created) VALUES(1, 1, 4, 2, 0, 1, 1);
    INSERT INTO queues VALUES(1, 'q', 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0);
    ALTER TABLE jobs RENAME TO one;
    CREATE VIEW jobs AS ${endless}`);
  expect(response).toMatchObject({ type: "refused", why: "slow" });
});
