// Starts the servers of the comparison. Each has its default settings, except that it syncs every write to disk before
// it acknowledges the write. A `wrapper` is a command with arguments that runs the server, such as slow-sync.c.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { leaderOf, startCluster } from "./cluster.js";
import { freePort } from "./free-port.js";
import type { Program } from "./program.js";
import { ServerProcess } from "./server-process.js";
import { indexIdle } from "./test-bed.js";

export interface Server {
  /** The address that clients get, or several addresses separated by commas. */
  url: string;
  version?: string;
  /** The process ID of each node. */
  pids: number[];
  /** Deletes a queue and its jobs. Without it, the client does so when it closes the queue. */
  empty?(queue: string): Promise<unknown>;
  stop(): Promise<unknown>;
}

export async function startCorvo(corvo: string, home: string, nodes: number, wrapper: string[]): Promise<Server> {
  const cluster = nodes > 1 ? await startCluster(corvo, home, []) : undefined;
  const processes = cluster?.map(({ process }) => process) ?? [await ServerProcess.start(corvo, home, [], { wrapper })];
  const indexed = () => Promise.all(processes.map((one) => indexIdle(one, 5)));
  return {
    url: processes.map(({ url }) => url).join(","),
    pids: processes.map(({ pid }) => pid),
    async empty(queue) {
      // After a large write, the search index postpones its cleanup by a second, which would be in the next product's
      // turn. After a small write, such as this deletion alone, it cleans up at once.
      await indexed();
      const { url } = cluster ? (await leaderOf(cluster)).process : processes[0];
      const response = await fetch(`${url}/api/v1/queues/${queue}`, { method: "DELETE" });
      const body = await response.text();
      if (!response.ok) throw new Error(`the queue ${queue} was not deleted: ${body}`);
      await indexed();
    },
    stop: () => Promise.all(processes.map((one) => one.stop("SIGKILL"))),
  };
}

export async function startRedis(
  { command, version }: Program,
  home: string,
  sync: "always" | "everysec",
  wrapper: string[],
): Promise<Server> {
  const port = await freePort();
  // The append-only file makes snapshots unnecessary, so they are turned off.
  const flags = `--port ${port} --bind 127.0.0.1 --save  --appendonly yes --appendfsync ${sync}`.split(" ");
  const processes = await startUntil([...wrapper, command], [[...flags, "--dir", home]], /Ready to accept connections/);
  const empty = async () => {
    const socket = connect(port, "127.0.0.1");
    socket.write("FLUSHALL\r\n");
    const reply = String(await once(socket, "data").finally(() => socket.destroy()));
    if (!reply.startsWith("+OK")) throw new Error(`Redis was not emptied: ${reply}`);
  };
  return { url: `127.0.0.1:${port}`, version, empty, ...processes };
}

export async function startNats(
  { command, version }: Program,
  home: string,
  nodes: number,
  wrapper: string[] = [],
): Promise<Server> {
  const firstPort = await freePort(2 * nodes);
  const addresses = Array.from({ length: 2 * nodes }, (_, i) => `127.0.0.1:${firstPort + i}`);
  const routes = addresses.splice(nodes);
  const flags = addresses.map((listen, i) => {
    const config = {
      listen,
      server_name: listen.replaceAll(".", "_"),
      jetstream: { store_dir: join(home, `node-${i}`), sync_interval: "always" },
      cluster: nodes > 1 ? { name: "bench", listen: routes[i], routes: routes.map((to) => `nats://${to}`) } : undefined,
    };
    const file = join(home, `node-${i}.conf`);
    writeFileSync(file, JSON.stringify(config, null, 2));
    return ["--config", file];
  });
  const processes = await startUntil(
    [...wrapper, command],
    flags,
    nodes > 1 ? /new metadata leader/ : /Server is ready/,
  );
  return { url: addresses.join(","), version, ...processes };
}

/** Clients get the address of the ingress, and that of the admin API. */
export async function startRestate({ command, version }: Program, home: string): Promise<Server> {
  const firstPort = await freePort(3);
  const [ingress, admin, node] = [0, 1, 2].map((i) => `127.0.0.1:${firstPort + i}`);
  const config = `
    base-dir = ${JSON.stringify(home)}
    listen-mode = "tcp"
    bind-address = "${node}"
    advertised-host = "127.0.0.1"
    ingress.bind-address = "${ingress}"
    admin.bind-address = "${admin}"
    disable-telemetry = true
    default-num-partitions = 1 # On two cores, this is faster than the default of 24.
  `;
  const file = join(home, "restate.toml");
  writeFileSync(file, config);
  const processes = await startUntil([command], [["--config-file", file]], /Processor became leader/);
  return { url: `http://${ingress},http://${admin}`, version, ...processes };
}

/** Starts a process for each list of flags, and waits until one logs `ready`. */
async function startUntil([command, ...common]: string[], flags: string[][], ready: RegExp) {
  const children = flags.map((args) => spawn(command, [...common, ...args]));
  const exits = children.map((child) => once(child, "close"));
  const stop = () => {
    for (const child of children) child.kill("SIGKILL");
    return Promise.allSettled(exits);
  };
  const timer = setTimeout(stop, 60_000);
  let log = "";
  try {
    await new Promise<void>((resolve, reject) => {
      for (const output of children.flatMap(({ stdout, stderr }) => [stdout, stderr]))
        output.on("data", (chunk: Buffer) => {
          if (ready.test(log + chunk)) resolve();
          log = (log + chunk).slice(-1000);
        });
      Promise.race(exits).then(() => reject(new Error(`${command} did not start:\n${log}`)), reject);
    });
    return { pids: children.map(({ pid }) => pid ?? 0), stop };
  } catch (error) {
    await stop();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
