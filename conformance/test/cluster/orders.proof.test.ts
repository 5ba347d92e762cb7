// Runs orders on three nodes while workers and leaders are killed, new code is deployed, services time out, customers cancel, and
// an operator retries all dead jobs. The books of the services must then show that no order has lost or cost anybody money.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { type CorvoClient, CorvoError, connect, type JobState } from "@corvo/sdk";
import { expect, onTestFinished, test } from "vitest";
import { shortProof } from "../../../tools/scale.js";
import type { Prepared } from "../../sdks/driver.js";
import { leaderOf, settled, threeVoters, until } from "./nodes.js";
import { canShip, Services } from "./orders-services.js";
import { startProgram } from "./scripts.js";

const orders = shortProof ? 250 : 10_000;
/** How many orders are under way at a time, so that every fault hits orders in all stages. */
const ordersAtOnce = shortProof ? 100 : 400;
const faults = shortProof ? 4 : 24;
const queues = ["orders", "shipments"];
const unfinished = ["pending", "scheduled", "retrying", "active", "held"] as const;
/** Every fifth order is cancelled when a service gets its request for one of these actions, or right after it is placed. */
const cancelMoments = ["placed", "charge", "pack", "label", "ship", "refund", "recall"];
const cancelMomentOf = (order: number) =>
  order % 5 === 0 ? cancelMoments[(order / 5) % cancelMoments.length] : undefined;

const expectWrongState = (error: unknown) => expect(error instanceof CorvoError && error.reason).toBe("WRONG_STATE");

/** Counts the jobs of both queues that are in one of these states. */
async function count(corvo: CorvoClient, states: readonly JobState[], names = queues): Promise<number> {
  const all = (await corvo.queues()).filter(({ name }) => names.includes(name));
  return all.flatMap((queue) => states.map((state) => queue[state])).reduce((sum, one) => sum + one, 0);
}

/** Reports whether a step of this job or of its children has failed in all three of its attempts. */
async function hasUsedUpAttempts(corvo: CorvoClient, id: string): Promise<boolean> {
  for (const { state, failures, childJobId } of (await corvo.steps(id)).steps)
    if (childJobId ? await hasUsedUpAttempts(corvo, childJobId) : state === "failed" && failures >= 3) return true;
  return false;
}

/** Waits for a condition. If no job finishes for a minute, it fails with an explanation of the unfinished jobs. */
async function untilOrStalled(corvo: CorvoClient, condition: () => Promise<boolean>): Promise<void> {
  let last = { finished: -1, atMs: 0 };
  await until(async () => {
    if (await condition()) return true;
    const finished = await count(corvo, ["completed", "cancelled", "dead"]);
    if (finished !== last.finished) last = { finished, atMs: performance.now() };
    if (performance.now() - last.atMs < 60_000) return false;
    const reports: string[] = [];
    for await (const job of corvo.search.jobs({ state: [...unfinished] })) {
      reports.push(JSON.stringify({ job, steps: await corvo.steps(job.id), why: await corvo.explain(job.id) }));
      if (reports.length === 10) break;
    }
    throw new Error(`No job has finished for a minute. These jobs are unfinished:\n${reports.join("\n")}`);
  });
}

/** Returns the commands of a worker in each language. All of them serve both queues, so an order moves between languages. */
async function prepareWorkers(folder: string) {
  const source = (extension: string) => join(import.meta.dirname, `orders-worker.${extension}`);
  const drivers = join(import.meta.dirname, "../../sdks/drivers");
  const python: Prepared = await (await import(join(drivers, "python/driver.mjs"))).prepare();
  const { goTestEnvironment } = await import(join(import.meta.dirname, "../../../tools/toolchain.mjs"));
  const built = join(folder, "orders-worker");
  const env = { ...process.env, ...goTestEnvironment };
  await promisify(execFile)("go", ["build", "-o", built, source("go")], { cwd: join(drivers, "go"), env });
  return {
    commands: [[process.execPath, source("mjs")], [python.command, source("py")], [built]],
    variables: python.env,
  };
}

