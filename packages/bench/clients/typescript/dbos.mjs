import { DBOS } from "@dbos-inc/dbos-sdk";
import { serve } from "./loads.mjs";

let currentBody;
const workflow = DBOS.registerWorkflow(() => currentBody((name, run) => DBOS.runStep(run, { name })), {
  name: "bench",
});
DBOS.setConfig({ name: "bench", systemDatabaseUrl: process.env.BENCH_SERVER, logLevel: "error" });
await DBOS.launch();

// The workflows start directly in this process, which spares DBOS the polling of its queues.
await serve(() => ({
  async runWorkflows(count, body) {
    currentBody = body;
    await Promise.all(Array.from({ length: count }, () => workflow()));
  },
  close() {},
}));
