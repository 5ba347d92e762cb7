import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { serveCodeq } from "./codeq-server.js";

/** Opens a connection that stays. True: it got an answer. */
function isServed(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1").on("error", () => {});
  onTestFinished(() => void socket.destroy());
  socket.write("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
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
