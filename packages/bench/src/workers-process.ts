// Runs many idle TypeScript workers with default settings. Each has its own client and connection, as it would on its own
// machine. Arguments: the nodes' URLs separated by commas, and the number of workers.
import { connect, Worker } from "@corvo/sdk";

const [url, workers] = process.argv.slice(2);

process.on("disconnect", () => process.exit(0));
for (let i = 0; i < Number(workers); i++) {
  const client = connect({ url });
  if (i % 10 === 9) await client.serverInfo(); // This starts the workers only as fast as the machine can connect them.
  const options = { workerId: `bench-${process.pid}-${i}`, shutdownSignals: false, onEvent() {} };
  void new Worker(client, options).handle("bench.idle", () => {}).run();
}
