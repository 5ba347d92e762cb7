import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { cleanUps } from "../../server/test/clean-up.js";
import { scaled } from "../../tools/scale.js";
import { kubernetesApi } from "./kubernetes-api.js";
import { helm, lint, root } from "./programs.js";

const chart = join(root, "deploy/helm/corvo");
const folder = mkdtempSync(join(tmpdir(), "corvo-chart-"));
cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));

const set = (...values: string[]): string[] => values.flatMap((value) => ["--set", value]);
/** The values of codeQ's README. */
const ofCodeq = set(
  "secrets.enabled=true",
  "secrets.webhookHmacSecret=YOUR_SECRET",
  "config.identityServiceUrl=https://api.storifly.ai",
  "config.workerJwksUrl=https://your-jwks",
  "config.workerIssuer=https://issuer",
  "kvrocks.enabled=false",
  "config.redisAddr=your-kvrocks:6666",
);
/** The other values of codeQ's chart. */
const moreOfCodeq = set(
  "replicaCount=5",
  "fullnameOverride=tasks",
  "imagePullSecrets[0].name=other",
  "serviceAccount.create=true",
  "service.type=NodePort,service.port=80,service.targetPort=8080",
  "ingress.enabled=true,ingress.className=nginx,ingress.annotations.a=b,ingress.tls[0].secretName=public",
  "autoscaling.enabled=true,autoscaling.maxReplicas=9",
  "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=zone",
  "podSecurityContext.runAsUser=1234,securityContext.privileged=false",
  "extraEnv[0].name=A,extraEnv[0].value=b,extraEnvFrom[0].secretRef.name=more",
  "extraVolumes[0].name=more,extraVolumes[0].secret.secretName=more",
  "extraVolumeMounts[0].name=more,extraVolumeMounts[0].mountPath=/more",
  "persistence.artifacts.enabled=true",
);
const everything = set(
  "existingSecret=mine",
  "flags.retention=720h",
  "image.pullSecrets[0].name=registry",
  "nodeSelector.disk=nvme",
  "persistence.storageClass=fast",
  "podAnnotations.team=payments",
  "tls.secretName=certificate",
  "tolerations[0].operator=Exists",
);

it("passes helm lint", async (context) => {
  const run = await helm(context);
  await run("lint", "--strict", chart);
});

it("fits the schemas of Kubernetes with each set of values", async (context) => {
  const run = await helm(context);
  const sets = { default: [], "one-node": set("replicas=1"), all: [...everything, ...moreOfCodeq], codeq: ofCodeq };
  const files: string[] = [];
  for (const [name, values] of Object.entries(sets)) {
    files.push(join(folder, `${name}.yaml`));
    writeFileSync(files.at(-1)!, await run("template", "corvo", chart, ...values));
  }
  // 1.27 is the oldest version that the chart supports.
  for (const version of scaled(["1.27"], ["1.27", "1.37"]))
    await lint("python3", "-m", "kubernetes_validate", "--strict", "--kubernetes-version", version, ...files);
});

it.for([
  ["two nodes, of which neither may fail", "replicas=2", "replicas"],
  ["a flag that the chart sets", "flags.raft-bind=:9000", "raft-bind"],
  ["a misspelled value", "persistance.size=1Gi", "persistance"],
])("rejects %s", async ([, value, named], context) => {
  const run = await helm(context);
  await expect(run("template", "corvo", chart, ...set(value))).rejects.toThrow(named);
});

it("applies the values of codeQ's chart", async (context) => {
  const run = await helm(context);
  const objects = parseAllDocuments(await run("template", "corvo", chart, ...ofCodeq, ...moreOfCodeq));
  const of = (kind: string, name = "tasks") =>
    objects.map((one) => one.toJS()).find((one) => one.kind === kind && one.metadata.name === name);
  const { replicas, template } = of("StatefulSet").spec;
  const [container] = template.spec.containers;
  expect([replicas, container.args]).toEqual([5, expect.arrayContaining(["--expect=5"])]);
  expect(template.metadata.annotations).toHaveProperty(["checksum/codeq"]);
  expect(template.spec).toMatchObject({
    serviceAccountName: of("ServiceAccount").metadata.name,
    imagePullSecrets: [{ name: "other" }],
    securityContext: { runAsUser: 1234, runAsNonRoot: true },
    affinity: { podAntiAffinity: {} },
  });
  expect(container.env).toEqual(
    expect.arrayContaining([
      { name: "A", value: "b" },
      { name: "LOCAL_ARTIFACTS_DIR", value: "/artifacts" },
    ]),
  );
  const names = (list: { name: string }[]): string[] => list.map(({ name }) => name);
  expect(names(template.spec.volumes)).toEqual(["tmp", "codeq", "artifacts", "more"]);
  expect(names(container.volumeMounts)).toEqual(["data", ...names(template.spec.volumes)]);
  expect(of("PersistentVolumeClaim", "tasks-artifacts").spec.accessModes).toEqual(["ReadWriteMany"]);
  expect([of("Service").spec.type, of("Service").spec.ports[0].port]).toEqual(["NodePort", 80]);
  expect(of("Ingress").spec.rules[0].http.paths).toMatchObject([
    { path: "/v1/codeq", backend: { service: { name: "tasks" } } },
  ]);
});

it("keeps password and cluster key in an upgrade", async (context) => {
  const run = await helm(context);
  const data = { "admin-password": "b2xk", "cluster-key": "a2V5" };
  const annotations = { "meta.helm.sh/release-name": "jobs", "meta.helm.sh/release-namespace": "default" };
  const labels = { "app.kubernetes.io/managed-by": "Helm" };
  const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "jobs-corvo", labels, annotations }, data };
  const upgraded = async (objects: Record<string, unknown>): Promise<typeof data> => {
    const kubeconfig = join(folder, "kubeconfig");
    writeFileSync(kubeconfig, accessTo(await kubernetesApi(objects)));
    const flags = ["--kubeconfig", kubeconfig, "--dry-run=server", "--disable-openapi-validation"];
    return parse(await run("template", "jobs", chart, ...flags, "--show-only", "templates/secret.yaml")).data;
  };
  expect(await upgraded({ "/api/v1/namespaces/default/secrets/jobs-corvo": secret })).toEqual(data);
  const fresh = await upgraded({});
  expect(Buffer.from(fresh["cluster-key"], "base64").toString()).toMatch(/^[0-9a-f]{64}$/);
  expect(Buffer.from(fresh["admin-password"], "base64").toString()).toMatch(/^\w{32}$/);
});

function accessTo(server: string): string {
  const name = "test";
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name, cluster: { server } }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    users: [{ name, user: {} }],
    "current-context": name,
  });
}
