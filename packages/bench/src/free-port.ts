import { createServer } from "node:net";

/** Each process takes ports of its own range, because time passes until the caller listens. */
const rangePorts = 500;
const rangeStart = 12_000 + (process.pid % 36) * rangePorts;
const given = new Set<number>();

/**
 * A port that is free together with those behind it, `count` in all: a node with several shards needs one for each. They
 * are below the range from which systems take ports for outgoing connections, so a node finds its own port free again.
 */
export async function freePort(count = 1): Promise<number> {
  if (given.size > rangePorts / 2) given.clear(); // the first ones are in use by now, or free again
  for (;;) {
    const first = rangeStart + Math.floor(Math.random() * (rangePorts - count));
    const ports = Array.from({ length: count }, (_, i) => first + i);
    if (ports.some((port) => given.has(port))) continue;
    for (const port of ports) given.add(port);
    if (!(await Promise.all(ports.map(isFree))).includes(false)) return first;
  }
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen(port, () => server.close(() => resolve(true)));
  });
}
