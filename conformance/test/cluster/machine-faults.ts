import { setTimeout as sleep } from "node:timers/promises";
import type { Machine } from "./machines.js";
import { type ClusterNode, shardsIn } from "./nodes.js";

/** What happens to a machine and its network. Clients still reach all nodes. */
export const machineFaults = [
  "isolated",
  "mute",
  "split",
  "flapping",
  "closed",
  "diskFull",
  "clockSet",
  "stalled",
  "rebooted",
] as const;
export type MachineFault = (typeof machineFaults)[number];

/** Applies the fault to the machine of `node`, and ends it again. Resolves with a description. Two numbers from 0 to 1 choose how. */
export async function strikeMachine(
  fault: MachineFault,
  node: ClusterNode,
  others: readonly ClusterNode[],
  [first, second]: readonly [number, number],
): Promise<string> {
  const machine = machineOf(node);
  const rest = others.map(machineOf);
  const lasting = 500 + first * 5500;
  switch (fault) {
    case "isolated":
      return await during(lasting, [machine, ...rest], () => isolate(machine, rest));
    case "mute":
      return await during(lasting, [machine], () => {
        for (const other of rest) machine.losePackets(other);
      });
    case "split": {
      const other = rest[Math.floor(second * rest.length)];
      return await during(lasting, [machine, other], () => isolate(machine, [other]));
    }
    case "flapping":
      for (let i = 0; i < 8; i++) {
        await during(100 + second * 900, [machine, ...rest], () => isolate(machine, rest));
        await sleep(100 + first * 900);
      }
      return "eight times";
    case "closed": {
      const port = Number(/--raft-bind :(\d+)/.exec(node.command)?.[1]);
      const ports = `${port}-${port + shardsIn([node.command]) - 1}`;
      return await during(lasting, rest, () => {
        for (const other of rest) other.cannotConnect(machine, ports);
      });
    }
    case "diskFull":
      machine.disk.fill();
      await sleep(lasting);
      machine.disk.free();
      return `for ${Math.round(lasting)} ms`;
    case "clockSet":
      node.process.child.kill("SIGUSR2");
      return "by an hour, or back";
    case "stalled":
      node.process.child.kill("SIGSTOP");
      await sleep(8000 + first * 8000);
      node.process.child.kill("SIGCONT");
      return `for ${Math.round(8 + first * 8)} s`;
    case "rebooted":
      await node.kill();
      machine.disk.cutPower();
      await node.start();
      return "after a power cut";
  }
}

function isolate(machine: Machine, others: readonly Machine[]): void {
  for (const other of others) {
    machine.losePackets(other);
    other.losePackets(machine);
  }
}

async function during(ms: number, healed: readonly Machine[], begin: () => void): Promise<string> {
  begin();
  await sleep(ms);
  for (const machine of healed) machine.heal();
  return `for ${Math.round(ms)} ms`;
}

function machineOf({ machine }: ClusterNode): Machine {
  if (machine === undefined) throw new Error("the node has no machine of its own");
  return machine;
}
