// Logs every request at the level `debug`.

import type { FinishedRequest } from "@corvo/transport";
import { withoutKey } from "../auth/hide-key.js";
import type { Log } from "../util/log.js";

/**
 * Returns the function that logs a finished request. It leaves out the query and the headers, because they can contain
 * secrets.
 */
export function logRequest(log: Log): (request: FinishedRequest) => void {
  return ({ id, verb, path, status, grpcStatus, durationMs, peer }) =>
    log.debug("request", {
      method: verb,
      path: withoutKey(path),
      status,
      ...(grpcStatus !== undefined && { grpc_status: grpcStatus }),
      duration_ms: Number(durationMs.toFixed(3)),
      peer,
      request_id: id,
    });
}
