// Runs a replica with a real engine but without Raft or a disk, so that tests decide what is committed.

import { Engine } from "@corvo/engine";
import { type CommittedEntry, confOf, type RaftNode } from "@corvo/raft";
import { Replica } from "../src/replica.js";
import type { ReplicaOptions } from "../src/replica-options.js";
import { FakeClock } from "./fake-clock.js";

/** A replica with a core that accepts or drops proposals as the test requests. `lead` makes it the leader. */
export function node(more: Partial<ReplicaOptions> = {}) {
  const clock = new FakeClock();
  const archive = { append: () => {}, drop: () => {} };
  const values = { readValue: (_place: unknown, _seq: number, length: number) => new Uint8Array(length) };
  const engine = new Engine({ archive, values, archiveRecordOverheadBytes: 24, archiveSegmentBytesMax: 1_000_000 });
  const onFatal = (cause: unknown): never => {
    throw cause;
  };
  const limits = { pendingMax: 1000, entriesInFlightMax: 2, memoryBytesMax: 1e9, stateHashEntries: 100 };
  const replica = new Replica(
    engine,
    {
      find: async () => undefined,
      findEach: async () => {},
      warm: async () => {},
      isLost: () => true,
      staysLost: () => true,
    },
    { clock, ...limits, diskPressure: () => false, onFatal, ...more },
  );
  const core = { drops: 0, index: 1, proposals: 0, term: 0, log: [] as CommittedEntry[] };
  const propose = (data: Uint8Array) => {
    core.proposals++;
    if (core.drops > 0) {
      core.drops--;
      return undefined;
    }
    const entry = { index: ++core.index, term: core.term, type: 0, data };
    core.log.push(entry);
    clock.soon(() => replica.committed([entry]));
    return entry;
  };
  const raft = {
    propose,
    id: 1,
    nodes: confOf(1),
    get term() {
      return core.term;
    },
  };
  replica.attach(raft as unknown as RaftNode);
  const lead = (): void => {
    core.term++;
    replica.roleChanged(true);
    replica.committed([{ index: ++core.index, term: core.term, type: 0, data: new Uint8Array() }]);
  };
  return { clock, core, engine, lead, replica };
}
