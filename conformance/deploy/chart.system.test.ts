import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { limits } from "@corvo/protocol";
import { expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { readFlags } from "../../packages/cli/src/commands/server.js";
import { resolveServerOptions, serverFlags } from "../../server/src/index.js";
import { cleanUps } from "../../server/test/clean-up.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { withoutSearch } from "../../server/test/small-files.js";
import { scaled } from "../../tools/scale.js";
import { installCorvo } from "../corvo-command.js";
import { alertRules, type RuleFile, readText } from "./monitoring.js";
import { helm, lint, prometheusProgram, root, run as runProgram } from "./programs.js";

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
  "backup.enabled=true,backup.storageClass=cheap",
  "existingSecret=mine",
  "flags.retention=720h",
  "image.pullSecrets[0].name=registry",
  "nodeSelector.disk=nvme",
  "persistence.storageClass=fast",
  "podAnnotations.team=payments",
  "tls.secretName=certificate,tls.clientSecretName=client",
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
  [
    "an unknown alert",
    "monitoring.rules.enabled=true,monitoring.rules.disabled={CorvoNode}",
    "no alert named CorvoNode",
  ],
  [
    "a backup job that mutual TLS would lock out",
    "backup.enabled=true,flags.tls-client-ca=/tls/ca.crt",
    "tls.clientSecretName",
  ],
  ["a ServiceMonitor without a key", "monitoring.serviceMonitor.enabled=true", "keySecret"],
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

it("passes the numbers of a values file to the server as they were written", async (context) => {
  const run = await helm(context);
  const file = join(folder, "numbers.yaml");
  writeFileSync(
    file,
    "flags: {max-payload-size: 1048576, retention-max-bytes: 200000000000, durable: true, retention: 3d}",
  );
  const { spec } = parse(
    await run("template", "corvo", chart, "-f", file, "--show-only", "templates/statefulset.yaml"),
  );
  expect(spec.template.spec.containers[0].args.slice(-4)).toEqual([
    "--durable=true",
    "--max-payload-size=1048576",
    "--retention=3d",
    "--retention-max-bytes=200000000000",
  ]);
});

it("turns on continuous backup with flags that the server accepts", async (context) => {
  const run = await helm(context);
  const render = (more: string) =>
    run(
      "template",
      "corvo",
      chart,
      ...set("continuousBackup.url=s3://acme/corvo,continuousBackup.restoreIfEmpty=true", more),
    );
  await expect(render("replicas=3")).rejects.toThrow("a single replica");
  await expect(render("replicas=1")).rejects.toThrow("CORVO_BACKUP_KEY");
  // With --reuse-values, an older release lacks the defaults, as it does here with null.
  expect(await run("template", "corvo", chart, ...set("continuousBackup=null"))).not.toContain("--backup-");
  const values = "replicas=1,continuousBackup.existingSecret=keys,continuousBackup.interval=null";
  const objects = parseAllDocuments(await render(values)).map((one) => one.toJS());
  const [{ args, envFrom }] = objects.find(({ kind }) => kind === "StatefulSet").spec.template.spec.containers;
  expect(envFrom).toEqual([{ secretRef: { name: "keys" } }]);
  const given = readFlags(
    serverFlags,
    args.slice(1).map((arg: string) => arg.replace("$(POD_NAME)", "corvo-0")),
  );
  const { backup, cluster } = resolveServerOptions(given, { CORVO_BACKUP_KEY: "ab".repeat(32) });
  expect([backup?.url, backup?.restoresIfEmpty, cluster.peerPortGiven]).toEqual(["s3://acme/corvo", true, false]);
});

it("scrapes the nodes of its release, and installs rules for them only", async (context) => {
  const run = await helm(context);
  const values = set(
    "fullnameOverride=tasks,tls.secretName=certificate,tls.clientSecretName=client",
    "monitoring.serviceMonitor.enabled=true,monitoring.serviceMonitor.labels.release=stack",
    "monitoring.serviceMonitor.keySecret=metrics",
    "monitoring.rules.enabled=true,monitoring.rules.disabled={CorvoBackupOld}",
    "monitoring.rules.runbookUrl=https://wiki.example/PAGE.html",
  );
  const rendered = await run("template", "corvo", chart, "--namespace", "shop", ...values);
  const objects = parseAllDocuments(rendered).map((one) => one.toJS());
  const all = (kind: string) => objects.filter((one) => one.kind === kind);

  const [{ metadata, spec }] = all("ServiceMonitor");
  const [endpoint] = spec.endpoints;
  const selected = all("Service").filter((service) =>
    Object.entries(spec.selector.matchLabels).every(([name, value]) => service.metadata.labels[name] === value),
  );
  expect(metadata.labels.release).toBe("stack");
  expect(selected).toMatchObject([{ spec: { publishNotReadyAddresses: true, ports: [{ name: endpoint.port }, {}] } }]);
  expect(endpoint).toMatchObject({ scheme: "https", tlsConfig: { serverName: "tasks.shop" } });
  expect([endpoint.tlsConfig.cert.secret, endpoint.tlsConfig.keySecret]).toEqual([
    { name: "client", key: "tls.crt" },
    { name: "client", key: "tls.key" },
  ]);
  expect(endpoint.relabelings[0]).toMatchObject({ targetLabel: "job", replacement: "tasks" });
  expect(endpoint.authorization.credentials).toEqual({ name: "metrics", key: "api-key" });

  const file: RuleFile = all("PrometheusRule")[0].spec;
  const rules = file.groups.flatMap((group) => group.rules);
  const expected = alertRules.map(({ alert }) => alert).filter((alert) => alert !== "CorvoBackupOld");
  expect(rules.map(({ alert }) => alert)).toEqual(expected);
  for (const selector of rules.flatMap(({ expr }) => expr.match(/\{.*?\}/g)))
    expect(selector).toMatch(/^\{job="tasks", namespace="shop"[,}]/);
  expect([rules[0], rules.at(-1)!].map(({ annotations }) => annotations.runbook_url)).toEqual([
    "https://wiki.example/troubleshooting.html#no-leader",
    "https://wiki.example/troubleshooting-jobs.html#workers-are-crashing",
  ]);
  writeFileSync(join(folder, "rules.json"), JSON.stringify(file));
  await runProgram(await prometheusProgram(context, "promtool"), ["check", "rules", join(folder, "rules.json")]);
});

it("the backup job saves a backup, and deletes the oldest only if that succeeds", async (context) => {
  const run = await helm(context);
  const values = [...set("backup.enabled=true,backup.keep=2"), "--show-only", "templates/backup.yaml"];
  const objects = parseAllDocuments(await run("template", "corvo", chart, ...values)).map((one) => one.toJS());
  const cronJob = objects.find(({ kind }) => kind === "CronJob");
  const [program, ...args] = cronJob.spec.jobTemplate.spec.template.spec.containers[0].command;
  const server = await serveInRealTime({ ...withoutSearch, "admin-password": "the password" });
  await installCorvo(join(folder, "corvo"));
  const cwd = join(folder, "backups");
  const old = ["corvo-20200101T030000Z.backup", "corvo-20200102T030000Z.backup"];
  mkdirSync(cwd);
  for (const name of old) writeFileSync(join(cwd, name), "");
  const env = { PATH: `${folder}:${process.env.PATH}`, HOME: folder, CORVO_SERVER: server.url };
  const backUp = (key: string) => runProgram(program, args, { cwd, env: { ...env, CORVO_API_KEY: key } });

  await expect(backUp("wrong")).rejects.toThrow();
  expect(readdirSync(cwd)).toEqual(old);
  await backUp("the password");
  expect(readdirSync(cwd)).toEqual([old[1], expect.stringMatching(/^corvo-\d{8}T\d{6}Z\.backup$/)]);
});

it("has volumes that hold 100 small jobs a second for the server's default retention", () => {
  const { persistence, backup } = parse(readText("deploy/helm/corvo/values.yaml"));
  const jobBytes = Number(/takes about (\d+) bytes of disk space/.exec(readText("docs/operations/sizing.md"))![1]);
  const gib = (100 * jobBytes * limits.retentionMsDefault) / 1000 / 2 ** 30;
  expect(0.85 * Number.parseInt(persistence.size, 10)).toBeGreaterThan(gib);
  expect(Number.parseInt(backup.size, 10)).toBeGreaterThan((backup.keep + 1) * gib);
});
