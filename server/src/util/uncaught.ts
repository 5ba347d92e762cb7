// Decides which unexpected errors end the process. By default every such error does, because the server's state may be
// inconsistent afterwards.
import type { Log } from "./log.js";

/**
 * Matches the error codes that only connections produce: those of Node's HTTP and stream modules, the HTTP parser and
 * the network. Storage, Raft and the engine do not use them.
 */
const connectionErrorCodes =
  /^(ERR_HTTP|ERR_STREAM_|ERR_SOCKET_|HPE_|ECONNRESET$|ECONNABORTED$|EPIPE$|ETIMEDOUT$|ENOTCONN$)/;

export function isConnectionError(cause: unknown): boolean {
  return connectionErrorCodes.test(String((cause as { code?: unknown } | undefined)?.code));
}

/**
 * Wraps the error of a promise that was passed to `detach`, so that the handler for uncaught exceptions logs it instead
 * of exiting.
 */
class BackgroundTaskFailed extends Error {
  override name = "BackgroundTaskFailed";
}

/**
 * Runs a promise in the background. If it rejects, a running server logs the error and continues, while a test sees an
 * unhandled rejection. Code that talks to other nodes must use this instead of `void`, so that no message from a peer
 * can crash the process. The linter enforces that rule. `task` describes the work in the log message.
 */
export function detach(task: string, work: Promise<unknown> | undefined): void {
  work?.catch((cause) => {
    throw new BackgroundTaskFailed(task, { cause });
  });
}

/**
 * Installs the handler for uncaught exceptions. An error from a connection, or from background work started with
 * `detach`, is reported and the process continues. Any other error ends the process.
 */
export function onUncaught(log: Log, connectionFailed: (cause: unknown) => void): void {
  process.on("uncaughtException", (cause) => {
    if (isConnectionError(cause)) return connectionFailed(cause);
    if (cause instanceof BackgroundTaskFailed)
      return log.error("a background task failed", { task: cause.message, error: cause.cause as Error });
    log.error("uncaught exception; exiting", { error: cause });
    process.exit(1);
  });
}
