import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { shareReadBuffer } from "./cheap-reads.js";

async function connected(): Promise<{ client: Socket; served: Socket }> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [served] = (await once(server, "connection")) as [Socket];
  server.close();
  onTestFinished(() => {
    client.destroy();
    served.destroy();
  });
  // False would mean that this version of Node needs another way.
  expect(shareReadBuffer(served)).toBe(true);
  return { client, served };
}

it("does not change a chunk when another socket reads", async () => {
  const chunks: Buffer[] = [];
  for (const text of ["first", "other"]) {
    const { client, served } = await connected();
    client.write(text);
    chunks.push((await once(served, "data"))[0]);
  }
  expect(chunks.map(String)).toEqual(["first", "other"]);
});

it("reads only a little ahead of a slow reader, and gives it all bytes and their end", async () => {
  const { client, served } = await connected();
  const sent = Buffer.alloc(4 * 1024 * 1024, "0123456789a");
  client.end(sent);
  const chunks: Buffer[] = [];
  let aheadMax = 0;
  for await (const chunk of served) {
    chunks.push(chunk);
    await new Promise(setImmediate);
    aheadMax = Math.max(aheadMax, served.readableLength);
  }
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
  expect(aheadMax).toBeLessThanOrEqual(128 * 1024);
});
