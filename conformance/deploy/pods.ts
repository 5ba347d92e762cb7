// Does the kubelet's part for a rendered chart: it resolves a pod's variables and Secrets, and sends its probes.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import { parseAllDocuments } from "yaml";
import { Authority } from "../../server/test/certificates.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { type Container, send } from "./containers.js";
import { helm, root } from "./programs.js";

const probeNames = ["startupProbe", "livenessProbe", "readinessProbe"] as const;

/** The fields of a pod's specification that the tests use. */
interface PodSpec {
  securityContext: { runAsUser: number; runAsGroup: number; fsGroup: number };
  volumes: { name: string; secret?: { secretName: string; items?: { key: string; path: string }[] } }[];
  containers: ({
    command?: string[];
    args?: string[];
    workingDir?: string;
    env: { name: string; value?: string; valueFrom?: { secretKeyRef?: { key: string } } }[];
    ports: { name: string; containerPort: number }[];
    volumeMounts: { name: string; mountPath: string }[];
    lifecycle: { preStop: { exec: { command: string[] } } };
  } & Record<(typeof probeNames)[number], { httpGet: { path: string; port: string; scheme?: string } }>)[];
}

export interface Pod extends Required<Container> {
  spec: PodSpec;
}

/** The values for mutual TLS in docs/operations/kubernetes.md, with the backup job. */
export const mutualTls =
  "tls.secretName=corvo-tls,tls.clientSecretName=corvo-client-tls,flags.tls-client-ca=/tls/ca.crt,backup.enabled=true";

/** Renders the chart with the arguments of `--set`. `clientTls` has the options with which a client can connect. */
export async function renderPods(context: TestContext, values: string) {
  const manifests = await (await helm(context))("template", "corvo", join(root, "deploy/helm/corvo"), "--set", values);
  const objects = parseAllDocuments(manifests).map((document) => document.toJS());
  const find = (wanted: string) => objects.find(({ kind }) => kind === wanted);
  const { metadata, spec: statefulSet } = find("StatefulSet");
  const service = `${metadata.name}.default`;
  const domain = `${statefulSet.serviceName}.default.svc.cluster.local`;

  const authority = new Authority();
  const issue = (name: string, hosts?: string): Record<string, Buffer> => {
    const { cert, key } = authority.sign(name, 2, hosts);
    return { "ca.crt": authority.pem, "tls.crt": readFileSync(cert), "tls.key": readFileSync(key) };
  };
  const client = issue("client");
  const tlsSecrets: Record<string, typeof client> = {
    "corvo-tls": issue("server", `DNS:${service},DNS:*.${domain}`),
    "corvo-client-tls": client,
  };

  function podOf(spec: PodSpec, podName: string, hosts: string[]): Pod {
    const [{ args = [], env, volumeMounts }] = spec.containers;
    const variables = env.map(({ name, value, valueFrom }) => [
      name,
      value ?? (valueFrom?.secretKeyRef ? atob(find("Secret").data[valueFrom.secretKeyRef.key]) : podName),
    ]);
    const secrets: Record<string, string> = {};
    for (const { name, mountPath } of volumeMounts) {
      const secret = spec.volumes.find((volume) => volume.name === name)?.secret;
      if (secret === undefined) continue;
      const entries = tlsSecrets[secret.secretName];
      secrets[mountPath] = join(temporaryDirectory(), name);
      mkdirSync(secrets[mountPath]);
      for (const { key, path } of secret.items ?? Object.keys(entries).map((key) => ({ key, path: key })))
        writeFileSync(join(secrets[mountPath], path), entries[key]);
    }
    const expanded = args.map((arg) => arg.replaceAll("$(POD_NAME)", podName));
    return { spec, hosts, secrets, args: expanded, env: Object.fromEntries(variables) };
  }

  const names = Array.from({ length: statefulSet.replicas }, (_, i) => `${metadata.name}-${i}`);
  return {
    nodes: names.map((name) => podOf(statefulSet.template.spec, name, [service, domain, `${name}.${domain}`])),
    backupJob: () => podOf(find("CronJob").spec.jobTemplate.spec.template.spec, "backup", []),
    clientTls: { servername: service, ca: authority.pem, cert: client["tls.crt"], key: client["tls.key"] },
  };
}

/** Returns the names of the probes that fail. The kubelet has no client certificate, and accepts that of any server. */
export async function failingProbes({ spec }: Pod, host: string): Promise<string[]> {
  const [container] = spec.containers;
  const failing: string[] = [];
  for (const probe of probeNames) {
    const { path, port, scheme = "HTTP" } = container[probe].httpGet;
    const { containerPort } = container.ports.find(({ name }) => name === port)!;
    const response = await send(`${scheme}://${host}:${containerPort}${path}`, { rejectUnauthorized: false });
    if (response?.status !== 200) failing.push(probe);
  }
  return failing;
}
