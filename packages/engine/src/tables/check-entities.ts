import { ensure } from "../invariant.js";
import { type EntityTable, entityKindsMax } from "./entities.js";

/** Checks lists, indexes and timers of all entities. Throws InvariantBroken. */
export function checkEntities(e: EntityTable): void {
  let listed = 0;
  // Each key is looked up once: thousands of rows can have the same one.
  const found = new Uint8Array(e.rows);
  for (let kind = 1; kind < entityKindsMax; kind++) {
    let before = -1;
    let count = 0;
    for (let row = e.first(kind); row !== -1; row = e.following(row)) {
      ensure(
        e.kind(row) === kind && e.preceding(row) === before,
        `entity row ${row} is in the wrong list or has the wrong neighbour`,
      );
      ensure(before === -1 || e.serial(before) < e.serial(row), `entity row ${row} is older than the one before it`);
      ensure(e.bySerial(kind, e.serial(row)) === row, `entity row ${row} is not found by its serial`);
      if (found[row] === 0) {
        const key = e.keyOf(row);
        for (const one of e.all(kind, e.namespace(row), key, 0, key.length)) found[one] = 1;
      }
      ensure(found[row] === 1, `entity row ${row} is not found by its key`);
      ensure(e.due.has(row) === (e.dueMs(row) !== 0), `entity row ${row} has the wrong timer`);
      before = row;
      count++;
    }
    ensure(
      e.last(kind) === before && e.count(kind) === count,
      `kind ${kind}: ${count} entities, ${e.count(kind)} counted`,
    );
    listed += count;
  }
  ensure(listed === e.used && e.freeRows() + e.used === e.rows, `${e.used} entities, ${listed} in lists`);
  e.due.check("entities", (row) => e.dueMs(row));
}
