import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, type TestContext } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { proving } from "../../tools/scale.js";
import { freePort } from "../test/cluster/nodes.js";
import { type Container, Containers } from "./containers.js";
import { helm, lintCompose, root } from "./programs.js";

it("the chart forms a cluster, and a pod that has lost its volume joins it again", async (context) => {
  const [http, peers] = await portsOf(context);
  const run = await helm(context);
  const values = [`port=${http}`, `peerPort=${peers}`].flatMap((value) => ["--set", value]);
  await survives(
    new Containers(pods(await run("template", "corvo", join(root, "deploy/helm/corvo"), ...values)), http),
  );
});

it("the compose file is valid", async () => {
  await lintCompose("docker-compose.cluster.yml");
});

// Its nodes find each other in the same way as those of the chart.
it.runIf(proving)("the compose file forms a cluster", async (context) => {
  const [http, peers] = await portsOf(context);
  const text = readFileSync(join(root, "deploy/docker-compose.cluster.yml"), "utf8");
  await survives(new Containers(services(text.replaceAll("9400", `${peers}`)), http));
});

/** For clients, and for the other nodes. */
async function portsOf({ skip }: TestContext): Promise<[number, number]> {
  if (process.platform !== "linux") skip("only Linux gives each process a loopback address of its own");
  return [await freePort(), await freePort()];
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

/** The containers of a rendered chart, with the environment that Kubernetes would set. */
function pods(manifests: string): Container[] {
  const objects = parseAllDocuments(manifests).map((document) => document.toJS());
  const { metadata, spec } = objects.find(({ kind }) => kind === "StatefulSet");
  const secret = objects.find(({ kind }) => kind === "Secret").data as Record<string, string>;
  const [{ args, env }] = spec.template.spec.containers;
  return Array.from({ length: spec.replicas }, (_, i) => {
    const name = `${metadata.name}-${i}`;
    const values = env.map(({ name: variable, valueFrom }: EnvironmentVariable) => [
      variable,
      valueFrom.secretKeyRef ? Buffer.from(secret[valueFrom.secretKeyRef.key], "base64").toString() : name,
    ]);
    const domain = `${spec.serviceName}.default.svc.cluster.local`;
    return {
      hosts: [domain, `${name}.${domain}`],
      args: args.map((arg: string) => arg.replaceAll("$(POD_NAME)", name)),
      env: Object.fromEntries(values),
    };
  });
}

interface EnvironmentVariable {
  name: string;
  valueFrom: { secretKeyRef?: { key: string } };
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
