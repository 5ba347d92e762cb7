import { expect } from "vitest";
import { leaderOf, threeVoters, voting } from "../../test/cluster/nodes.js";
import { joining } from "../cluster.js";
import { until } from "../reader.js";
import { type Check, type GuideSection, line, ours } from "../row.js";

const operating = "operating.md";
const hasMetric =
  (...names: string[]): Check =>
  async (reader) => {
    await reader.job("completed");
    for (const name of names) expect([name, await reader.metric(name)]).toEqual([name, expect.any(Number)]);
  };

export const operatingLines: readonly GuideSection[] = [
  {
    guide: operating,
    title: "Running",
    lines: [
      line("corvo server", "runs a single node that keeps its data", async (reader, text) => {
        const first = await reader.serve(text, { CORVO_DATA_DIR: "data/plain" });
        const id = await first.rest.add("kept");
        await first.process.signal("SIGTERM");
        const again = await reader.serve(text, { CORVO_DATA_DIR: "data/plain" });
        expect((await again.rest.get(`jobs/${id}`)).status).toBe(200);
        await again.process.signal("SIGTERM");
      }),
      line("POST /api/v1/cluster/join", "how nodes join", async (reader) => {
        const command =
          "corvo server --bootstrap=false --join http://leader:8080 --node-id second --data-dir data/member";
        const { first } = await joining(reader, command);
        const { nodes } = (await first.rest.get("cluster/status")).json;
        expect(nodes.map(({ id }: { id: string }) => id)).toEqual(["first", "second"]);
      }),
      line("three nodes bear the loss of one", "the recommended size", async () => {
        const [first, ...others] = await threeVoters();
        const id = await first.rest.add("kept");
        await first.kill();
        await leaderOf(others);
        for (const { rest } of others) expect((await rest.get(`jobs/${id}`)).status).toBe(200);
        await others[0].rest.add("kept");
      }),
      line("stop, upgrade, restart, wait, repeat", "upgrades node by node", async () => {
        const nodes = await threeVoters();
        const id = await nodes[0].rest.add("kept");
        for (const node of nodes) {
          expect(await node.process.signal("SIGTERM")).toBe(0);
          await node.start();
          await voting(nodes);
        }
        for (const { rest } of nodes) expect((await rest.get(`jobs/${id}`)).status).toBe(200);
      }),
      line("log replay, snapshot restore, state reconstruction", "what a start does", async (reader) => {
        const flags = "--data-dir data/replayed --snapshot-threshold 20";
        const first = await reader.serve(`corvo server ${flags}`);
        for (let i = 0; i < 50; i++) await first.rest.add("q");
        await until(async () => Number(await reader.metric("corvo_raft_snapshot_latest_index", first.rest)) > 0);
        await first.rest.add("q");
        await first.process.signal("SIGKILL");
        const again = await reader.serve(`corvo server ${flags}`);
        expect((await again.rest.get("queues")).json).toEqual([expect.objectContaining({ name: "q", pending: 51 })]);
        await again.process.signal("SIGTERM");
      }),
      line(
        "copy snapshot files periodically; start node with snapshot",
        "brings the live jobs back; a backup has finished ones, too",
        async (reader) => {
          const { process, rest } = await reader.serve("corvo server --data-dir data/source --snapshot-threshold 20");
          for (let i = 0; i < 50; i++) await rest.add("q");
          await until(async () => Number(await reader.metric("corvo_raft_snapshot_latest_index", rest)) >= 40);
          await reader.type("mkdir data/copied && cp -r data/source/snapshots data/copied");
          await process.signal("SIGTERM");
          const copy = await reader.serve("corvo server --data-dir data/copied");
          const [queue] = (await copy.rest.get("queues")).json;
          expect(queue.name).toBe("q");
          expect(queue.pending).toBeGreaterThan(10);
          await copy.process.signal("SIGTERM");
        },
      ),
      line("SIGTERM drains cleanly", "how a container ends", async (reader) => {
        const { process } = await reader.serve("corvo server --data-dir data/drained");
        expect(await process.signal("SIGTERM")).toBe(0);
      }),
    ],
  },
  {
    guide: operating,
    title: "Watching",
    lines: [
      ours(
        "the HTTP status is always 200, and `status` in the body says whether the node is healthy; use `/readyz` for probes",
        "GET /healthz",
        "well: reachable, storage available, the cluster talks",
        async (reader, text) => {
          expect((await reader.ask(text)).json).toMatchObject({ status: "ok", leader: true });
        },
      ),
      line("tracing", "spans go to an OpenTelemetry collector", async (reader) => {
        expect(await reader.type("corvo server --help")).toContain("--otel-endpoint");
      }),
      line("queue depth", "a metric", hasMetric("corvo_queue_jobs")),
      line(
        "lifecycle latency",
        "a metric",
        hasMetric("corvo_job_waiting_seconds_count", "corvo_job_running_seconds_count"),
      ),
      line("apply queue backlog", "a metric", hasMetric("corvo_raft_apply_pending")),
      line("Raft apply latency", "a metric", hasMetric("corvo_raft_apply_time_seconds_count")),
      line("disk usage", "a metric", hasMetric("corvo_disk_free_bytes")),
      line("CPU usage", "a metric", hasMetric("process_cpu_seconds_total")),
    ],
  },
  {
    guide: operating,
    title: "Load and access",
    lines: [
      line("clients receive retry hints", "when the server is overloaded", async (reader) => {
        const { process, rest } = await reader.serve(
          "corvo server --data-dir data/limited --rate-limit-write-rps 1 --rate-limit-write-burst 1",
        );
        const answers = await Promise.all(Array.from({ length: 20 }, () => rest.post("enqueue", { queue: "q" })));
        expect(Number(answers.find(({ status }) => status === 429)?.headers["retry-after"])).toBeGreaterThan(0);
        await process.signal("SIGTERM");
      }),
      line("keys are hashed at rest and shown once", "when they are made", async (reader) => {
        const { process, rest } = await reader.serve("corvo server --data-dir data/keys", {
          CORVO_ADMIN_PASSWORD: "a-password-of-the-guides",
        });
        const admin = { "x-api-key": "a-password-of-the-guides" };
        const { api_key } = (await rest.post("auth/keys", { name: "n", role: "admin" }, admin)).json;
        expect((await rest.get("queues", { "x-api-key": api_key })).status).toBe(200);
        expect((await rest.get("auth/keys", admin)).text).not.toContain(api_key);
        await process.signal("SIGTERM");
        expect((await reader.attempt(`grep -rqa ${api_key} data/keys`)).code).toBe(1);
      }),
      line("rotate keys regularly", "an old key ends when it is deleted", async (reader) => {
        const { process, rest } = await reader.serve("corvo server --data-dir data/rotated", {
          CORVO_ADMIN_PASSWORD: "a-password-of-the-guides",
        });
        const admin = { "x-api-key": "a-password-of-the-guides" };
        const { api_key } = (await rest.post("auth/keys", { name: "old", role: "worker" }, admin)).json;
        const [{ key_hash }] = (await rest.get("auth/keys", admin)).json;
        await rest.call("DELETE", "auth/keys", { key_hash }, admin);
        expect((await rest.get("jobs/x", { "x-api-key": api_key })).status).toBe(401);
        await process.signal("SIGTERM");
      }),
    ],
  },
];
