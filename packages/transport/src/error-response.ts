// Rejects a request before it reaches a handler, for example because the cluster has no leader. The error must be in
// the format of the client's protocol, which may be REST, Connect, gRPC, gRPC-Web or that of Amazon SQS.

import type { ServerResponse } from "node:http";
import type { RpcError } from "./calls/handler.js";
import type { NodeRequest, NodeResponse } from "./calls/http.js";
import { errorText, restError } from "./rest/errors.js";
import { endStreamFlag, envelopeBytes } from "./rpc/envelope.js";
import { connectErrorJson, grpcErrorTrailers, httpStatus } from "./rpc/errors.js";
import { rpcType } from "./rpc/headers.js";
import { toSqsError } from "./sqs/errors.js";
import { sendSqsError, sqsActionOf } from "./sqs/wire.js";

/**
 * Responds with an error in the request's own protocol, for a request that no handler has seen. `isRpc` says whether
 * its path belongs to an RPC method.
 */
export function respondWithError(request: NodeRequest, response: NodeResponse, isRpc: boolean, error: RpcError): void {
  const out = response as ServerResponse;
  const contentType = request.headers["content-type"];
  const type = isRpc && request.method === "POST" ? rpcType(contentType) : undefined;
  if (!isRpc && sqsActionOf(request.method, request.headers) !== undefined) {
    sendSqsError(response, toSqsError(error));
  } else if (!isRpc) {
    const e = restError(error, { errorCode: "" });
    out.writeHead(e.status, { "content-type": "application/json" }).end(errorText(e));
  } else if (type === undefined || !type.enveloped) {
    out.writeHead(httpStatus(error.code), { "content-type": "application/json" });
    out.end(JSON.stringify(connectErrorJson(error)));
  } else if (type.protocol === "connect") {
    const end = Buffer.from(`${" ".repeat(envelopeBytes)}${JSON.stringify({ error: connectErrorJson(error) })}`);
    end.writeUInt8(endStreamFlag);
    end.writeUInt32BE(end.length - envelopeBytes, 1);
    out.writeHead(200, { "content-type": contentType }).end(end);
  } else {
    const trailers: Record<string, string | string[]> = {};
    grpcErrorTrailers(error, trailers);
    // In gRPC-Web, a response without a message carries its trailers in the headers.
    out.writeHead(200, { "content-type": contentType, ...(type.protocol === "grpc-web" && trailers) });
    if (type.protocol === "grpc") out.addTrailers(trailers as Record<string, string>);
    out.end();
  }
}
