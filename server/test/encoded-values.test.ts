// Encoded values where they meet the rest of the server: files on disk, REST, searches, exports and the command line.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { runCli, shellWords } from "../../packages/cli/test/support/run-cli.js";
import { connect, encryption, outbox, Worker } from "../../sdks/typescript/src/index.js";
import { serve, serveInRealTime, type TestServer } from "./harness.js";

const key = Buffer.alloc(32, 1);
const codec = encryption({ keyId: "acme-1", key: () => key });
const envelope = { codecs: [{ name: "encryption", key_id: "acme-1" }], data: "AAAA" };

let server: TestServer;
beforeAll(async () => {
  server = await serveInRealTime();
});

const corvo = (line: string, files = {}) => runCli(shellWords(line), { env: { CORVO_SERVER: server.url }, files });

function connected(options: Parameters<typeof connect>[0] = { codec }) {
  const client = connect({ url: server.url, ...options });
  onTestFinished(client.close);
  return client;
}

it.each([
  ["with encryption", codec, "tr0ub4dor", false],
  ["without it", undefined, "c0rrecth0rse", true],
])("stores a planted secret %s", async (_, codec, secret, isFound) => {
  const client = connected({ codec });
  const [parent, child] = [`parent-${isFound}`, `child-${isFound}`];
  // The secret is also the name of a field, which a step's record would have.
  const value = { [secret]: secret };
  const worker = new Worker(client, { shutdownSignals: false });
  worker.handle(child, (payload) => ({ payload, long: secret.repeat(500) }));
  worker.handle(parent, async (_, job) => {
    await job.checkpoint(value);
    await job.checkpoint(secret);
    await job.step("read", () => value, { undo: { job: child, payload: value } });
    await job.commit({ keep: true, jobs: [{ job: child, payload: value }] });
    await job.call("child", child, value);
    return job.waitFor("go");
  });
  void worker.run();
  const { id } = await client.enqueue(parent, value, { checkpoint: value });
  await client.signal(id, "go", value);
  await client.enqueueBatch([{ job: child, payload: value }], { job: child, payload: value });
  await client.schedules.put(parent, "@yearly", child, value);
  expect(await client.finished(id)).toMatchObject({ state: "completed", payload: value, result: value });
  await worker.stop();
  await server.idle();

  const entries = readdirSync(server.dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const files = entries.map(({ parentPath, name }) => readFileSync(join(parentPath, name)));
  expect(files.some((file) => file.includes(secret))).toBe(isFound);
  expect(Buffer.concat(await Array.fromAsync(client.backup())).includes(secret)).toBe(isFound);
});

it("has an envelope under its own name in REST, in exports and in the outbox's rows", async () => {
  const client = connected();
  const row = await outbox.encodedBy(client).row("exported", { to: "ada" }, { checkpoint: 7 });
  expect(row.job).not.toContain('"ada"');
  expect(() => outbox.row("exported", { to: "ada" })).toThrow("encodedBy");
  const id = (await server.rest.post("enqueue", row.job)).json.job_id;
  const shown = await server.rest.job(id);
  expect(shown).toMatchObject({ encoded_payload: { codecs: envelope.codecs }, encoded_checkpoint: {} });
  expect(shown).not.toHaveProperty("payload");
  expect((await connected({}).job(id)).payload).toBeUndefined();

  const exported = (await server.rest.get("admin/backup?format=json")).json;
  await client.delete(id);
  const jobs = exported.jobs.filter((job: { id: string }) => job.id === id);
  expect((await server.rest.post("admin/restore", { ...exported, jobs })).json).toMatchObject({ restored_jobs: 1 });
  const [job] = await client.fetch(["exported"]);
  expect([job.payload, job.lastCheckpoint]).toEqual([{ to: "ada" }, 7]);
});

it("rejects an envelope where the server must read the value", async () => {
  const errorOf = async (job: object) => (await server.rest.post("enqueue", { queue: "read", ...job })).json.error;
  const sequence = { key: "k", mode: "collect", size: 10 };
  expect(await errorOf({ encoded_payload: envelope, flow: { sequence } })).toContain('"collect" must read it');
  const steps = [{ queue: "read" }, { queue: "next", encoded_payload: envelope }];
  expect(await errorOf({ chain: { steps } })).toContain("cannot be encoded");
  expect(await errorOf({ encoded_payload: "text" })).toContain("must be an object");
  const worker = server.rpc.worker;
  await expect(worker.enqueue({ queue: "read", payloadJson: "#1" })).rejects.toThrow("envelope");
  await expect(worker.enqueue({ queue: "read", tagsJson: "#{}" })).rejects.toThrow("valid JSON");
});

it("says that a search cannot see encoded payloads, and still finds their tags", async () => {
  const id = await server.rest.add("searched", { encoded_payload: envelope, tags: { customer: "zebra" } });
  await server.idle();
  const found = await server.rest.post("jobs/search", { queue: "searched", payload_jq: ".id != 1" });
  expect(found.json).toMatchObject({ jobs: [], skipped_encoded: true });
  expect((await corvo("search --queue searched --payload-contains acme")).err).toContain("encoded payloads");
  expect((await corvo("bulk cancel --queue searched --payload-contains acme --yes")).err).toContain("encoded");
  expect((await server.rest.get("search/fulltext?q=zebra")).json).toMatchObject({
    results: [{ id }],
    skipped_encoded: true,
  });
  const counted = (by: string) => server.rest.post("jobs/count", { filter: { queue: "searched" }, by: [by] });
  expect((await counted("payload.id")).json).toMatchObject({ total: 1, skipped_encoded: true });
  expect((await counted("tags.customer")).json).not.toHaveProperty("skipped_encoded");
  expect((await corvo(`inspect ${id}`)).err).toContain('the payload is encrypted with key "acme-1"');
});

it("gives a job to a waiting worker with a codec at once, although one without a codec has waited longer", async () => {
  const still = await serve();
  const fetch = (worker: object) => still.rest.post("fetch", { queues: ["mixed"], ...worker });
  const withoutCodec = fetch({ worker_id: "old" });
  await still.whenFetchesWait(1);
  const withCodec = fetch({ worker_id: "new", can_decode: true });
  await still.whenFetchesWait(2);
  const id = await still.rest.add("mixed", { encoded_payload: envelope });
  expect((await withCodec).json.job_id).toBe(id);
  await still.timeOut(withoutCodec, 30_000);
});

it("corvo run says that it cannot read an offloaded value", async () => {
  const files = { "keys/acme-1": key.toString("hex") };
  const offloaded = { codecs: [{ name: "offload" }], data: "0".repeat(64) };
  const id = await server.rest.add("offloaded", { encoded_payload: offloaded, max_attempts: 1 });
  const { out } = await corvo(
    `run -q offloaded --limit 1 --encryption-keys keys --encryption-key-id acme-1 -- true`,
    files,
  );
  expect(out).toMatch(new RegExp(`dead +${id} .*corvo run cannot read your store`));
});
