import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, it } from "vitest";
import { type Clients, clients, temporaryDirectory } from "./harness.js";
import { type ServerProcess, startProcess } from "./process.js";
import { Rest } from "./rest.js";
import { canMountDisks, fillDisk, mountDisk } from "./small-disk.js";
import { withoutSearch } from "./small-files.js";

const possible = canMountDisks();
const mountPoint = temporaryDirectory();
// There is room for the archive's reserve of 64 MiB and a few log segments.
if (possible) mountDisk(mountPoint, 80 * 1024);
const flags = { "log-segment-size": "64KiB", "archive-reserve": "64MiB", "shutdown-timeout": "2s", ...withoutSearch };

let server: ServerProcess | undefined;
const dir = join(mountPoint, "data");
const filler = join(mountPoint, "filler");
let rest: Rest;
let rpc: Clients;

async function start(): Promise<void> {
  rest?.close();
  rpc?.close();
  server = await startProcess(dir, flags);
  rest = new Rest(server.port);
  rpc = clients(server.url);
}

/** The server creates its reserve after the start. A full disk before that would find none. */
async function reserveMade(): Promise<void> {
  while (!existsSync(join(dir, "snapshots", "archive", "reserve"))) await rest.get("/livez");
}

const status = async (): Promise<string> => (await rest.get("cluster/status")).json.status;
const health = async (): Promise<unknown[]> => {
  const { status, json } = await rest.get("/healthz");
  return [status, json.status];
};

it.skipIf(!possible)(
  "a full disk refuses new jobs, lets everything else go on, and is forgotten when there is room again",
  async () => {
    mkdirSync(dir);
    await start();
    await reserveMade();
    const ids: string[] = [];
    for (let i = 0; i < 8; i++) ids.push(await rest.add("full", { payload: i }));
    const leases = [await rest.take("full", 60), await rest.take("full", 60), await rest.take("full", 60)];
    expect(await health()).toEqual([200, "ok"]);
    fillDisk(mountPoint);
    expect(await health()).toEqual([200, "disk_full"]);

    // New jobs are accepted until the log needs a segment for which there is no room.
    let refused = await rest.post("enqueue", { queue: "full", payload: "x".repeat(8000) });
    for (let i = 0; refused.status === 201 && i < 100; i++) {
      ids.push(refused.json.job_id);
      refused = await rest.post("enqueue", { queue: "full", payload: "x".repeat(8000) });
    }
    expect([refused.status, refused.json.code, refused.headers["retry-after"]]).toEqual([503, "DISK_FULL", "1.000"]);
    expect(await status()).toBe("read_only");
    expect(await health()).toEqual([200, "read_only"]);
    expect((await rest.get("metrics")).text).toMatch(/^corvo_accepting_jobs 0$/m);
    for (const [path, body] of [
      ["enqueue/batch", { jobs: [{ queue: "full" }] }],
      ["webhooks/full", { a: 1 }],
    ] as const)
      expect([(await rest.post(path, body)).status, (await rest.post(path, body)).json.code]).toEqual([
        503,
        "DISK_FULL",
      ]);
    const error = await rpc.worker.enqueue({ queue: "full" }).catch((thrown) => ConnectError.from(thrown));
    if (!(error instanceof ConnectError)) throw new Error("the enqueue was accepted");
    expect(error.code).toBe(Code.ResourceExhausted);
    expect(error.findDetails(ErrorDetailSchema)[0]).toMatchObject({ reason: "DISK_FULL", retryAfterMs: 1000 });

    // Reads, acks, failures, fetches, cancels, deletes and queue commands continue.
    expect((await rest.post(`ack/${leases[0].job_id}`, { result: 1, fence: leases[0].fence })).status).toBe(200);
    expect((await rest.job(leases[0].job_id)).state).toBe("completed");
    expect((await rest.post(`fail/${leases[1].job_id}`, { error: "e" })).status).toBe(200);
    expect(
      (await rest.post("heartbeat", { jobs: { [leases[2].job_id]: { progress: { p: 1 } } } })).json.jobs[
        leases[2].job_id
      ].status,
    ).toBe("ok");
    expect((await rest.take("full")).job_id).toBe(ids[3]);
    expect((await rest.post(`jobs/${ids[4]}/cancel`)).json).toEqual({ status: "cancelled" });
    expect((await rest.delete(`jobs/${ids[5]}`)).json).toEqual({ status: "deleted" });
    expect((await rest.post("queues/full/pause")).status).toBe(200);
    expect((await rest.get("queues")).json[0]).toMatchObject({
      name: "full",
      paused: true,
      completed: 1,
      cancelled: 1,
    });
    async function* frames() {
      yield { requestId: 1n, acks: [{ jobId: leases[2].job_id }], enqueues: [{ queue: "full" }] };
    }
    for await (const answer of rpc.worker.streamLifecycle(frames())) {
      expect(answer).toMatchObject({ requestId: 1n, acked: 1, enqueuedJobIds: [] });
      expect(answer.error).toMatch(/^enqueue: The data disk is full/);
    }

    // A restart on the full disk: nothing is lost, and the same commands work.
    await server?.signal("SIGKILL");
    await start();
    expect((await rest.job(leases[0].job_id)).state).toBe("completed");
    expect((await rest.job(ids[7])).state).toBe("pending");
    expect((await rest.post("enqueue", { queue: "full" })).json.code).toBe("DISK_FULL");
    expect((await rest.post(`jobs/${ids[6]}/cancel`)).status).toBe(200);
    expect((await rest.post("queues/full/resume")).status).toBe(200);

    // With free space again, new jobs are accepted without a restart.
    await server?.line(/level=ERROR msg="disk full/); // also when it is so from the start
    rmSync(filler);

    await server?.line(/no longer reported" condition=disk_full /);
    expect(await status()).toBe("healthy");
    expect(await health()).toEqual([200, "ok"]);
    expect(await rest.add("full")).toMatch(/^job_/);
    for (const id of ids) expect((await rest.get(`jobs/${id}`)).status).toBe(id === ids[5] ? 404 : 200);
    expect(await server?.signal("SIGTERM")).toBe(0);
  },
);
