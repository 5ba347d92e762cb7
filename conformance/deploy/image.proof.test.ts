// Builds deploy/Dockerfile, and runs the image as Docker and as the chart would. Each container has its own network,
// mounts and process IDs, a read-only root file system, and no privileges.
import { spawn } from "node:child_process";
import { appendFileSync, chownSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { ServerProcess } from "../../server/test/process.js";
import { canMakeMachines, type Machine, makeMachines } from "../test/cluster/machines.js";
import { buildImage, type Image } from "./build-image.js";
import { send } from "./containers.js";
import { failingProbes, mutualTls, type Pod, renderPods } from "./pods.js";
import { run } from "./programs.js";

interface Sandbox {
  machine: Machine;
  /** The user and the group, as in `10001:10001`. */
  user: string;
  env: Record<string, string>;
  /** Folders of this machine, by their paths in the container. */
  mounts: Record<string, string>;
  workingDir?: string;
}

let image: Image;

/** Returns the arguments of `env` that run a command in a container. */
function inContainer({ machine, user, env, mounts, workingDir = "/" }: Sandbox, command: readonly string[]): string[] {
  for (const path of Object.keys(mounts)) mkdirSync(join(image.files, path), { recursive: true });
  const script = [
    `mount --bind -o ro ${image.files} ${image.files}; cd ${image.files}`,
    "mount -t proc proc proc; mount --rbind /dev dev",
    ...Object.entries(mounts).map(([path, folder]) => `mount --bind ${folder} .${path}`),
    'exec chroot . "$@"',
  ];
  const [uid, gid] = user.split(":");
  const variables = [...image.config.Env, "HOME=/", ...Object.entries(env).map((entry) => entry.join("="))];
  return [
    machine.prefix,
    ["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", script.join("\n"), "sh"],
    `setpriv --reuid=${uid} --regid=${gid} --clear-groups --no-new-privs --bounding-set=-all --pdeathsig=keep`.split(
      " ",
    ),
    ["env", "--ignore-environment", `--chdir=${workingDir}`, ...variables, ...command],
  ].flat();
}

const exec = async (sandbox: Sandbox, command: readonly string[]): Promise<string> =>
  (await run("env", inContainer(sandbox, command))).stdout;

const checkHealth = (sandbox: Sandbox) => exec(sandbox, image.config.Healthcheck.Test.slice(1));

/** Starts the image's entry point, and resolves when it serves. `stop` resolves with its exit code. */
async function start(sandbox: Sandbox, args: readonly string[]) {
  const child = spawn("env", inContainer(sandbox, [...image.config.Entrypoint, ...args]));
  const server = new ServerProcess(child, sandbox.mounts["/data"]);
  let stop = (signal: NodeJS.Signals) => server.signal(signal);
  cleanUps.push(() => server.gone || stop("SIGKILL"));
  await server.line(/corvo server ready/);
  const pid = Number((await run("pgrep", ["--parent", `${child.pid}`])).stdout);
  stop = (signal) => {
    process.kill(pid, signal);
    return server.exit;
  };
  expect(readFileSync(`/proc/${pid}/status`, "utf8")).toMatch(/^Uid:\t10001\t.*^NSpid:[\t\d]+\t1$.*^CapEff:\t0+$/ms);
  expect(readFileSync(`/proc/${pid}/mounts`, "utf8")).toMatch(/^\S+ \/ \S+ ro,/m);
  return { stop };
}

/** Gives a pod its volumes. As in Kubernetes, they belong to root and to the pod's `fsGroup`. */
async function schedule({ spec, env, secrets }: Pod, machine: Machine): Promise<Sandbox> {
  const { runAsUser, runAsGroup, fsGroup } = spec.securityContext;
  const [{ volumeMounts, workingDir }] = spec.containers;
  const mounts = { ...secrets };
  for (const { name, mountPath } of volumeMounts.filter(({ mountPath }) => !(mountPath in secrets))) {
    mounts[mountPath] = name === "data" ? machine.disk.path : temporaryDirectory();
    await run("chgrp", ["-R", `${fsGroup}`, mounts[mountPath]]);
    await run("chmod", ["-R", "g+rwxs", mounts[mountPath]]);
  }
  return { machine, user: `${runAsUser}:${runAsGroup}`, env, mounts, workingDir };
}

describe.runIf(await canMakeMachines())("the image", () => {
  beforeAll(async () => {
    image = await buildImage(temporaryDirectory());
    appendFileSync(join(image.files, "etc/hosts"), "127.0.0.1 localhost\n");
  });

  test("serves with its default command, and is healthy until it stops", async () => {
    const [machine] = makeMachines(1, temporaryDirectory(), 1);
    // Docker gives a new volume the owner of the image's folder.
    const volume = temporaryDirectory();
    const { uid, gid } = statSync(join(image.files, "data"));
    chownSync(volume, uid, gid);
    const sandbox = { machine, user: image.config.User, env: {}, mounts: { "/data": volume } };
    const server = await start(sandbox, image.config.Cmd);
    await checkHealth(sandbox);
    await exec(sandbox, ["corvo", "enqueue", "payments", "{}"]);
    expect(await server.stop("SIGTERM")).toBe(0);
    await expect(checkHealth(sandbox)).rejects.toMatchObject({ code: 1 });
  });

  test("runs the chart with mutual TLS through a rolling restart, a crash and a backup", async (context) => {
    const { nodes, backupJob, clientTls } = await renderPods(context, mutualTls);
    const machines = makeMachines(nodes.length + 1, temporaryDirectory(), 1);
    const hosts = nodes.map(({ hosts }, i) => `${machines[i].host} ${hosts.join(" ")}\n`);
    appendFileSync(join(image.files, "etc/hosts"), hosts.join(""));
    const pods = await Promise.all(nodes.map((node, i) => schedule(node, machines[i])));
    const job = backupJob();
    const client = await schedule(job, machines.at(-1)!);
    const corvo = async (line: string) => JSON.parse(await exec(client, ["corvo", ...line.split(" "), "-o", "json"]));

    const ids: string[] = [];
    async function enqueueWhenReady(): Promise<void> {
      for (const [i, node] of nodes.entries())
        await expect.poll(() => failingProbes(node, machines[i].host), { interval: 500 }).toEqual([]);
      await corvo("cluster status --wait --voters 3");
      ids.push((await corvo("enqueue payments {}")).job_id);
    }
    const startNode = (i: number) => start(pods[i], nodes[i].args);
    const servers = await Promise.all(nodes.map((_, i) => startNode(i)));
    await enqueueWhenReady();

    for (const [i, { spec }] of nodes.entries()) {
      await checkHealth(pods[i]);
      await exec(pods[i], spec.containers[0].lifecycle.preStop.exec.command);
      expect(await servers[i].stop("SIGTERM")).toBe(0);
      servers[i] = await startNode(i);
      await enqueueWhenReady();
    }

    // Every server has process ID 1, so a lock that a crash leaves behind seems to belong to a running process.
    await Promise.all(servers.map(({ stop }) => stop("SIGKILL")));
    await Promise.all(nodes.map((_, i) => startNode(i)));
    await enqueueWhenReady();

    const options = { ...clientTls, headers: { "x-api-key": job.env.CORVO_API_KEY } };
    for (const { machine } of pods) {
      const call = (path: string, body?: object) => send(`https://${machine.host}:8080${path}`, options, body);
      const search = async () => (await call("/api/v1/jobs/search", { queue: "payments" }))?.text;
      for (const id of ids) await expect.poll(search, { interval: 500 }).toContain(id);
      expect(await call("/ui/")).toMatchObject({ status: 200, text: expect.stringContaining("<html") });
    }

    await exec(client, job.spec.containers[0].command!);
    expect(readdirSync(client.mounts["/backups"])).toEqual([expect.stringMatching(/^corvo-\w+\.backup$/)]);
  });
});
