import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { cleanUps } from "../../../server/test/clean-up.js";

export interface Proxy {
  /** With the prefix. */
  url: string;
  /** Open requests whose path ends like this. */
  open(path: string): number;
  /** All requests so far whose path ends like this. */
  total(path: string): number;
  /** Requests whose path ends like this get no answer until the returned function is called. */
  hold(path: string): () => void;
  /** False: every connection is cut, and new ones are refused. */
  connect(works: boolean): void;
  /** Further requests go to this port. */
  moveTo(port: number): void;
}

/** Hands on requests to a server, below a prefix that the server does not see. */
export async function startProxy(firstPort: number, prefix = ""): Promise<Proxy> {
  const running = new Set<string>();
  const seen: string[] = [];
  const held = new Map<string, (() => void)[]>();
  let works = true;
  let port = firstPort;
  const server = createServer(async (req, res) => {
    const { method, headers, url = "" } = req;
    if (!works) return void req.destroy();
    if (!url.startsWith(prefix)) return void res.writeHead(404).end();
    const path = url.slice(prefix.length);
    const name = `${seen.length} ${path}`;
    seen.push(path);
    running.add(name);
    res.on("close", () => running.delete(name));
    const waiting = [...held].find(([end]) => path.endsWith(end))?.[1];
    if (waiting) await new Promise<void>((resolve) => waiting.push(resolve));
    const there = request({ port, host: "127.0.0.1", method, path, headers }, (answer) => {
      res.writeHead(answer.statusCode!, answer.headers);
      answer.on("error", () => res.destroy()).pipe(res);
    });
    there.on("error", () => res.destroy());
    res.on("close", () => there.destroy());
    req.pipe(there);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanUps.push(() => {
    server.closeAllConnections();
    server.close();
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}`,
    open: (path) => [...running].filter((name) => name.endsWith(path)).length,
    total: (path) => seen.filter((name) => name.endsWith(path)).length,
    hold(path) {
      const waiting: (() => void)[] = [];
      held.set(path, waiting);
      return () => {
        held.delete(path);
        for (const go of waiting) go();
      };
    },
    moveTo(next) {
      port = next;
    },
    connect(next) {
      works = next;
      if (!works) server.closeAllConnections();
    },
  };
}
