// An HTTP handler that does nothing, in its own process. It sends its port, and then answers each message, which is a
// number of requests, with the rate at which that many have arrived.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

let expected = 0;
let received = 0;
let halfwayMs = 0;

const server = createServer((request, response) => {
  request.resume().on("end", () => response.end());
  // The first half warms up the sender.
  if (++received === expected / 2) halfwayMs = performance.now();
  if (received === expected) process.send?.(((expected / 2) * 1000) / (performance.now() - halfwayMs));
});

process.on("message", (requests: number) => {
  [expected, received] = [requests, 0];
  process.send?.("ready");
});
process.on("disconnect", () => process.exit());
server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));
