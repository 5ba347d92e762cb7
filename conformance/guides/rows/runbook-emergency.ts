import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { joining } from "../cluster.js";
import { type Check, type GuideLine, type GuideSection, line, ours } from "../row.js";

const runbook = "runbook.md";
const bundle = fileURLToPath(new URL("../../../server/dist/server.mjs", import.meta.url));

/**
 * The cause cannot be produced from the outside; tests of the server do that. This only checks that the message exists.
 */
const message = (text: string, says: string): GuideLine =>
  line(`"${text}"`, says, async () => {
    expect(readFileSync(bundle, "utf8").replaceAll("\\\n", "")).toContain(text);
  });

/** Takes a profile with the guide's curl command, and reads it as the guide does. */
const profile = (text: string, file: string, sample: RegExp): GuideLine =>
  line(text, "a profile that go tool pprof reads", async (reader) => {
    await reader.type(text, { "seconds=30": "seconds=1" });
    expect(await reader.type(`go tool pprof -top ${file}`)).toMatch(sample);
  });

const opens: Check = async (reader, text) => {
  // The web interface runs until it is stopped. This reads the same file as a text report.
  expect(await reader.type(text, { "-http=:8081": "-raw" })).toMatch(/^PeriodType|^Samples:/m);
};

export const runbookEmergency: readonly GuideSection[] = [
  {
    guide: runbook,
    title: "Log messages",
    lines: [
      message("sqlite mirror queue full; dropping mirror update", "the SQLite view cannot keep up"),
      line(`"raft apply overloaded"`, "too many commands wait for the log", async (reader) => {
        const { process, rest } = await reader.serve("corvo server --data-dir data/overload-log --raft-max-pending 16");
        const many = { jobs: Array.from({ length: 20 }, () => ({ queue: "q" })) };
        await Promise.all(Array.from({ length: 600 }, () => rest.post("enqueue/batch", many)));
        await process.line(/raft apply overloaded/);
        await process.signal("SIGTERM");
      }),
      message("reclaim expired leases", "leases cannot be ended"),
      message("promote scheduled jobs", "scheduled jobs cannot be made pending"),
      line(`"recovery prep: no snapshot found; cleared local pebble state"`, "a fresh start", async (reader) => {
        expect(reader.main.process.lines.join("\n")).toContain(
          "recovery prep: no snapshot found; cleared local pebble state",
        );
      }),
    ],
  },
  {
    guide: runbook,
    title: "Profiles",
    lines: [
      profile(
        `curl -o cpu.prof "http://localhost:8080/debug/pprof/profile?seconds=30"`,
        "cpu.prof",
        /Type: (cpu|samples)|flat +flat%/,
      ),
      line("go tool pprof -http=:8081 cpu.prof", "opens it", opens),
      profile(`curl -o heap.prof "http://localhost:8080/debug/pprof/heap"`, "heap.prof", /flat +flat%/),
      line("go tool pprof -http=:8081 heap.prof", "opens it", opens),
      line(
        `curl "http://localhost:8080/debug/pprof/goroutine?debug=2"`,
        "what runs now, as text",
        async (reader, text) => {
          const out = await reader.type(text);
          expect(out).not.toContain("404");
          expect(out.trim()).not.toBe("");
        },
      ),
      ...["block", "mutex"].map((name) =>
        line(`curl -o ${name}.prof "http://localhost:8080/debug/pprof/${name}"`, "what waits", async (reader, text) => {
          await reader.type(text);
          const saved = readFileSync(join(reader.folder, `${name}.prof`));
          expect(saved.length).toBeGreaterThan(0);
          expect(saved.toString("latin1")).not.toContain("404");
        }),
      ),
    ],
  },
  {
    guide: runbook,
    title: "Emergencies",
    lines: [
      line(
        "kill -TERM <pid>",
        "ends a server in order, within --shutdown-timeout, by default 500 ms",
        async (reader, text) => {
          const { process, rest } = await reader.serve("corvo server --data-dir data/killed");
          const id = await rest.add("kept");
          await reader.type(text, { "<pid>": String(process.child.pid) });
          expect(await process.exit).toBe(0);
          const again = await reader.serve("corvo server --data-dir data/killed");
          expect((await again.rest.get(`jobs/${id}`)).status).toBe(200);
          await again.process.signal("SIGTERM");
        },
      ),
      line("kill -9 <pid>", "ends it by force; it starts again at once with all jobs", async (reader, text) => {
        const { process, rest } = await reader.serve("corvo server --data-dir data/killed-hard");
        const id = await rest.add("kept");
        await reader.type(text, { "<pid>": String(process.child.pid) });
        await process.exit;
        const again = await reader.serve("corvo server --data-dir data/killed-hard");
        expect((await again.rest.get(`jobs/${id}`)).status).toBe(200);
        await again.process.signal("SIGTERM");
      }),
      line("--bootstrap=false --join http://leader:8080", "brings a node without data back", async (reader, text) => {
        const command = `corvo server --node-id second --data-dir data/recovered ${text}`;
        const { first, node } = await joining(reader, command);
        const id = await node.rest.add("kept");
        await node.process.signal("SIGKILL");
        await reader.type("rm -r data/recovered");
        const again = await joining(reader, command, first);
        expect((await again.node.rest.get(`jobs/${id}`)).status).toBe(200);
      }),
      line(
        "curl -o backup.tar.gz http://localhost:8080/api/v1/admin/backup",
        "saves all there is, in Corvo's own format whatever the file is called",
        async (reader, text) => {
          await reader.type(text);
          expect(statSync(join(reader.folder, "backup.tar.gz")).size).toBeGreaterThan(1000);
        },
      ),
      ours(
        "only a single node accepts it; a cluster is stopped and restored with `corvo restore`, as the refusal explains",
        `curl -X POST http://localhost:8080/api/v1/admin/restore -H "Content-Type: application/octet-stream" --data-binary @backup.tar.gz`,
        "brings back what was saved",
        restores,
      ),
    ],
  },
];

/**
 * Finished jobs stay finished, a scheduled job keeps its time, a paused queue stays paused, and later changes are gone.
 */
async function restores(reader: Parameters<Check>[0], text: string): Promise<void> {
  const { process, rest } = await reader.serve("corvo server --data-dir data/restored");
  const names = { "localhost:8080": `127.0.0.1:${process.port}` };
  const ids = [await rest.add("a"), await rest.add("a"), await rest.add("a", { scheduled_at: "2100-01-01T00:00:00Z" })];
  await rest.take("a");
  await rest.post(`ack/${ids[0]}`, {});
  await rest.post("queues/a/pause");
  await rest.post("queues/a/concurrency", { max: 3 });
  const states = () => Promise.all(ids.map(async (id) => (await rest.get(`jobs/${id}`)).json));
  const saved = await states();
  await reader.type("curl -sS -o restored.tar.gz http://localhost:8080/api/v1/admin/backup", names);
  await rest.post("queues/a/clear");
  await rest.add("later");
  await reader.type(text, { ...names, "backup.tar.gz": "restored.tar.gz" });
  const answers = () => rest.get("queues").catch(() => undefined);
  await expect
    .poll(async () => (await answers())?.json?.map?.(({ name }: { name: string }) => name), { timeout: 30_000 })
    .toEqual(["a"]);
  expect(await states()).toEqual(saved);
  expect((await rest.get("queues")).json).toEqual([
    expect.objectContaining({ paused: true, max_concurrency: 3, pending: 1, completed: 1, scheduled: 1 }),
  ]);
  await process.signal("SIGTERM");
}
