import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { decodeUtf8 } from "@corvo/protocol";
import { ensure } from "../invariant.js";
import { tenantOfJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { JobFlag, JobState } from "../tables/job-table.js";
import { BatchNumber, openBatches } from "./batch.js";
import { checkChainJobs } from "./chain-jobs.js";
import { FamilyNumber } from "./children.js";
import { EdgeNumber, HeadNumber } from "./dependencies.js";

const request = new EnqueueRequestReader();

/**
 * Counts the members of batches and parents and the edges of dependencies again, and compares them. Throws
 * InvariantBroken.
 */
export function checkRelations(s: State): void {
  const { entities, jobs } = s;
  const members = new Map<number, number>();
  const children = new Map<string, number>();
  const waits = checkEdges(s);
  checkChainJobs(s);
  for (let row = 0; row < jobs.rows; row++) {
    if (jobs.state(row) === 0) continue;
    const batch = jobs.batch(row);
    if (batch !== 0) members.set(batch, (members.get(batch) ?? 0) + 1);
    ensure(
      jobs.waits(row) === (waits.get(jobs.seq(row)) ?? 0),
      `row ${row} waits for ${jobs.waits(row)} jobs, but has ${waits.get(jobs.seq(row)) ?? 0} dependencies`,
    );
    ensure(
      jobs.waits(row) === 0 || jobs.state(row) !== JobState.active,
      `row ${row} is active and waits for other jobs`,
    );
    waits.delete(jobs.seq(row));
    if ((jobs.flags(row) & JobFlag.hasParent) === 0) continue;
    const address = jobs.request(row);
    const start = s.arena.start(address);
    const r = request.read(s.arena.memory(address), start, start + s.arena.length(address));
    const parent = `${tenantOfJob(s, row).namespace}/${decodeUtf8(r.buf.subarray(r.parentIdStart, r.parentIdEnd))}`;
    children.set(parent, (children.get(parent) ?? 0) + 1);
  }
  ensure(waits.size === 0, "a dependency of a job that does not exist");
  for (let e = entities.first(EntityKind.batch); e !== -1; e = entities.following(e)) {
    const live = members.get(entities.serial(e)) ?? 0;
    checkSum(s, e, BatchNumber.deleted, `batch ${decodeUtf8(entities.keyOf(e))}`);
    ensure(
      entities.num(e, BatchNumber.pending) === live,
      `batch ${decodeUtf8(entities.keyOf(e))} has ${live} members, not ${entities.num(e, 1)}`,
    );
  }
  const open = openBatches(s);
  for (const owner of new Set([...open.keys(), ...s.openBatches.keys()])) {
    ensure(
      (open.get(owner) ?? 0) === (s.openBatches.get(owner) ?? 0),
      `wrong number of open batches in namespace ${owner}`,
    );
  }
  for (let e = entities.first(EntityKind.child); e !== -1; e = entities.following(e)) {
    const parent = `${entities.namespace(e)}/${decodeUtf8(entities.keyOf(e))}`;
    checkSum(s, e, FamilyNumber.deleted, `family of ${parent}`);
    ensure(entities.num(e, FamilyNumber.pending) === (children.get(parent) ?? 0), `children of ${parent}: wrong count`);
  }
  ensure(s.follow.wanted.length === 0, "an archived job was requested but not added");
}

/** Checks that the first number is the sum of the others up to this one. */
function checkSum(s: State, e: number, last: number, what: string): void {
  let sum = 0;
  for (let i = 1; i <= last; i++) {
    ensure(s.entities.num(e, i) >= 0, `${what}: number ${i} is negative`);
    sum += s.entities.num(e, i);
  }
  ensure(s.entities.num(e, 0) === sum, `${what}: the total is ${s.entities.num(e, 0)}, but the sum is ${sum}`);
}

/** Number of edges by sequence of the dependent job. */
function checkEdges(s: State): Map<number, number> {
  const { entities } = s;
  const waits = new Map<number, number>();
  let edges = 0;
  for (let head = entities.first(EntityKind.dependency); head !== -1; head = entities.following(head)) {
    let before = 0;
    let count = 0;
    for (let serial = entities.num(head, HeadNumber.first); serial !== 0; ) {
      const edge = entities.bySerial(EntityKind.dependencyEdge, serial);
      ensure(
        edge !== -1 && entities.num(edge, EdgeNumber.head) === entities.serial(head),
        `dependency ${serial} is in the wrong list`,
      );
      ensure(entities.num(edge, EdgeNumber.prev) === before, `dependency ${serial} has the wrong neighbour`);
      const seq = entities.num(edge, EdgeNumber.seq);
      waits.set(seq, (waits.get(seq) ?? 0) + 1);
      before = serial;
      serial = entities.num(edge, EdgeNumber.next);
      count++;
    }
    ensure(
      entities.num(head, HeadNumber.last) === before && entities.num(head, HeadNumber.count) === count && count > 0,
      "wrong count of dependencies",
    );
    edges += count;
  }
  ensure(edges === entities.count(EntityKind.dependencyEdge), "a dependency is in no list");
  return waits;
}
