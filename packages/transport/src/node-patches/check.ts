// Checks at startup that Node still has the private properties which the patches use. Otherwise a patch could silently
// stop working after a Node upgrade, or fail at the first request.

import { createServer, IncomingMessage, ServerResponse } from "node:http";
import { performServerHandshake } from "node:http2";
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { createSecureContext, TLSSocket } from "node:tls";
import { nativeOf, socketHandle } from "./handles.js";
import { HTTPParser } from "./session-input.js";

/** Throws if this version of Node lacks a private property that a patch uses. It opens no connection. */
export function assertNodeInternals(): void {
  const [http1, http2] = [idleStream(), idleStream()];
  createServer().emit("connection", http1);
  const session = performServerHandshake(http2).on("error", () => {});
  const tls = new TLSSocket(new Socket(), { secureContext: createSecureContext({ ca: [] }) });
  const request = new IncomingMessage(tls);
  const missing = [
    ...findMissing("_http_common.HTTPParser", HTTPParser, "RESPONSE", "kOnBody"),
    ...findMissing("HTTPParser", HTTPParser?.prototype, "initialize", "execute", "consume", "close"),
    ...findMissing("the socket of an http.Server", http1, "_paused"),
    ...(http1.listenerCount("data") === 1 ? [] : ["the data listener of an http.Server's socket"]),
    ...findMissing("IncomingMessage", request, "_addHeaderLines"),
    ...findMissing("ServerResponse", new ServerResponse(request), "outputData.length"),
    ...findMissing("Http2Session[kHandle]", nativeOf(session), "receive"),
    ...findMissing("Socket._handle", socketHandle(tls), "bytesWritten", "writeQueueSize", "readStart", "readStop"),
    ...findMissing("Readable", http2, "readableBuffer.entries"),
    ...findMissing(
      "Writable",
      http2,
      "_writableState.decodeStrings",
      "_writableState.errored",
      "_writableState.pendingcb",
    ),
  ];
  for (const probe of [session, http1, http2, tls]) probe.destroy();
  if (missing.length === 0) return;
  throw new Error(
    `The Corvo server cannot run on Node ${process.versions.node}, because it lacks internals that Corvo needs to ` +
      `protect its connections: ${missing.join(", ")}. Use the Node 26 that is installed with Corvo.`,
  );
}

/** Returns the names of those property paths that are undefined in `object`. */
function findMissing(name: string, object: unknown, ...paths: string[]): string[] {
  const read = (value: unknown, key: string): unknown => (value as Record<string, unknown> | null | undefined)?.[key];
  return paths.filter((path) => path.split(".").reduce(read, object) === undefined).map((path) => `${path} of ${name}`);
}

function idleStream(): Duplex {
  return new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() }).on("error", () => {});
}
