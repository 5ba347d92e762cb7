import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { available } from "../../../../tools/testing/available.js";
import type { Link, Listener } from "./links.js";
import { type Certificates, type SharedKeys, TlsLinks } from "./tls-links.js";

const key = (byte: number) => new Uint8Array(32).fill(byte);
const keys = (...bytes: number[]): SharedKeys => ({ keys: bytes.map(key) });

/** One side of a connection: what came on it, and its end. */
class Side {
  readonly parts: Uint8Array[] = [];
  length = 0;
  ending: boolean | undefined;
  #changed: () => void = () => {};

  bytes = (part: Uint8Array) => {
    this.parts.push(part);
    this.length += part.length;
    this.#changed();
  };
  closed = (rejected: boolean) => {
    this.ending = rejected;
    this.#changed();
  };
  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => (this.#changed = resolve));
  }
  get text(): string {
    return Buffer.concat(this.parts).toString();
  }
}

let listener: Listener | undefined;
const links: Link[] = [];
afterEach(async () => {
  for (const link of links.splice(0)) link.close();
  await listener?.close();
});

/** A member that sends back what it is told, and the errors that it noticed. */
const echo = async (credentials: SharedKeys | Certificates, host = "127.0.0.1") => {
  const errors: Error[] = [];
  const server = new TlsLinks({ credentials, onError: (_, error) => errors.push(error) });
  listener = await server.listen(`${host}:0`, (link) => {
    links.push(link);
    return { bytes: (part) => link.send([part]), closed: () => {} };
  });
  return { address: listener.address, errors };
};
const dial = (from: TlsLinks, address: string) => {
  const side = new Side();
  const link = from.dial(address, side);
  links.push(link);
  return { side, link };
};

describe("links with a shared key", () => {
  test("carry bytes both ways; small and large ones keep their order", async () => {
    const { address } = await echo(keys(1));
    const { side, link } = dial(new TlsLinks({ credentials: keys(1) }), address);
    const large = new Uint8Array(3_000_001).map((_, at) => at % 251);
    link.send([Buffer.from("small "), large]);
    link.send([Buffer.from(" last")]);
    expect(link.unsentBytes).toBe(large.length + 11);
    await side.until(() => side.length === large.length + 11);
    expect(link.unsentBytes).toBe(0);
    expect(Buffer.concat(side.parts).equals(Buffer.concat([Buffer.from("small "), large, Buffer.from(" last")]))).toBe(
      true,
    );
  });

  test("do not open with another key, and no byte passes", async () => {
    const { address, errors } = await echo(keys(1));
    const { side, link } = dial(new TlsLinks({ credentials: keys(2) }), address);
    link.send([Buffer.from("secret")]);
    await side.until(() => side.ending !== undefined);
    expect([side.ending, side.length, errors.length]).toEqual([false, 0, 1]);
  });

  test("find the key that both sides know while a new one is introduced", async () => {
    const { address } = await echo(keys(1));
    const newer = new TlsLinks({ credentials: keys(2, 1) });
    const first = dial(newer, address);
    first.link.send([Buffer.from("hello")]); // Nodes do not wait for the handshake either.
    await first.side.until(() => first.side.ending !== undefined);
    const second = dial(newer, address);
    second.link.send([Buffer.from("hello")]);
    await second.side.until(() => second.side.length === 5);
    expect(second.side.text).toBe("hello");
  });

  test("tell a port that refuses from an address that is none", async () => {
    const { address } = await echo(keys(1));
    await listener?.close();
    const from = new TlsLinks({ credentials: keys(1) });
    for (const [to, rejected] of [
      [address, true],
      ["nonsense", false],
      ["127.0.0.1:70000", false],
    ] as const) {
      const { side } = dial(from, to);
      await side.until(() => side.ending !== undefined);
      expect([to, side.ending]).toEqual([to, rejected]);
    }
  });

  test("deliver what was sent before close, and tell the other side", async () => {
    const far = new Side();
    const server = new TlsLinks({ credentials: keys(1) });
    listener = await server.listen("127.0.0.1:0", () => far);
    const { side, link } = dial(new TlsLinks({ credentials: keys(1) }), listener.address);
    const large = new Uint8Array(1_000_000);
    link.send([large]);
    link.close();
    await far.until(() => far.ending !== undefined);
    expect([far.length, far.ending, side.ending]).toEqual([large.length, false, undefined]);
  });

  test("plain bytes are not answered by the member", async () => {
    const { address, errors } = await echo(keys(1));
    const port = Number(address.split(":").at(-1));
    await new Promise((resolve) => {
      const socket = connect(port, "127.0.0.1", () => socket.write("GET / HTTP/1.1\r\n\r\n"));
      socket
        .on("error", () => {})
        .on("close", resolve)
        .resume();
    });
    expect(errors).toHaveLength(1);
  });

  test("open although strangers hold more connections than there is room for", async () => {
    const { address, errors } = await echo(keys(1));
    const port = Number(address.split(":").at(-1));
    const strangers = Array.from({ length: 600 }, () => connect(port, "127.0.0.1").on("error", () => {}));
    const ends = strangers.map((socket) => new Promise((resolve) => socket.once("close", resolve).resume()));
    await Promise.all(ends.slice(0, 300)); // the first ones made room
    const { side, link } = dial(new TlsLinks({ credentials: keys(1) }), address);
    link.send([Buffer.from("hello")]);
    await side.until(() => side.length === 5);
    await Promise.all(ends);
    expect([side.text, errors.length > 0]).toEqual(["hello", true]);
  });

  test("refuse keys that are too short, and an address that they cannot listen at", async () => {
    expect(() => new TlsLinks({ credentials: { keys: [new Uint8Array(31)] } })).toThrow("each key needs 32 bytes");
    expect(() => new TlsLinks({ credentials: { keys: [] } })).toThrow("at least one key");
    const from = new TlsLinks({ credentials: keys(1) });
    await expect(from.listen("9400", () => new Side())).rejects.toThrow(
      "9400 is not a valid address; use host:port, such as node-1:9400",
    );
    const { address } = await echo(keys(1));
    await expect(from.listen(address, () => new Side())).rejects.toThrow("EADDRINUSE");
  });
});