test("each order is paid once and shipped once, or has paid nothing on balance and is not shipped", async () => {
  const nodes = await threeVoters();
  const url = nodes.map((node) => node.url).join();
  const corvo = connect({ url, timeoutMs: 120_000 });
  onTestFinished(() => corvo.close());

  const ids: Promise<string>[] = [];
  const cancellations = new Map<number, Promise<unknown>>();
  const cancelAt = (moment: string, order: number): void => {
    if (cancelMomentOf(order) !== moment || cancellations.has(order)) return;
    const cancelling = ids[order].then((id) => corvo.cancel(id));
    cancellations.set(order, cancelling.catch(expectWrongState));
  };
  const services = await Services.start(cancelAt);
  const { commands, variables } = await prepareWorkers(nodes[0].folder);
  const env = { ...variables, CORVO_SERVER: url, SERVICES: services.url, VERSION: "1" };
  const workers = commands.map((command) => startProgram(command, env));
  const finishedOrders = () => count(corvo, ["completed", "cancelled", "dead"], ["orders"]);

  const placing = (async () => {
    while (ids.length < orders) {
      const room = Math.min(ordersAtOnce + (await finishedOrders()), orders) - ids.length;
      for (let i = 0; i < room; i++) {
        const order = ids.length;
        const tags = { undo: order % 2 === 1 ? "declared" : "caught" };
        ids.push(corvo.enqueue("orders", order, { maxAttempts: 5, backoff: "none", tags }).then(({ id }) => id));
        cancelAt("placed", order);
      }
      await Promise.all([...ids.slice(-ordersAtOnce), sleep(100)]);
    }
  })();

  let retried = 0;
  let restarted = 0;
  const retryDeadJobs = async () => {
    // The server must start an order again only if its rollback has finished. The plain retry continues the others.
    for await (const { id } of corvo.search.jobs({ queue: "orders", tags: { undo: "declared" }, state: ["dead"] }))
      await corvo.retry(id, { fromStart: true }).then(() => restarted++, expectWrongState);
    retried += (await corvo.search.bulk("retry", { state: ["dead"] })).affected;
  };
  for (let fault = 1; fault <= faults; fault++) {
    await untilOrStalled(
      corvo,
      async () => (await finishedOrders()) >= ((orders - ordersAtOnce) * fault) / (faults + 1),
    );
    if (fault % 2 === 1) {
      const leader = await leaderOf(nodes);
      await Promise.all([workers[((fault - 1) / 2) % workers.length].killAndRestart(), leader.kill()]);
      await leader.start();
    } else {
      env.VERSION = fault <= faults / 2 ? "2" : "3";
      await Promise.all(workers.map((worker) => worker.stopAndRestart()));
      // Every other retry comes while the outage lasts, so the same jobs die again.
      services.hasOutage = fault % 4 === 2;
      await retryDeadJobs();
    }
  }
  await placing;

  services.hasOutage = false;
  for (let round = 0; round < 5; round++) {
    await untilOrStalled(
      corvo,
      async () => (await finishedOrders()) === orders && (await count(corvo, unfinished)) === 0,
    );
    if ((await count(corvo, ["dead"], ["orders"])) === 0) break;
    await retryDeadJobs();
  }
  await Promise.all(cancellations.values());

  const balances = services.balances(orders);
  const wrong: string[] = [];
  let unlucky = 0;
  for (const [order, { charge, ship }] of balances.entries()) {
    const { id, state, result, errors } = await corvo.job(await ids[order]);
    const expected = result === "shipped" ? 1 : 0;
    const isMissing = ship === 0 && canShip(order) && !cancellations.has(order);
    // Kills, and timeouts on a busy machine, can use up the attempts of a step. A refund is then the right result.
    const isUnlucky = isMissing && (await hasUsedUpAttempts(corvo, id));
    if (isUnlucky) unlucky++;
    if (charge === expected && ship === expected && state !== "dead" && (!isMissing || isUnlucky)) continue;
    const steps = (await corvo.steps(id)).steps.map((step) => `${step.name} ${step.state}`);
    wrong.push(
      `Order ${order} is ${state} (${result ?? errors.at(-1)?.error}) with ${charge} charges and ${ship} shipments: ${steps.join(", ")}`,
    );
  }
  expect(wrong).toEqual([]);
  expect(services.reversedTwice()).toEqual([]);
  expect(unlucky).toBeLessThan(orders / 50);
  await settled(nodes);

  const shipped = balances.filter(({ ship }) => ship === 1).length;
  const cancelled = await count(corvo, ["cancelled"], ["orders"]);
  const happened = { shipped, cancelled, retried, restarted, ...services.counts };
  console.log(`${orders} orders survived ${faults / 2} kills and ${faults / 2} deploys: ${JSON.stringify(happened)}`);
  for (const [name, times] of Object.entries(happened)) expect(times, name).toBeGreaterThan(0);
});
