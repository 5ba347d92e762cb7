import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";

/** Sends each text in a record of its own, all in one write. The answer is the status 200, or an echo of "answered". */
export async function afterRecords(port: number, ca: string | Buffer, texts: readonly string[]): Promise<string> {
  const tcp = connectTcp(port, "127.0.0.1").on("error", () => {});
  const socket = new Duplex({
    read() {},
    write(bytes, _, done) {
      tcp.write(bytes);
      done();
    },
  });
  tcp.on("data", (bytes) => socket.push(bytes));
  const tls = connectTls({ socket, host: "127.0.0.1", ca, ALPNProtocols: ["h2", "http/1.1"] });
  await once(tls, "secureConnect");
  const outcome = new Promise<string>((resolve) => {
    tls.on("data", (bytes) => /^HTTP\/1.1 200|answered/.test(String(bytes)) && resolve("answered"));
    tcp.once("close", () => resolve("closed"));
  });
  tcp.cork();
  for (const text of texts) await new Promise((written) => tls.write(text, "latin1", written));
  tcp.uncork();
  return await outcome.finally(() => tcp.destroy());
}