/** Makes the certificates. */
const hasOpenssl = available(
  "OpenSSL 3",
  spawnSync("openssl", ["version"]).stdout?.toString().startsWith("OpenSSL 3") === true,
);

describe("links with certificates", () => {
  const directory = mkdtempSync(join(tmpdir(), "corvo-tls-"));
  const openssl = (...args: string[]) => execFileSync("openssl", args, { cwd: directory, stdio: "ignore" });
  const authority = (name: string) =>
    openssl(
      "req",
      "-x509",
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:P-256",
      "-nodes",
      "-days",
      "2",
      "-subj",
      `/CN=${name}`,
      "-keyout",
      `${name}.key`,
      "-out",
      `${name}.pem`,
    );
  const node = (ca: string): Certificates => {
    openssl(
      "req",
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:P-256",
      "-nodes",
      "-subj",
      "/CN=member",
      "-addext",
      "subjectAltName=IP:127.0.0.1",
      "-keyout",
      `${ca}-m.key`,
      "-out",
      `${ca}-m.csr`,
    );
    openssl(
      "x509",
      "-req",
      "-in",
      `${ca}-m.csr`,
      "-CA",
      `${ca}.pem`,
      "-CAkey",
      `${ca}.key`,
      "-CAcreateserial",
      "-copy_extensions",
      "copy",
      "-days",
      "2",
      "-out",
      `${ca}-m.pem`,
    );
    const read = (name: string) => readFileSync(join(directory, name));
    return { cert: read(`${ca}-m.pem`), key: read(`${ca}-m.key`), ca: read(`${ca}.pem`) };
  };

  test.runIf(hasOpenssl)("a node with a key sends nothing to one with a publicly trusted certificate", async () => {
    authority("public");
    const stranger = node("public");
    const received: Buffer[] = [];
    const server = tls.createServer({ ...stranger, ALPNProtocols: ["corvo-raft"] }, (socket) =>
      socket
        .on("error", () => {})
        .on("data", (part: Buffer) => received.push(part))
        .end("forged"),
    );
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { connect } = tls;
    const trusting = (options: tls.ConnectionOptions) => connect({ ...options, ca: stranger.ca });
    const spy = vi.spyOn(tls, "connect").mockImplementation(trusting as typeof connect);
    onTestFinished(() => spy.mockRestore());
    const errors: string[] = [];
    const from = new TlsLinks({ credentials: keys(1), onError: (_, { message }) => errors.push(message) });
    const { side, link } = dial(from, `127.0.0.1:${(server.address() as AddressInfo).port}`);
    link.send([Buffer.from("secret")]);
    await side.until(() => side.ending !== undefined);
    await new Promise((resolve) => server.close(resolve));
    expect([side.text, received]).toEqual(["", []]);
    expect(errors).toEqual([
      "the other side presented a TLS certificate instead of the cluster key, so it is not a node of this cluster",
    ]);
  });

  test.skipIf(!hasOpenssl)("open between members of one authority, and for nobody else", async () => {
    authority("ours");
    authority("theirs");
    const ours = node("ours");
    const leaderNewest = { ...node("theirs"), ca: ours.ca };
    rmSync(directory, { recursive: true });
    const { address, errors } = await echo(ours);
    const good = dial(new TlsLinks({ credentials: ours }), address);
    good.link.send([Buffer.from("hello")]);
    await good.side.until(() => good.side.length === 5);
    const bad = dial(new TlsLinks({ credentials: leaderNewest }), address);
    bad.link.send([Buffer.from("hello")]);
    await bad.side.until(() => bad.side.ending !== undefined);
    expect([bad.side.length, errors.length > 0]).toEqual([0, true]);
  });
});
