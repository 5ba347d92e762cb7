// Serves health checks on the separate port given by `--health-bind`, for probes that cannot present a TLS client
// certificate. Callers on this port are not authenticated, so the port has its own routes and its own connection limit.
import { once } from "node:events";
import { createServer } from "node:http";
import type { Socket } from "node:net";
import type { Bind } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import type { Closable } from "../util/closers.js";
import type { Log } from "../util/log.js";

interface HealthPort extends Closable {
  /**
   * Returns why `/readyz` fails, or undefined if the node is ready. The server replaces this function as it starts up.
   */
  whyNotReady: () => string | undefined;
}

/** Opens the health port. Rejects with the system's error if the address cannot be used. */
export async function openHealthPort(
  { host, port }: Bind,
  { socketsPerUseMax }: Pick<ServerOptions, "socketsPerUseMax">,
  log: Pick<Log, "error">,
): Promise<HealthPort> {
  function responseTo(path: string): [status: number, body: object] {
    if (path !== "/livez" && path !== "/readyz")
      return [404, { error: "This port serves only /livez and /readyz. Use the port of --bind.", code: "NOT_FOUND" }];
    const error = path === "/readyz" ? health.whyNotReady() : undefined;
    return error === undefined ? [200, { status: "ok" }] : [503, { error, code: "UNHEALTHY" }];
  }
  const server = createServer(({ url = "" }, res) => {
    const [status, body] = responseTo(url.split("?", 1)[0]);
    res.writeHead(status, { "content-type": "application/json", connection: "close" }).end(JSON.stringify(body));
  });
  // When the connection limit is reached, we close the oldest connection to make room. Otherwise, idle connections
  // could block the health checks, and the supervisor would restart the node.
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => {
    const [oldest] = sockets;
    if (sockets.size >= socketsPerUseMax) sockets.delete(oldest.destroy());
    sockets.add(socket.once("close", () => sockets.delete(socket)));
  });
  const health: HealthPort = {
    whyNotReady: () => "the node is starting",
    close: () => server.close().closeAllConnections(),
  };
  await once(server.listen({ port, host: host || undefined }), "listening");
  server.on("error", (error) => log.error("internal error", { where: "health port", error }));
  return health;
}
