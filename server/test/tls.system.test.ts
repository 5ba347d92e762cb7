import { execFile } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { connect as connectTcp, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ManualClock } from "@corvo/protocol";
import { Port } from "@corvo/transport";
import { beforeAll, describe, expect, test } from "vitest";
import { watchCertificates } from "../src/config/certificates.js";
import { OptionError, resolveServerOptions } from "../src/index.js";
import { openLog } from "../src/util/log.js";
import { Authority, type Certificate, hasOpenssl } from "./certificates.js";
import { serve, type TestServer } from "./harness.js";
import { afterKeyUpdates } from "./key-updates.js";
import { afterRecords } from "./tls-records.js";

const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/** Status and HTTP version of a request by curl, or its exit code. */
function curl(port: number, ...args: string[]): Promise<string> {
  const format = ["-s", "-o", "/dev/null", "-w", "%{http_code} %{http_version}"];
  return new Promise((resolve) =>
    execFile("curl", [...format, ...args, `https://127.0.0.1:${port}/api/v1/queues`], (error, said) =>
      resolve(error === null ? said : `exit ${error.code}`),
    ),
  );
}

describe.skipIf(!hasOpenssl)("the HTTP port with TLS", () => {
  let authority: Authority;
  let ours: Certificate;
  let server: TestServer;
  beforeAll(async () => {
    authority = new Authority();
    ours = authority.sign("server");
    server = await serve({ "tls-cert": ours.cert, "tls-key": ours.key });
  });

  test("serves HTTP/1.1 and HTTP/2 to curl, and nothing without TLS", async () => {
    expect(await curl(server.port, "--cacert", authority.ca, "--http1.1")).toBe("200 1.1");
    expect(await curl(server.port, "--cacert", authority.ca, "--http2")).toBe("200 2");
    expect(await curl(server.port)).toMatch(/^exit/);
    const plain = connectTcp(server.port, "127.0.0.1", () => plain.write("GET /healthz HTTP/1.1\r\nhost: a\r\n\r\n"));
    const heard = await new Promise<Buffer[]>((resolve) => {
      const parts: Buffer[] = [];
      plain.on("data", (part: Buffer) => parts.push(part)).on("error", () => {});
      plain.on("close", () => resolve(parts));
    });
    const answer = Buffer.concat(heard).toString("latin1");
    expect(answer).toMatch(/^HTTP\/1\.1 400 .*"error":"This port uses HTTPS\. Use a URL that begins with https:/s);
    expect(server.lines.find((line) => line.includes("corvo server ready"))).toContain("url=https://127.0.0.1:");
  });

  test("serves gRPC", async () => {
    const baseUrl = `https://127.0.0.1:${server.port}`;
    const transport = createGrpcTransport({ baseUrl, nodeOptions: { ca: authority.pem } });
    const worker = createClient(WorkerService, transport);
    expect((await worker.enqueue({ queue: "mail" })).status).toBe("pending");
  });

  test("a connection may renew its keys, but a flood of updates closes it", async () => {
    expect(await afterKeyUpdates(server.port, authority.pem, 3)).toBe("answered");
    expect(await afterKeyUpdates(server.port, authority.pem, 1000)).toBe("closed");
  });

  test.each([
    { http: "1.1", head: "GET /livez HTTP/1.1\r\nhost: a\r\nx: ", rest: "\r\n\r\n" },
    // A frame of an unknown type with 2,000 bytes, and a PING.
    { http: "2", head: `${preface}\0\x07\xd0\x77\0\0\0\0\0`, rest: "\0\0\x08\x06\0\0\0\0\0answered" },
  ])("many small records at once close a connection of HTTP/$http without a credential", async ({ head, rest }) => {
    const inRecordsOf = (bytes: number) => [head, ...Array(2000 / bytes).fill("a".repeat(bytes)), rest];
    expect(await afterRecords(server.port, authority.pem, inRecordsOf(10))).toBe("answered");
    expect(await afterRecords(server.port, authority.pem, inRecordsOf(1))).toBe("closed");
  });

  test("a connection that begins HTTP/2 without having chosen it is closed at once", async () => {
    const tcp = connectTcp({ host: "127.0.0.1", port: server.port, allowHalfOpen: true }).on("error", () => {});
    const socket = connectTls({ socket: tcp, host: "127.0.0.1", ca: authority.pem }).on("error", () => {});
    await once(socket.resume(), "secureConnect");
    for (let i = 0; i < 2000 && !socket.destroyed; i++) await nextTurn(socket.write("PRI"));
    expect(socket.destroyed).toBe(true);
  });

  test.each([
    ["P-256", "secureConnect"],
    ["P-521", "error"],
  ])("a key exchange with %s ends with %s", async (ecdhCurve, outcome) => {
    const socket = connectTls({ host: "127.0.0.1", port: server.port, ca: authority.pem, ecdhCurve });
    const first = new Promise((resolve) => {
      for (const event of ["secureConnect", "error"]) socket.on(event, () => resolve(event));
    });
    expect(await first.finally(() => socket.destroy())).toBe(outcome);
  });

  test("wants a certificate from clients when it has an authority for them", async () => {
    const strict = await serve({ "tls-cert": ours.cert, "tls-key": ours.key, "tls-client-ca": authority.ca });
    const client = authority.sign("client");
    const other = new Authority().sign("client");
    const shown = ({ cert, key }: Certificate) => ["--cert", cert, "--key", key];
    expect(await curl(strict.port, "--cacert", authority.ca, ...shown(client))).toMatch(/^200/);
    expect(await curl(strict.port, "--cacert", authority.ca, ...shown(other))).toMatch(/^exit/);
    expect(await curl(strict.port, "--cacert", authority.ca)).toMatch(/^exit/);
  });

  test("connections that begin no handshake end in their time", async () => {
    const tls = { cert: readFileSync(ours.cert), key: readFileSync(ours.key) };
    const port = await Port.open({ port: 0, host: "127.0.0.1", connectionsMax: 20, tls, handshakeTimeoutMs: 50 });
    const idle = connectTcp(port.address.port, "127.0.0.1").on("error", () => {});
    await new Promise((resolve) => idle.once("close", resolve).resume());
    await port.close();
  });

  test("connections that begin no handshake keep nobody out", async () => {
    const tls = { cert: readFileSync(ours.cert), key: readFileSync(ours.key) };
    const port = await Port.open({ port: 0, host: "127.0.0.1", connectionsMax: 20, tls, handshakeTimeoutMs: 600_000 });
    const served = new Promise<void>((resolve) => {
      const connected = (socket: Socket) => resolve(void socket.destroy());
      port.attach({ connected, dropped: () => {}, failed: (cause) => expect.unreachable(String(cause)) });
    });
    const idle = Array.from({ length: 30 }, () => connectTcp(port.address.port, "127.0.0.1").on("error", () => {}));
    const ends = idle.map((socket) => new Promise((resolve) => socket.once("close", resolve).resume()));
    await Promise.all(ends.slice(0, 10));
    const client = connectTls({ port: port.address.port, host: "127.0.0.1", ca: authority.pem });
    client.on("error", () => {});
    await served;
    await port.close();
    await Promise.all(ends);
  });

  test("connections that begin no handshake keep nobody out of a port that is nearly full", async () => {
    const tls = { cert: readFileSync(ours.cert), key: readFileSync(ours.key) };
    const port = await Port.open({ port: 0, host: "127.0.0.1", connectionsMax: 11, tls, handshakeTimeoutMs: 600_000 });
    const sockets: Socket[] = [];
    const arrive = (): Promise<string> =>
      new Promise((resolve) => {
        const connected = (socket: Socket) => {
          sockets.push(socket.on("error", () => {}));
          resolve("served");
        };
        port.attach({ connected, dropped: () => resolve("dropped"), failed: (cause) => resolve(String(cause)) });
        const client = connectTls({ port: port.address.port, host: "127.0.0.1", ca: authority.pem });
        sockets.push(client.on("error", () => {}));
      });
    for (let i = 0; i < 10; i++) await arrive();
    const idle = Array.from({ length: 3 }, () => connectTcp(port.address.port, "127.0.0.1").on("error", () => {}));
    await Promise.race(idle.map((socket) => new Promise((resolve) => socket.once("close", resolve).resume())));
    expect(await arrive()).toBe("served");
    for (const socket of [...sockets, ...idle]) socket.destroy();
    await port.close();
  });

  test("ports that share a limit count their connections and handshakes together", async () => {
    const tls = { cert: readFileSync(ours.cert), key: readFileSync(ours.key) };
    const options = { port: 0, host: "127.0.0.1", connectionsMax: 2, handshakeTimeoutMs: 600_000 };
    const first = await Port.open({ ...options, tls });
    const second = await Port.open({ ...options, tls, beside: first });
    const plain = await Port.open({ ...options, beside: first });
    const sockets: Socket[] = [];
    const open = ({ address }: Port): Promise<unknown> => {
      const socket = connectTcp(address.port, "127.0.0.1").on("error", () => {});
      sockets.push(socket);
      return new Promise((resolve) => socket.once("close", resolve).resume());
    };
    await Promise.race([first, second].map(open)); // there is room for one handshake
    await Promise.race([plain, plain, plain].map(open)); // and for three sockets
    for (const socket of sockets) socket.destroy();
    await Promise.all([first, second, plain].map((port) => port.close()));
  });

  test("a stop does not wait for a handshake that does not come", async () => {
    const tls = { cert: readFileSync(ours.cert), key: readFileSync(ours.key) };
    const port = await Port.open({ port: 0, host: "127.0.0.1", connectionsMax: 20, tls, handshakeTimeoutMs: 2 ** 30 });
    const accepted = new Promise((resolve) => {
      const onSocket = (): void => resolve(unsubscribe("net.server.socket", onSocket));
      subscribe("net.server.socket", onSocket);
    });
    const silent = connectTcp(port.address.port, "127.0.0.1").on("error", () => {});
    await accepted;
    await port.close();
    silent.destroy();
  });

  test("changed files are used when they are valid", async () => {
    const [first, second] = [authority.sign("first"), authority.sign("second")];
    const renewed: string[] = [];
    const files = { ...first, clientCa: undefined };
    const clock = new ManualClock();
    watchCertificates(clock, files, openLog("error", "text"), ({ cert }) => renewed.push(cert.toString()), 5);
    copyFileSync(second.cert, first.cert); // It does not match the key yet.
    clock.advance(5);
    expect(renewed).toEqual([]);
    copyFileSync(second.key, first.key);
    clock.advance(10);
    expect(renewed).toEqual([readFileSync(second.cert, "latin1")]);
  });
});

test.skipIf(!hasOpenssl)("settings that do not fit together name their flags", () => {
  const [one, other] = [new Authority().sign("one"), new Authority().sign("other")];
  const error = (flags: Record<string, string>): string => {
    try {
      resolveServerOptions(flags, {});
      return "";
    } catch (thrown) {
      expect(thrown).toBeInstanceOf(OptionError);
      return (thrown as Error).message;
    }
  };
  expect(error({ "tls-cert": one.cert })).toBe("--tls-key: is required when --tls-cert is set");
  expect(error({ "tls-client-ca": one.cert })).toBe("--tls-cert: is required when --tls-client-ca is set");
  expect(error({ "tls-cert": "missing.pem", "tls-key": one.key })).toBe(
    '--tls-cert: "missing.pem" cannot be read (ENOENT)',
  );
  expect(error({ "tls-cert": one.cert, "tls-key": other.key })).toMatch(
    /^--tls-cert: cannot load the TLS certificate, key .* mismatch/,
  );
});
