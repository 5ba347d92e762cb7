import { beforeAll, expect, it } from "vitest";
import { type ClusterNode, documented, leaderOf, threeVoters } from "../../../conformance/test/cluster/nodes.js";
import { open } from "./browser.js";

let nodes: ClusterNode[];
beforeAll(async () => {
  nodes = await threeVoters(undefined, [`${documented[0]} --retention 30d`, ...documented.slice(1)]);
});

const nameOf = ({ command }: ClusterNode): string => command.match(/--node-id (\S+)/)![1];

it("shows the flags that differ between nodes", async () => {
  const { page } = await open(`${nodes[1].url}/ui/cluster`);
  await page
    .getByText("--retention is 30d on node-1, not set on node-2, not set on node-3; the cluster uses 30d.")
    .waitFor();
});

it("transfers the leadership to the chosen node", async () => {
  const leader = await leaderOf(nodes);
  const asked = nodes.find((node) => node !== leader)!;
  const { page } = await open(`${asked.url}/ui/cluster`);
  await page.getByRole("button", { name: "Transfer leadership" }).click();
  const dialog = page.getByRole("dialog");
  const [chosen] = await dialog.getByRole("combobox").selectOption({ index: 2 });
  // On a busy machine a node may need more than the 2 s that it has. The dialog then stays open.
  for (let isLate = true; isLate;) {
    await dialog.locator(".spin").waitFor({ state: "detached" });
    const answered = page.waitForResponse("**/TransferLeadership");
    await dialog.getByRole("button", { name: "Transfer" }).click();
    const response = await answered;
    isLate = !response.ok() && (await response.text()).includes("did not take over");
    expect(response.ok() || isLate).toBe(true);
  }
  await dialog.waitFor({ state: "detached" });
  // Not `leader_id`: a busy machine can cause another election at any time.
  const changes = async () => (await asked.rest.get("cluster/status")).json.leader_changes;
  await expect.poll(changes).toContainEqual(expect.objectContaining({ leader_id: chosen }));
  await page.getByText(`${chosen} became leader after`).first().waitFor();
});

it("marks the node that the browser is connected to", async () => {
  const leader = await leaderOf(nodes);
  const follower = nodes.find((node) => node !== leader)!;
  const { page } = await open(`${follower.url}/ui/cluster`);
  const marked = page.locator("[data-row]", { hasText: "(this node)" });
  expect(await marked.getAttribute("data-row")).toBe(nameOf(follower));
});

it("drains a node and undrains it again", async () => {
  const { page } = await open(`${nodes[0].url}/ui/cluster`);
  for (const [name, state] of [
    ["Drain", "visible"],
    ["Undrain", "detached"],
  ] as const) {
    await page.getByRole("button", { name: "Drain or undrain" }).click();
    await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await page.getByRole("table", { name: "Nodes" }).getByText("drained").waitFor({ state });
  }
});

it("shows how long the syncs of every node take", async () => {
  const [{ url, rest }] = nodes;
  const { page } = await open(`${url}/ui/cluster`);
  const table = page.getByRole("table", { name: "Nodes" });
  await table.waitFor();
  const column = (await table.getByRole("columnheader").allInnerTexts()).indexOf("Fsync (p99)");
  const times = async () => {
    await rest.post("enqueue", { queue: "synced" }); // only recent syncs count
    const { nodes: members } = (await rest.get("cluster/status")).json;
    return {
      reported: members.map((member: { sync_p99_us?: number }) => Number(member.sync_p99_us) > 0),
      shown: await table.locator(`[data-row] > :nth-child(${column + 1})`).allInnerTexts(),
    };
  };
  await expect
    .poll(times)
    .toEqual({ reported: [true, true, true], shown: Array(3).fill(expect.stringMatching(/\d m?s$/)) });
});

it("the live tail misses no event when the leader is killed, and the pages tell who leads now, or that nobody does", async () => {
  const leader = await leaderOf(nodes);
  const others = nodes.filter((node) => node !== leader);
  const { page } = await open(`${others[0].url}/ui/tail?q=watched`);
  await page.getByText("Waiting for events").waitFor();
  const added: string[] = [];
  const add = async (count: number): Promise<void> => {
    for (let i = 0; i < count;) {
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
  await page.getByText("No events were skipped").waitFor();
  await page.getByRole("link", { name: "Cluster" }).click();
  await page.getByText(`${nameOf(leader)} is unreachable.`).waitFor();
  const status = async () => (await others[0].rest.get("cluster/status")).json;
  const named = page.locator("dl", { has: page.getByText("Leader", { exact: true }) });
  await expect.poll(async () => named.getByText((await status()).leader_id || "?", { exact: true }).count()).toBe(1);
  const isReached = (node: { round_trip_us?: number }) => (node.round_trip_us ?? 0) > 0;
  await expect.poll(async () => (await status()).nodes.some(isReached)).toBe(true);
  await expect.poll(() => page.getByText("cannot reach a leader").count()).toBe(0);

  // The dead node has no measurements, and cannot be chosen to lead.
  const dead = page.locator(`[data-row="${nameOf(leader)}"]`);
  await expect.poll(() => dead.innerText()).toContain("unreachable");
  expect(await dead.innerText()).not.toMatch(/\d ms|behind/);
  const reported = (await (await leaderOf(others)).rest.get("cluster/status")).json.nodes;
  const { lag, round_trip_us } = reported.find(({ id }: { id: string }) => id === nameOf(leader));
  expect([lag ?? 0, round_trip_us ?? 0]).toEqual([0, 0]);
  await page.getByRole("button", { name: "Transfer leadership" }).click();
  await expect.poll(() => page.getByRole("option").count()).toBe(2);
  expect(await page.getByRole("option").allInnerTexts()).not.toContain(nameOf(leader));
  await page.keyboard.press("Escape");
  const refused = await others[0].rest.post("cluster/transfer", { node_id: nameOf(leader) });
  expect(refused.text).toContain("is not reachable");

  await others[1].kill();
  await page.getByRole("alert").getByText("cannot reach a leader").waitFor();
});
