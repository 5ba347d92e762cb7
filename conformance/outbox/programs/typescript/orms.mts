// Uses the outbox with Drizzle and Prisma. Usage: orms.mjs POSTGRES_URL SQLITE_PATH
//
// Each ORM adds jobs to the queue of its name: one that commits, one in a savepoint that is rolled back, and one in a
// transaction that is rolled back. Only the first must arrive. The proof also checks the types of this file.
import assert from "node:assert";
import { outbox } from "@corvo/sdk";
import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle as drizzleSqlite } from "drizzle-orm/better-sqlite3";
import { drizzle } from "drizzle-orm/node-postgres";
import { PrismaClient } from "./prisma/client.js";

const [url, path] = process.argv.slice(2);
const kept = "kept \0 100% :x ? $1 ü😀";

const db = drizzle(url);
const rolledBack =
  (queue: string, payload: string) => async (tx: Parameters<Parameters<typeof db.transaction>[0]>[0]) => {
    await outbox.add(tx, queue, payload);
    tx.rollback();
  };
await db.transaction(async (tx) => {
  await (outbox.add(tx, "drizzle", kept) satisfies Promise<string>);
  await assert.rejects(tx.transaction(rolledBack("drizzle", "savepoint")), /Rollback/);
});
await assert.rejects(db.transaction(rolledBack("drizzle", "transaction")), /Rollback/);
assert.throws(() => outbox.add(db, "drizzle", "outside"), /open transaction/);
await db.$client.end();

const file = drizzleSqlite(path);
const rolledBackAtOnce = (payload: string) => (tx: Parameters<Parameters<typeof file.transaction>[0]>[0]) => {
  outbox.add(tx, "drizzle_sqlite", payload);
  tx.rollback();
};
file.transaction((tx) => {
  outbox.add(tx, "drizzle_sqlite", kept) satisfies string;
  assert.throws(() => tx.transaction(rolledBackAtOnce("savepoint")), /Rollback/);
});
assert.throws(() => file.transaction(rolledBackAtOnce("transaction")), /Rollback/);
assert.throws(() => outbox.add(file, "drizzle_sqlite", "outside"), /open transaction/);

const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
await prisma.$transaction(async (tx) => {
  await (outbox.add(tx, "prisma", kept) satisfies Promise<string>);
  await tx.$executeRaw`SAVEPOINT inner_part`;
  await outbox.add(tx, "prisma", "savepoint");
  await tx.$executeRaw`ROLLBACK TO SAVEPOINT inner_part`;
});
const failing = prisma.$transaction(async (tx) => {
  await outbox.add(tx, "prisma", "transaction");
  throw new Error("Rollback");
});
await assert.rejects(failing, /Rollback/);
assert.throws(() => outbox.add(prisma, "prisma", "outside"), /open transaction/);
await prisma.$transaction([prisma.corvoOutbox.create({ data: outbox.row("prisma_model", kept) })]);
await prisma.$disconnect();
