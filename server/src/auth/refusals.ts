// The errors that several parts of authentication and authorization share.

import { type RpcError, rejected, restError } from "@corvo/transport";

/** With this header, a caller asks for an error if its namespace does not exist. */
export const mustExistHeader = "x-corvo-namespace-must-exist";

export function noNamespace(name: string): RpcError {
  return rejected("NOT_FOUND", `namespace "${name}" not found`, {
    field: "namespace",
    restStatus: 404,
    restCode: "NOT_FOUND",
  });
}

export function forbidden(message: string): RpcError {
  return rejected("FORBIDDEN", message);
}

/** Returns the HTTP status that the REST API sends for an error. */
export function restStatusOf(thrown: unknown): number {
  return restError(thrown, { errorCode: "" }).status;
}

/**
 * Returns the error that ends a call whose caller's permissions have changed. Clients retry after this error, and the
 * retry runs with the new permissions.
 */
export function accessChanged(): RpcError {
  return rejected("OUTCOME_UNKNOWN", "Your permissions changed while the request was running. Retry the request.");
}

/**
 * Returns the error for a call whose token expired while the call was running. The code is not `UNAUTHENTICATED`,
 * because clients do not retry that code. Clients retry this error with their current token, which succeeds if they
 * have refreshed the token in the meantime.
 */
export function tokenExpiredDuringCall(): RpcError {
  return rejected(
    "OUTCOME_UNKNOWN",
    "The token expired while the request was running. Retry the request with a new token.",
  );
}

/**
 * Returns the error for a call whose API key this node cannot confirm is still valid. That happens when the node has
 * lost contact with the leader of shard 0, which stores the API keys.
 */
export function keysOutdated(): RpcError {
  return rejected("UNAVAILABLE", "This node cannot confirm that the credential is still valid. Try again.", {
    retryAfterMs: 500,
  });
}

/**
 * Returns the error for an empty `X-Corvo-Namespace` header. The header is rejected instead of ignored, because an
 * admin's request without a namespace applies to all namespaces, and that must not happen by accident.
 */
export function emptyNamespace(): RpcError {
  return rejected(
    "INVALID_VALUE",
    "The X-Corvo-Namespace header is empty. Name a namespace, or leave out the header.",
    {
      field: "X-Corvo-Namespace",
    },
  );
}
