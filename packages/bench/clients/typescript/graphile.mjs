import { Logger, makeWorkerUtils, run } from "graphile-worker";
import { serve } from "./loads.mjs";

// The default logger prints a line for each job.
const logger = new Logger(() => (level, message) => level === "error" && console.error(message));
const options = { connectionString: process.env.BENCH_SERVER, logger };
const utils = await makeWorkerUtils(options);
await utils.migrate();
const sql = (text) => utils.withPgClient((client) => client.query(text));
const table = "graphile_worker._private_jobs";

await serve((identifier) => ({
  add: (payload) => utils.addJob(identifier, payload),
  addMany: (payloads) => utils.addJobs(payloads.map((payload) => ({ identifier, payload }))),
  async work(concurrency, handler) {
    await sql(`ANALYZE ${table}`); // In production, autovacuum keeps the planner's statistics up to date.
    const runner = await run({ ...options, concurrency, noHandleSignals: true, taskList: { [identifier]: handler } });
    return () => runner.stop();
  },
  unfinished: async () => Number((await sql(`SELECT count(*) FROM ${table}`)).rows[0].count),
  // Without the checkpoint, PostgreSQL would write its pages during another product's turn.
  close: () => sql(`TRUNCATE ${table}`).then(() => sql("CHECKPOINT")),
}));
