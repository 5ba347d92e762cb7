// Runs the order workflow, and the support agent's page in a real browser. In a proof, they run on three nodes, and
// their worker and the leader are killed.
import { connect } from "@corvo/sdk";
import { chromium } from "playwright-core";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../server/test/clean-up.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { withoutSearch } from "../../server/test/small-files.js";
import { launchOptions } from "../../tools/browser.mjs";
import { proving, scaled } from "../../tools/scale.js";
import { documentedWithoutSearch, freePort, leaderOf, threeVoters, until } from "../test/cluster/nodes.js";
import { startScript } from "../test/cluster/scripts.js";
import { root } from "./pages.js";

beforeEach(cleanUpFromHere);

async function startExample(name: string) {
  const nodes = proving ? await threeVoters(undefined, documentedWithoutSearch) : [];
  const urls = proving ? nodes.map(({ url }) => url) : [(await serveInRealTime(withoutSearch)).url];
  const env = {
    CORVO_SERVER: urls.join(),
    CORVO_PUBLIC_URL: urls[0],
    PORT: String(await freePort()),
    TOKEN_DELAY_MS: scaled("1", "300"),
  };
  await new Promise((ready) => startScript(`${root}examples/${name}/server.ts`, env, ready));
  const worker = startScript(`${root}examples/${name}/worker.ts`, env);
  const corvo = connect({ url: urls });
  cleanUps.push(() => corvo.close());
  async function killWorkerAndLeader(): Promise<void> {
    await worker.killAndRestart();
    const leader = await leaderOf(nodes);
    await leader.kill();
    await leader.start();
  }
  return { corvo, url: `http://127.0.0.1:${env.PORT}`, killWorkerAndLeader };
}

test("every order is shipped, refunded or cancelled, and no provider acts twice", async () => {
  const { corvo, url, killWorkerAndLeader } = await startExample("orders");
  async function request(path: string, body?: object): Promise<string> {
    const response = await fetch(url + path, body && { method: "POST", body: JSON.stringify(body) });
    const text = await response.text();
    expect(response.ok, text).toBe(true);
    return text.trim();
  }
  const kinds = [
    { address: "Lisbon", paid: true, state: "completed", actions: "ship" },
    { address: "Atlantis", paid: true, state: "dead", actions: "cancel-payment, release-stock" },
    { address: "Lisbon", paid: false, state: "cancelled", actions: "cancel-payment, release-stock" },
  ];
  const orders = Array.from({ length: scaled(3, 90) }, (_, n) => ({ id: String(n), ...kinds[n % 3] }));
  const ids = await Promise.all(orders.map(({ id, address }) => request("/orders", { id, address })));
  await Promise.all(ids.map((id) => corvo.signal(id, "delivered")));
  await until(() => request("/ledger/1"));
  if (proving) await killWorkerAndLeader();
  await Promise.all(orders.map(({ id, paid }) => request("/payment-webhook", { order: id, paid })));
  await until(async () => (await corvo.queue("orders")).completed > 0);
  if (proving) await killWorkerAndLeader();

  await until(async () => {
    const { completed, dead, cancelled } = await corvo.queue("orders");
    return completed + dead + cancelled === orders.length;
  });
  for (const [n, { id, state, actions }] of orders.entries()) {
    expect((await corvo.job(ids[n])).state).toBe(state);
    const ledger = (await request(`/ledger/${id}`)).split(", ");
    // The first two steps run in parallel.
    expect(ledger.slice(0, 2).sort()).toEqual(["request-payment", "reserve-stock"]);
    expect(ledger.slice(2).join(", ")).toBe(actions);
  }
}, 300_000);

test("the agent's page shows each reply once, waits for approval, and stays within the budget", async () => {
  const { corvo, url, killWorkerAndLeader } = await startExample("agent");
  await corvo.budgets.set({ queue: "support" }, { dailyUsd: 0.15 });
  const browser = await chromium.launch(launchOptions());
  cleanUps.push(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(url);
  const [ticket] = await Promise.all([page.waitForResponse("**/tickets"), page.getByRole("button").click()]);
  const { id } = await ticket.json();

  await page.getByText("Thank").waitFor();
  if (proving) await killWorkerAndLeader();
  await page.getByText("Waiting for approval").waitFor();
  if (proving) await killWorkerAndLeader();
  // The page shows a question as soon as it is asked, but it becomes a hold only when the job is suspended.
  const question = await until(async () => (await corvo.job(id)).holds.at(0));
  expect(question.reason).toBe("Refund $40.00 for order 1042?");
  await corvo.approve(id, { holdId: question.id });
  await page.getByText("Done").waitFor();

  expect(await page.locator("#replies p").allTextContents()).toEqual([
    "Thank you for telling us. I am looking up order 1042.",
    "I will ask a colleague to approve a refund.",
    "We are sorry. Refunded $40.00 for order 1042.",
  ]);
  // The call that was killed is charged its whole reservation.
  expect(await corvo.budgets.list()).toMatchObject([{ spentUsd: scaled(0.06, 0.11), reservedUsd: 0 }]);
}, 300_000);
