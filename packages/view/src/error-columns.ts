// The SQL for the group and the message of a job's last error, in the table `j`.

import { errorCauseOfLevel1, errorMessageCharsMax, errorWordsOfLevel1, isCauseOfLevel1 } from "@corvo/protocol";
import { errorSeparator } from "./facts.js";
import type { Db } from "./schema.js";

/** The start of the errors, of which `lastError` takes the first. */
export const errorsStartSql = `substr(j.errors, 1, ${errorMessageCharsMax})`;

/** The message on one line, so that a person can pass it on as a filter. */
export const errorMessageSql = `error_message(${errorsStartSql})`;

/** The index has only the groups of the current rule, so those of engine level 1 are computed for each row. */
const causeOfLevel1Sql = `iif(j.errors IS NULL, NULL,
  cause_of_level_1((SELECT name FROM queues WHERE serial = j.queue), j.error_kind, ${errorsStartSql}))`;

export function causeSql(level: number): string {
  return level >= 2 ? "j.cause" : causeOfLevel1Sql;
}

/** Returns what to compare a group's ID with. An ID selects by the rule that has made it, at any engine level. */
export function causeSqlFor(id: string): string {
  return causeSql(isCauseOfLevel1(id) ? 1 : 2);
}

export function lastError(errors: string): string {
  return errors.split(errorSeparator, 1)[0];
}

export function addErrorFunctions(db: Db): void {
  const options = { deterministic: true, directOnly: true };
  db.function("error_message", options, (errors: string | null) =>
    errors === null ? null : lastError(errors).replace(/\s+/g, " ").trim(),
  );
  db.function("cause_of_level_1", options, (queue: string | null, kind: number, errors: string) =>
    errorCauseOfLevel1(queue ?? "", kind, errorWordsOfLevel1(lastError(errors))),
  );
}
