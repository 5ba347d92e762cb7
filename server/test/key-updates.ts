import { createCipheriv, createHmac } from "node:crypto";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";

// Node's client cannot send KeyUpdate, so these records are made here (RFC 8446, 5.2 and 7).
const request = "GET /livez HTTP/1.1\r\nhost: a\r\n\r\n";
/** Contents of records, each followed by its type. */
const keyUpdate = Buffer.from([24, 0, 0, 1, 0, 22]);
const requestData = Buffer.from(`${request}\x17`);

function expand(secret: Buffer, label: string, length: number): Buffer {
  const info = `\0${String.fromCharCode(length, label.length + 6)}tls13 ${label}\0\x01`;
  return createHmac("sha384", secret).update(info, "latin1").digest().subarray(0, length);
}

function record(secret: Buffer, sequence: number, content: Buffer): Buffer {
  const nonce = expand(secret, "iv", 12);
  nonce[11] ^= sequence;
  const head = Buffer.from([23, 3, 3, 0, content.length + 16]);
  const cipher = createCipheriv("aes-256-gcm", expand(secret, "key", 32), nonce).setAAD(head);
  return Buffer.concat([head, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** Sends a request, so many key updates, and another request. Resolves with what became of the second one. */
export async function afterKeyUpdates(port: number, ca: string | Buffer, count: number): Promise<string> {
  const tcp = connectTcp(port, "127.0.0.1").on("error", () => {});
  const socket = new Duplex({ read() {}, write: (bytes, _, done) => void tcp.write(bytes, done) });
  const pass = (bytes: Buffer) => void socket.push(bytes);
  tcp.on("data", pass);
  const tls = connectTls({ socket, host: "127.0.0.1", ca, ciphers: "TLS_AES_256_GCM_SHA384", minVersion: "TLSv1.3" });
  let secret: Buffer = Buffer.alloc(0);
  tls.on("keylog", (line) => {
    const [name, , hex] = String(line).trim().split(" ");
    if (name === "CLIENT_TRAFFIC_SECRET_0") secret = Buffer.from(hex, "hex");
  });
  await once(tls, "secureConnect");
  tls.write(request);
  for (let heard = ""; !/\r\n\r\n.*\S/s.test(heard);) heard += (await once(tls, "data")).join("");
  tcp.off("data", pass);
  const records: Buffer[] = [];
  for (let i = 0; i < count; i++) {
    records.push(record(secret, i === 0 ? 1 : 0, keyUpdate));
    secret = expand(secret, "traffic upd", 48);
  }
  tcp.write(Buffer.concat([...records, record(secret, 0, requestData)]));
  return await new Promise<string>((resolve) => {
    tcp.once("data", () => resolve("answered")).once("close", () => resolve("closed"));
  }).finally(() => tcp.destroy());
}
