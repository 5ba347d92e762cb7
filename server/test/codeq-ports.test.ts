import { connect } from "node:net";
import { Code } from "@connectrpc/connect";
import { expect, onTestFinished, test } from "vitest";
import { serveCodeq } from "./codeq-server.js";
import { clients } from "./harness.js";

/** Opens a connection that stays. True: it got an answer. */
function isServed(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1").on("error", () => {});
  onTestFinished(() => void socket.destroy());
  socket.write("GET /api/v1/info HTTP/1.1\r\nHost: localhost\r\n\r\n");
  return new Promise((resolve) => socket.on("data", () => resolve(true)).on("close", () => resolve(false)));
}

test("the limit of connections applies to all three ports together", async () => {
  const server = await serveCodeq(
    { WORKER_STREAM_ADDR: "127.0.0.1:0", PRODUCER_STREAM_ADDR: "127.0.0.1:0" },
    { "max-connections": "20" },
  );
  const ports = [server.port, ...server.streamPorts];
  const served: boolean[] = [];
  for (let i = 0; i < 21; i++) served.push(await isServed(ports[i % 3]));
  expect([...served.slice(0, 3), served[20]]).toEqual([true, true, true, false]);
});

test("the stream ports serve health checks but not the API, and the log says who can reach them", async () => {
  const server = await serveCodeq(
    { WORKER_STREAM_ADDR: "0.0.0.0:0", PRODUCER_STREAM_ADDR: "127.0.0.1:0" },
    { "insecure-open": "true" },
  );
  expect(server.streamPorts).toHaveLength(2);
  expect(server.lines.join("\n")).toMatch(/condition=open_to_all.*worker_stream=0\.0\.0\.0:/s);
  for (const port of server.streamPorts) {
    const url = `http://127.0.0.1:${port}`;
    const status = async (path: string, body?: object): Promise<number> => {
      const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
      return (await fetch(url + path, body && post)).status;
    };
    expect(await status("/api/v1/enqueue", { queue: "q" })).toBe(404);
    expect(await status("/corvo.v1.WorkerService/Enqueue", { queue: "q" })).toBe(404);
    expect(await status("/api/v1/auth/keys", { name: "mine", role: "admin" })).toBe(404);
    expect(await status("/api/v1/admin/backup")).toBe(404);
    expect(await status("/healthz")).toBe(200);
    expect(await status("/grpc.health.v1.Health/Check", {})).toBe(200);
    await expect(clients(url, "grpc").worker.enqueue({ queue: "q" })).rejects.toMatchObject({
      code: Code.Unimplemented,
    });
  }
  expect((await server.rest.get("queues")).json).toEqual([]);
});
