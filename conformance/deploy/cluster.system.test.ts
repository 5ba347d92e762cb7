import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, type TestContext } from "vitest";
import { parse } from "yaml";
import { temporaryDirectory } from "../../server/test/harness.js";
import { freePort } from "../test/cluster/nodes.js";
import { addressOf, type Container, Containers, send } from "./containers.js";
import { failingProbes, mutualTls, renderPods } from "./pods.js";
import { lintCompose, root } from "./programs.js";

it("the chart forms a cluster, and a pod that has lost its volume joins it again", async (context) => {
  const [http, peers, health] = await portsOf(context);
  const { nodes } = await renderPods(context, `port=${http},peerPort=${peers},healthPort=${health}`);
  await survives(new Containers(nodes, http));
});

it("the chart's probes and its backup job work with mutual TLS", async (context) => {
  const [http, peers, health] = await portsOf(context);
  const values = `${mutualTls},port=${http},peerPort=${peers},healthPort=${health},flags.read-view=false`;
  const { nodes, backupJob, clientTls } = await renderPods(context, values);
  const cluster = new Containers(nodes, http, clientTls);
  const failingAt = (i: number) => expect.poll(() => failingProbes(nodes[i], addressOf(i)), { interval: 250 });
  await cluster.whenFormed();
  for (const i of nodes.keys()) await failingAt(i).toEqual([]);

  const headers = { "x-api-key": nodes[0].env.CORVO_ADMIN_PASSWORD };
  const withoutCertificate = (origin: string) =>
    send(`${origin}/api/v1/queues`, { headers, rejectUnauthorized: false });
  expect(await withoutCertificate(`https://${addressOf(0)}:${http}`)).toBeUndefined();
  expect(await withoutCertificate(`http://${addressOf(0)}:${health}`)).toMatchObject({ status: 404 });

  const backup = cluster.run({
    ...backupJob(),
    args: ["backup", "create", join(temporaryDirectory(), "corvo.backup")],
  });
  expect(await backup.exit).toBe(0);

  // Neither a node without a majority nor one that is still joining may get requests or be restarted.
  await Promise.all([cluster.lose(1), cluster.lose(2)]);
  cluster.start(1);
  for (const i of [0, 1]) await failingAt(i).toEqual(["readinessProbe"]);
});

it("the compose file is valid", async () => {
  await lintCompose("docker-compose.cluster.yml");
});

// Its nodes find each other in the same way as those of the chart.
it("the compose file forms a cluster", { tags: ["proof"] }, async (context) => {
  const [http, peers] = await portsOf(context);
  const text = readFileSync(join(root, "deploy/docker-compose.cluster.yml"), "utf8");
  await survives(new Containers(services(text.replaceAll("9400", `${peers}`)), http));
});

/** Returns the ports for clients, for the other nodes and for probes. */
async function portsOf({ skip }: TestContext): Promise<number[]> {
  if (process.platform !== "linux") skip("only Linux gives each process a loopback address of its own");
  return [await freePort(), await freePort(), await freePort()];
}

/** Each node takes calls, also after one of them has lost its disk. */
async function survives(cluster: Containers): Promise<void> {
  await cluster.whenFormed();
  const { job_id } = await cluster.call(2, "/api/v1/enqueue", { queue: "mail", payload: {} });
  await cluster.lose(0);
  cluster.start(0);
  await cluster.whenFormed();
  for (const i of cluster.all.keys()) expect((await cluster.call(i, `/api/v1/jobs/${job_id}`))?.id).toBe(job_id);
}

/** The containers of a compose file. */
function services(text: string): Container[] {
  const withDefaults = text.replace(/\$\{\w+:-(.*?)\}/g, "$1");
  return Object.entries(parse(withDefaults, { merge: true }).services).map(([name, service]) => {
    const { environment, networks } = service as { environment: Record<string, string>; networks: Networks };
    const args = ["server", "--data-dir", "/data"]; // of the image
    return { hosts: [name, ...networks.default.aliases], args, env: environment };
  });
}

interface Networks {
  default: { aliases: string[] };
}
