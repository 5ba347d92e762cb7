// Opens more sockets than a server with `ulimit -n 256` has descriptors.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import http2 from "node:http2";
import { connect } from "node:net";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { temporaryDirectory } from "./harness.js";
import { corvoArgs, ServerProcess } from "./process.js";
import { smallFilesEnv } from "./small-files.js";

/** Opens 300 connections that send `text`, and resolves when the server has closed at least `rejected` of them. */
function flood(port: number, text: string, rejected: number): Promise<void> {
  let closed = 0;
  return new Promise((resolve) => {
    for (let i = 0; i < 300; i++) {
      const socket = connect(port, "127.0.0.1").on("error", () => {});
      socket
        .on("close", () => ++closed === rejected && resolve())
        .resume()
        .write(text);
      onTestFinished(() => void socket.destroy());
    }
  });
}

describe.runIf(process.platform === "linux")("with few descriptors", () => {
  let server: ServerProcess;
  beforeAll(async () => {
    const [dir, port] = [temporaryDirectory(), await freePort(2)];
    const args = ["server", `--data-dir=${dir}`, `--bind=127.0.0.1:${port}`, `--raft-bind=127.0.0.1:${port + 1}`];
    const child = spawn("sh", ["-c", 'ulimit -n 256 && exec "$@"', "sh", process.execPath, ...corvoArgs, ...args], {
      stdio: ["ignore", "ignore", "pipe"],
      env: { ...process.env, ...smallFilesEnv },
    });
    server = Object.assign(new ServerProcess(child, dir), { port });
    await server.line(/corvo server ready/);
  });

  test("silent connections to the peer port leave most of them for files", async () => {
    await flood(server.port + 1, "", 60);
    expect(readdirSync(`/proc/${server.child.pid}/fd`).length).toBeLessThan(128);
  });

  test("probes are answered at the connection limit, and the log names the limit", async () => {
    const body = JSON.stringify({ queues: ["empty"], worker_id: "w", timeout: 60 });
    const head = `Host: localhost\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
    // The limit is 58 connections, of which one address may use half.
    await flood(server.port, `POST /api/v1/fetch HTTP/1.1\r\n${head}\r\n\r\n${body}`, 300 - 29);
    expect((await fetch(`${server.url}/livez`)).status).toBe(200);
    await expect(fetch(`${server.url}/api/v1/queues`)).rejects.toThrow("fetch failed");
    const session = http2.connect(server.url).on("error", () => {});
    const [headers] = await once(session.request({ ":path": "/livez" }), "response");
    expect(headers[":status"]).toBe(200);
    session.destroy();
    await server.line(/has reached the connection limit.*max_connections=58/);
  });
});
