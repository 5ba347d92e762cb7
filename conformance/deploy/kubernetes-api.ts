// Runs a real Kubernetes control plane on the loopback interface: etcd, the API server, and the controllers that create and
// adopt a StatefulSet's pods. There is no scheduler and no kubelet, so pods are created but never run.
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { ServerProcess } from "../../server/test/process.js";
import { freePort } from "../test/cluster/nodes.js";
import { kubernetesPath, run } from "./programs.js";

/** Starts the control plane in `folder`, and returns a function that runs a script there with `helm` and `kubectl`. */
export async function startKubernetes(
  context: TestContext,
  folder: string,
): Promise<(script: string) => Promise<string>> {
  const options = {
    cwd: folder,
    env: { PATH: await kubernetesPath(context), HOME: folder, KUBECONFIG: join(folder, "kubeconfig") },
  };
  const shell = async (script: string) => (await run("sh", ["-ec", script], options)).stdout;
  const succeeds = (script: string) =>
    expect.poll(() => shell(script), { interval: 1000, timeout: 180_000 }).toBeDefined();
  const start = (command: string): ServerProcess => {
    const [program, ...args] = command.split(/\s+/);
    const started = new ServerProcess(
      spawn(program, args, { ...options, stdio: ["ignore", "ignore", "pipe"] }),
      folder,
    );
    cleanUps.push(() => started.signal("SIGKILL"));
    return started;
  };

  const port = await freePort(3);
  const [etcd, etcdPeer] = [port + 1, port + 2].map((one) => `http://127.0.0.1:${one}`);
  await start(
    `etcd --unsafe-no-fsync --listen-client-urls=${etcd} --advertise-client-urls=${etcd} --listen-peer-urls=${etcdPeer}`,
  ).line(/ready to serve client requests/);

  const token = randomUUID();
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(join(folder, "accounts.key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(folder, "tokens.csv"), `${token},admin,1,system:masters\n`);
  start(`kube-apiserver --etcd-servers=${etcd} --bind-address=127.0.0.1 --secure-port=${port} --cert-dir=certificates
    --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --service-cluster-ip-range=10.0.0.0/24
    --token-auth-file=tokens.csv --service-account-issuer=https://kubernetes.example
    --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key`);
  await shell(`
    kubectl config set-cluster test --server=https://127.0.0.1:${port} --insecure-skip-tls-verify
    kubectl config set-credentials admin --token=${token}
    kubectl config set-context test --cluster=test --user=admin
    kubectl config use-context test`);
  await succeeds("kubectl get --raw /readyz");
  start(`kube-controller-manager --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false
    --controllers=statefulset,garbagecollector,serviceaccount`);
  await succeeds("kubectl get serviceaccount default");
  return shell;
}
