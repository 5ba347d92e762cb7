import { expect, it } from "vitest";
import { leaderOf, threeVoters } from "../../../conformance/test/cluster/nodes.js";
import { open } from "./browser.js";

it("the live tail misses no event when the leader is killed, and the pages tell who leads now, or that nobody does", async () => {
  const nodes = await threeVoters();
  const leader = await leaderOf(nodes);
  const others = nodes.filter((node) => node !== leader);
  const { page } = await open(`${others[0].url}/ui/tail?q=watched`);
  await page.getByText("Waiting for events").waitFor();
  const added: string[] = [];
  const add = async (count: number): Promise<void> => {
    for (let i = 0; i < count; ) {
      const answer = await others[i % 2].rest.post("enqueue", { queue: "watched" }).catch(() => undefined);
      if (answer?.status !== 201) continue; // there is no leader
      added.push(answer.json.job_id);
      i++;
    }
  };
  const shown = () =>
    page.locator("[data-row] .job-id").evaluateAll((ids) => ids.map((id) => id.getAttribute("title")));
  // A request whose answer was lost with the leader may have added one more.
  const known = async () => (await shown()).toReversed().filter((id) => added.includes(id!));
  await add(10);
  await expect.poll(known).toEqual(added);
  const during = add(40);
  await leader.kill();
  await during;
  await expect.poll(known).toEqual(added);
  await page.getByText("None was left out").waitFor();
  await page.getByRole("link", { name: "Cluster" }).click();
  await page.getByText(`${leader.command.match(/--node-id (\S+)/)![1]} does not answer.`).waitFor();
  const status = async () => (await others[0].rest.get("cluster/status")).json;
  const named = page.locator("dl", { has: page.getByText("Leader", { exact: true }) });
  await expect.poll(async () => named.getByText((await status()).leader_id || "?", { exact: true }).count()).toBe(1);
  const isReached = (node: { round_trip_us?: number }) => (node.round_trip_us ?? 0) > 0;
  await expect.poll(async () => (await status()).nodes.some(isReached)).toBe(true);
  await expect.poll(() => page.getByText("No leader for").count()).toBe(0);
  await others[1].kill();
  await page.getByRole("alert").getByText("No leader for").waitFor();
});
