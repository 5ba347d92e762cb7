// Follows docs/operations/kubernetes.md with the page's own values and commands, against a real Kubernetes API server.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startKubernetes } from "./kubernetes-api.js";
import { readText } from "./monitoring.js";
import { root } from "./programs.js";

const page = readText("docs/operations/kubernetes.md");
const blocks = Array.from(page.matchAll(/^```.+\n([^`]*)^```/gm), ([, code]) => code);
const blockWith = (text: string): string => blocks.find((code) => code.includes(text))!;
// No pod runs, so Helm would wait for ever.
const install = /^helm install .*/m.exec(page)![0].replace(" --wait", "");
const upgrade = /`(helm upgrade [^`]+)`/.exec(page)![1];

test("the chart can be installed, upgraded, enlarged and uninstalled as documented", {
  timeout: 900_000,
}, async (context) => {
  const folder = temporaryDirectory();
  const { packOperatorFiles } = await import(`${root}tools/pack/release.mjs`);
  await packOperatorFiles(folder);
  const shell = await startKubernetes(context, folder);
  const save = (name: string, content: object) => writeFileSync(join(folder, name), JSON.stringify(content));
  const list = async (kind: string, field: string) =>
    (await shell(`kubectl get ${kind} -o jsonpath='{.items[*].${field}}'`)).match(/\S+/g);
  const eventually = (kind: string, field: string) => expect.poll(() => list(kind, field), { interval: 500 });
  const secrets = async () => JSON.parse(await shell("kubectl get secret corvo -o json")).data;
  const values = parse(blockWith("persistence:"));
  save("values.yaml", values);
  save("class.json", {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name: values.persistence.storageClass },
    provisioner: "storage.example/disks",
    allowVolumeExpansion: true,
  });
  await shell("kubectl create -f class.json");
  await shell("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");

  await shell(install);
  await eventually("pods", "metadata.name").toEqual(["corvo-0", "corvo-1", "corvo-2"]);
  const pods = await list("pods", "metadata.uid");
  const generated = await secrets();
  expect(atob(generated["cluster-key"])).toMatch(/^[0-9a-f]{64}$/);
  expect(atob(generated["admin-password"])).toMatch(/^\w{32}$/);
  await shell(upgrade);

  // Only a claim that a storage driver has bound can grow.
  await shell(`kubectl patch $(kubectl get pvc -o name) --subresource=status -p '{"status": {"phase": "Bound"}}'`);
  values.persistence.size = "100Gi";
  save("values.yaml", values);
  await expect(shell(upgrade)).rejects.toThrow("updates to statefulset spec");
  await shell(blockWith("--cascade=orphan"));
  await eventually("pods", "metadata.ownerReferences[0].name").toEqual(["corvo", "corvo", "corvo"]);
  expect(await list("pods", "metadata.uid")).toEqual(pods);

  const more = {
    replicas: 5,
    backup: { enabled: true, size: "1Ti" },
    ingress: { enabled: true },
    tls: { secretName: "certificate" },
  };
  save("values.yaml", { ...values, ...more });
  await shell(upgrade);
  const sizes = ["1Ti", ...Array(5).fill("100Gi")];
  await eventually("pvc", "spec.resources.requests.storage").toEqual(sizes);

  await shell("helm uninstall corvo");
  await eventually("pods", "metadata.name").toBeNull();
  expect(await list("pvc", "metadata.deletionTimestamp")).toBeNull();
  expect(await list("pvc", "spec.resources.requests.storage")).toEqual(sizes);
  expect(await secrets()).toEqual(generated);
});
