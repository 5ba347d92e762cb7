// A server that only describes itself, and records what an SDK should never have sent there. It stands for a server of
// another cluster at the URL that the leader advertises.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";

const info = { clusterId: "0".repeat(32), serverVersion: "0.6.0" };

export class OtherServer {
  /** The method of each request, marked if the request had a credential. Each text appears once. */
  readonly received = new Set<string>();
  private readonly server = createServer(
    connectNodeAdapter({
      routes: ({ rpc }) => rpc(WorkerService.method.getServerInfo, () => info),
    }),
  ).on("request", ({ url, headers }) => {
    this.received.add(`${url.split("/").at(-1)}${headers["x-api-key"] ? " with a credential" : ""}`);
  });

  /** Resolves with its port. */
  async listen(): Promise<number> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return (this.server.address() as AddressInfo).port;
  }

  close(): void {
    this.server.close();
  }
}
