// Dates in payloads, and a database that refuses the writes of a late worker
import { connect, defineJob, Worker } from "@corvo/sdk";
import { Pool } from "pg";
import { z } from "zod";

const invoice = defineJob("invoices", { schema: z.object({ order: z.string(), due: z.coerce.date() }) });
const db = new Pool();
const worker = new Worker(connect(), { concurrency: 20 });
worker.handle(invoice, async ({ order, due }, { fence }) => {
  await db.query("UPDATE invoices SET due = $2, fence = $3 WHERE id = $1 AND fence < $3", [order, due, fence]);
});
await worker.run(); // SIGTERM: running jobs finish, the rest is released
await db.end();
