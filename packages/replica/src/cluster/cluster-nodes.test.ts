// Tests that the leader does not overwrite a node's settings with outdated ones.

import { Standing } from "@corvo/engine";
import { ManualClock } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { ClusterNodes, type ClusterNodesOptions } from "./cluster-nodes.js";

test("a leader does not replace the settings of a silent node with what it heard from that node earlier", () => {
  const node = (id: number, retention: string) => ({
    id,
    name: `n${id}`,
    peerAddress: "",
    clientUrl: "",
    version: "",
    engineLevelMax: 1,
    settings: { retention },
  });
  const records = [1, 2, 3].map((id) => ({ ...node(id, "9000"), standing: Standing.member }));
  const engine = { level: 1, membersVersion: 1, memberRecords: () => records };
  const call = vi.fn(() => new Promise(() => {}));
  const clock = new ManualClock();
  let isHeard = false;
  const nodes = new ClusterNodes({
    replica: { serving: true, engine, call, level: { written: 1, known: { max: 1 } } },
    raft: { id: 1, nodes: { voters: [1, 2, 3], learners: [], votersOutgoing: [] } },
    clock,
    lastSeenMs: () => (isHeard ? clock.monotonicMs() : 0),
  } as unknown as ClusterNodesOptions);
  nodes.announce(node(2, "1000"));
  clock.advance(1000);
  expect(call).not.toHaveBeenCalled();
  isHeard = true;
  clock.advance(1000);
  expect(call).toHaveBeenCalledOnce();
});
