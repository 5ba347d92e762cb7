import type { Log } from "./log.js";

/**
 * Codes of errors that only occur in operations on a connection: Node's HTTP and streams, the HTTP parser, the network.
 * Storage, consensus and engine do not use them.
 */
const ofConnections = /^(ERR_HTTP|ERR_STREAM_|ERR_SOCKET_|HPE_|ECONNRESET$|ECONNABORTED$|EPIPE$|ETIMEDOUT$|ENOTCONN$)/;

export function isConnectionError(cause: unknown): boolean {
  return ofConnections.test(String((cause as { code?: unknown } | undefined)?.code));
}

/**
 * Handles exceptions outside the guards of connections, for example from callbacks of Node itself. Those of a
 * connection are reported, and the process continues. After any other one the state of the process is unknown, so it
 * exits.
 */
export function onUncaught(log: Log, connectionFailed: (cause: unknown) => void): void {
  process.on("uncaughtException", (cause) => {
    if (isConnectionError(cause)) return connectionFailed(cause);
    log.error("uncaught exception; exiting", { error: cause });
    process.exit(1);
  });
}
