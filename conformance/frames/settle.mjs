// Runs in the server's process: on SIGUSR2 it collects garbage and reports the memory, the open connections, and the
// sockets that are still in memory. An HTTP/2 session or a request that stays keeps its socket.
import { subscribe } from "node:diagnostics_channel";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMainThread } from "node:worker_threads";

if (isMainThread) {
  setFlagsFromString("--expose_gc");
  const collect = runInNewContext("gc");
  let kept = 0;
  const collected = new FinalizationRegistry(() => kept--);
  subscribe("net.server.socket", ({ socket }) => {
    kept++;
    collected.register(socket, undefined);
  });
  process.on("SIGUSR2", async () => {
    // Objects with native parts need several collections.
    for (let round = 0; round < 5; round++) {
      collect();
      await sleep(20);
    }
    const { heapUsed, external } = process.memoryUsage();
    const sockets = process.getActiveResourcesInfo().filter((name) => name === "TCPSocketWrap").length;
    process.stderr.write(`memory used=${heapUsed + external} sockets=${sockets} kept=${kept}\n`);
  });
}
