import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { appendFileSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cleanUps } from "../../../server/test/clean-up.js";

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
const ip = (...args: string[]): string => run("ip", ...args);
/** No machine has this address, so packets to it are lost, as in a broken network. */
const nobodysAddress = "02:00:00:00:00:01";
/** Room for a node, for old copies of its data, and for the space that it reserves. */
const diskBytes = 512 * 1024 * 1024;

/** A machine of its own for one node: a network namespace of Linux and a small disk. This process reaches all of them. */
export class Machine {
  /** Programs behind these arguments run on this machine. */
  readonly prefix: readonly string[];

  constructor(
    readonly name: string,
    readonly host: string,
    /** Path of its disk, also for this process. */
    readonly disk: string,
  ) {
    this.prefix = ["ip", "netns", "exec", name];
  }

  /** From now on, packets from this machine to the other one are lost. Those of the other one still arrive. */
  losePackets(to: Machine): void {
    ip("-n", this.name, "neigh", "replace", to.host, "lladdr", nobodysAddress, "dev", "eth0", "nud", "permanent");
  }
  /** As with a firewall, this machine cannot open connections to that port. The other one still can. */
  cannotConnect(to: Machine, port: string): void {
    ip("-n", this.name, "rule", "add", "to", to.host, "ipproto", "tcp", "dport", port, "type", "blackhole");
  }
  /** The network of this machine works again. */
  heal(): void {
    ip("-n", this.name, "neigh", "flush", "dev", "eth0", "nud", "permanent");
    while (ip("-n", this.name, "rule", "list").includes("blackhole"))
      ip("-n", this.name, "rule", "del", "type", "blackhole");
  }

  /** Takes all space that is left on the disk. */
  fillDisk(): void {
    const part = Buffer.alloc(16 * 1024 * 1024);
    try {
      for (;;) appendFileSync(join(this.disk, "ballast"), part);
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "ENOSPC") throw cause;
    }
  }
  freeDisk(): void {
    rmSync(join(this.disk, "ballast"), { force: true });
  }
}

/** Whether this process may make machines: it needs Linux, root and `ip` of iproute2. */
export function canMakeMachines(): boolean {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return false;
  try {
    const name = `corvo-try-${process.pid}`;
    ip("netns", "add", name);
    ip("netns", "del", name);
    return true;
  } catch {
    return false;
  }
}

/** Machines with a network of their own. Their disks are mounted in `folder`. */
export function makeMachines(count: number, folder: string, shards: number): Machine[] {
  const [high, low] = [128 + randomInt(64), randomInt(256)];
  const bridge = `corvo${high}-${low}`;
  const network = `10.${high}.${low}`;
  ip("link", "add", bridge, "type", "bridge");
  cleanUps.push(() => ip("link", "del", bridge));
  ip("address", "add", `${network}.254/24`, "dev", bridge);
  ip("link", "set", bridge, "up");
  return Array.from({ length: count }, (_, i) => {
    const name = `${bridge}-${i + 1}`;
    const disk = join(folder, `disk-${i + 1}`);
    const machine = new Machine(name, `${network}.${i + 1}`, disk);
    ip("netns", "add", name);
    cleanUps.push(() => ip("netns", "del", name));
    ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name);
    ip("link", "set", name, "master", bridge, "up");
    ip("-n", name, "address", "add", `${machine.host}/24`, "dev", "eth0");
    for (const device of ["lo", "eth0"]) ip("-n", name, "link", "set", device, "up");
    mkdirSync(disk);
    run("mount", "-t", "tmpfs", "-o", `size=${shards * diskBytes}`, "corvo-test", disk);
    cleanUps.push(() => run("umount", "--lazy", disk));
    return machine;
  });
}
