// Sends a unary call from Node. Connect's own transport would take twice the CPU time, because for every call it links
// and fires abort signals, copies the headers several times, and passes both bodies through async iterators.
import { finished, type Readable } from "node:stream";
import { create } from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { createMethodSerializationLookup } from "@connectrpc/connect/protocol";
import { errorFromJsonBytes, validateResponseWithCompression } from "@connectrpc/connect/protocol-connect";
import { timerMsMax } from "../core/retry.js";
import type { Endpoint } from "./endpoint.js";
import { messageBytesMax } from "./message-size.js";
import { unavailable } from "./sockets.js";
import { type Identity, sdkName, sdkVersion, serverTimeoutMs } from "./transport-options.js";

/** A server that rejects a message while it is being sent closes the connection, and with it every other call. */
export const sizeLimits = { readMaxBytes: 2 ** 32 - 1, writeMaxBytes: messageBytesMax };

const protocolHeaders = { "content-type": "application/proto", "connect-protocol-version": "1" };
const userAgent = `${sdkName}/${sdkVersion}`;

/** Returns the function that sends calls to an endpoint. `explain` may replace the error of a failed request. */
export function unaryCalls(
  endpoint: Endpoint,
  identity?: Identity,
  explain = (thrown: unknown): unknown => thrown,
): Transport["unary"] {
  let constantCredentials: Record<string, string> | undefined;
  return async (method, callerSignal, timeoutMs = 0, given, input, values) => {
    const headers: Record<string, string> = given ? Object.fromEntries(new Headers(given)) : {};
    headers["user-agent"] ??= userAgent;
    // Firing a signal is expensive, so this one fires only if the call fails.
    const failure = new AbortController();
    const { signal } = failure;
    const cancel = (): void => failure.abort(callerSignal?.reason);
    const expire = (): void => failure.abort(new ConnectError("the operation timed out", Code.DeadlineExceeded));
    const timer = timeoutMs > 0 && timeoutMs <= timerMsMax ? setTimeout(expire, timeoutMs) : undefined;
    if (callerSignal?.aborted) cancel();
    callerSignal?.addEventListener("abort", cancel);
    let credentials = constantCredentials;
    try {
      credentials ??= (await identity?.headers(signal)) ?? {};
      if (!identity?.canChange) constantCredentials = credentials;
      Object.assign(headers, protocolHeaders, credentials);
      const deadlineMs = values?.get(serverTimeoutMs) ?? (timeoutMs > 0 ? timeoutMs : undefined);
      if (deadlineMs !== undefined) headers["connect-timeout-ms"] = String(deadlineMs);
      const { getI, getO } = createMethodSerializationLookup(method, undefined, undefined, sizeLimits);
      const request = getI(true).serialize(create(method.input, input));
      const path = `${endpoint.basePath}/${method.parent.typeName}/${method.name}`;

      const { status, header, body } = await endpoint.send(path, headers, request, signal);
      const { unaryError } = validateResponseWithCompression("unary", [], true, status, header);
      const bytes = await readAll(body);
      if (unaryError) throw errorFromJsonBytes(bytes, header, unaryError);
      // No method of the API has trailers.
      const trailer = new Headers();
      return { stream: false, service: method.parent, method, header, message: getO(true).parse(bytes), trailer };
    } catch (thrown) {
      if (signal.aborted) throw ConnectError.from(signal.reason, Code.Canceled);
      failure.abort(thrown);
      throw ConnectError.from(credentials ? explain(thrown) : thrown);
    } finally {
      clearTimeout(timer);
      callerSignal?.removeEventListener("abort", cancel);
    }
  };
}

function readAll(body: Readable): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    body.on("data", (chunk) => chunks.push(chunk));
    finished(body, { writable: false }, (cause) => {
      if (cause) return reject(unavailable(cause));
      // The message's fields of bytes get the type of this array.
      const { buffer, byteOffset, length } = Buffer.concat(chunks);
      resolve(new Uint8Array(buffer, byteOffset, length));
    });
  });
}
