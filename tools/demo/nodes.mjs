// The servers of the demo: one node, or a cluster that is formed with the commands of the README.
import { spawn } from "node:child_process";
import { createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { root } from "../lib.mjs";

const pollMs = 50;
const writePauseMs = 5;
const responseMsMax = 11_000;

export class Nodes {
  #nodes;
  #children;

  constructor(nodes, children) {
    this.#nodes = nodes;
    this.#children = children;
  }

  /** Starts `count` nodes with their data below `home`. `children`: gets each process as long as it runs. */
  static async start(count, home, children, flags = []) {
    const addresses = (await freePorts(2 * count)).map((port) => `127.0.0.1:${port}`);
    const nodes = addresses.slice(0, count).map((bind, i) => {
      const dataDir = join(home, `node-${i + 1}`);
      const args = ["--node-id", `node-${i + 1}`, "--bind", bind, "--data-dir", dataDir];
      args.push(...flags);
      if (count > 1) args.push("--raft-bind", addresses[count + i]);
      if (i > 0) args.push("--bootstrap=false", "--join", `http://${addresses[0]}`);
      return { url: `http://${bind}`, args, dataDir };
    });
    const all = new Nodes(nodes, children);
    for (const node of nodes) await all.restart(node);
    await all.whenHealthy();
    return all;
  }

  get urls() {
    return this.#nodes.map(({ url }) => url);
  }

  /** Returns the memory and the disk space that the unfinished jobs use, on the node that has the most of them. */
  async backlog() {
    const states = await Promise.all(this.urls.map((url) => read(`${url}/api/v1/cluster/status`)));
    const [most] = states.filter(Boolean).sort((a, b) => b.live_jobs - a.live_jobs);
    return { memoryBytes: most.state_bytes, diskBytes: most.disk_usage.unfinished_bytes };
  }

  /** Kills the leader with -9. Resolves with it when it has ended. */
  async killLeader() {
    for (;;) {
      const states = await Promise.all(this.#nodes.map(({ url }) => read(`${url}/healthz`)));
      const leader = this.#nodes[states.findIndex((state) => state?.leader)];
      if (leader !== undefined) {
        leader.process.kill("SIGKILL");
        await new Promise((resolve) => leader.process.once("exit", resolve));
        return leader;
      }
      await delay(pollMs);
    }
  }

  /** Resolves when a node acknowledges a write. */
  async whenWritable() {
    for (let i = 0; ; i++) {
      const headers = { "content-type": "application/json" };
      const body = JSON.stringify({ queue: "demo.writable", payload: {} });
      const url = this.urls[i % this.urls.length];
      if ((await read(`${url}/api/v1/enqueue`, { method: "POST", headers, body })) !== undefined) return;
      await delay(writePauseMs);
    }
  }

  /** Starts a node with the data that it has. Resolves when it serves. */
  restart(node) {
    const args = [join(root, "packages/cli/bin/corvo.mjs"), "server", ...node.args, "--log-format", "json"];
    const server = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "pipe"] });
    node.process = server;
    this.#children.add(server);
    const lines = [];
    return new Promise((resolve, reject) => {
      server.once("exit", (code) => {
        this.#children.delete(server);
        reject(new Error(`the server ended with ${code}:\n${lines.join("\n")}`));
      });
      createInterface({ input: server.stderr }).on("line", (line) => {
        if (line.includes("corvo server ready")) resolve();
        else if (lines.push(line) > 20) lines.shift();
      });
    });
  }

  /** Resolves when every node is a voter that has caught up, so that the cluster can lose any of them. */
  async whenHealthy() {
    for (;;) {
      const states = await Promise.all(this.urls.map((url) => read(`${url}/api/v1/cluster/status`)));
      const isWhole = (state) =>
        state?.status === "healthy" && state.nodes.filter(({ voter }) => voter).length === this.urls.length;
      if (states.every(isWhole)) return;
      await delay(pollMs);
    }
  }
}

/** What a node answers. Undefined: no answer, or an error. */
async function read(url, init = {}) {
  try {
    const answer = await fetch(url, { signal: AbortSignal.timeout(responseMsMax), ...init });
    return answer.ok ? await answer.json() : undefined;
  } catch {
    return undefined;
  }
}

/** Different free ports, below those that systems take for outgoing connections: a killed node needs its own again. */
async function freePorts(count) {
  const found = new Set();
  while (found.size < count) {
    const port = 12_000 + Math.floor(Math.random() * 18_000);
    const server = createServer();
    const isFree = await new Promise((resolve) => {
      server.once("error", () => resolve(false));
      server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
    });
    if (isFree) found.add(port);
  }
  return [...found];
}
