import { type RpcError, rejected, restError } from "@corvo/transport";

/** Header with which callers require that the namespace exists. */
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

/** HTTP status of REST for an error. */
export function restStatusOf(thrown: unknown): number {
  return restError(thrown, { errorCode: "" }).status;
}

/** Ends a call that began with other rights than its caller has now. Clients call again, and get the new ones. */
export function accessChanged(): RpcError {
  return rejected("OUTCOME_UNKNOWN", "Your permissions changed while the request was running. Retry the request.");
}

/**
 * Ends a call that has lasted longer than its token. Clients give up at `UNAUTHENTICATED`. After this error they call
 * again, with the token that they have by now, and are refused if it is still the old one.
 */
export function tokenExpiredDuringCall(): RpcError {
  return rejected(
    "OUTCOME_UNKNOWN",
    "The token expired while the request was running. Retry the request with a new token.",
  );
}

/** Rejects or ends a call on a node that has lost contact with the leader of shard 0, which has the keys. */
export function keysOutdated(): RpcError {
  return rejected("UNAVAILABLE", "This node cannot confirm that the credential is still valid. Try again.", {
    retryAfterMs: 500,
  });
}

/** For the server's admin, a request without a namespace applies to all of them, so an empty name must not mean that. */
export function emptyNamespace(): RpcError {
  return rejected(
    "INVALID_VALUE",
    "The X-Corvo-Namespace header is empty. Name a namespace, or leave out the header.",
    {
      field: "X-Corvo-Namespace",
    },
  );
}
