import { beforeAll, expect, test } from "vitest";
import { runningClock } from "../../../../server/test/running-clock.js";
import { bytes, type Machine } from "../../test/support/cluster.js";
import { coreModule } from "../../test/support/core.js";
import { PeerCluster } from "../../test/support/peer-cluster.js";
import type { Links } from "./links.js";
import { TlsLinks } from "./tls-links.js";

beforeAll(async () => {
  await coreModule();
});

const clock = runningClock();

/** Real nodes on real connections of this machine, in real time. */
class LoopbackCluster extends PeerCluster {
  override peerClock = clock;
  #changed = () => {};

  constructor(founders: readonly number[]) {
    super(founders);
    this.onCommitted = () => this.#changed();
    this.onRole = () => this.#changed();
  }
  override linksOf(): Links {
    return new TlsLinks({ credentials: { keys: [new Uint8Array(32).fill(7)] } });
  }
  override bindOf(): string {
    return "127.0.0.1:0";
  }
  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => (this.#changed = () => setImmediate(resolve)));
  }
}

test("three members over TLS elect a leader, replicate, replace it when it is gone, and take it back", async () => {
  const cluster = new LoopbackCluster([1, 2, 3]);
  await cluster.runAll();
  const leading = () => cluster.machines.find(({ isLeader }) => isLeader);
  const haveAll = (machines: readonly Machine[], values: string[]) =>
    cluster.until(() => machines.every(({ state }) => state.join() === values.join()));

  await cluster.until(() => leading() !== undefined);
  const old = leading() as Machine;
  const large = "x".repeat(3_000_000);
  for (const value of ["a", large]) expect(old.node?.propose(bytes(value))).toBeDefined();
  await haveAll(cluster.machines, ["a", large]);

  await cluster.end(old, "stop");
  const rest = cluster.machines.filter((machine) => machine !== old);
  await cluster.until(() => leading() !== undefined);
  expect(leading()?.node?.propose(bytes("b"))).toBeDefined();
  await haveAll(rest, ["a", large, "b"]);

  await cluster.run(old);
  await haveAll(cluster.machines, ["a", large, "b"]);
  for (const machine of cluster.machines) await cluster.end(machine, "stop");
  expect(cluster.machines.map(({ fatal }) => fatal)).toEqual([undefined, undefined, undefined]);
});
