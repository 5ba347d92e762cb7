import { readFileSync } from "node:fs";
import type { DescMethod } from "@bufbuild/protobuf";
import type { Interceptor, Transport } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { probeLeader } from "./leader-probe.js";
import { messageBytesMax } from "./message-size.js";
import { noStaleReads, openServers } from "./sessions.js";
import { baseUrlOf, type Credentials, identify } from "./transport-options.js";

/** All in PEM. */
export interface TlsOptions {
  /** Certificates of the authorities that are trusted. Default: the file of `CORVO_CA_CERT`, else those of Node. */
  ca?: string | Buffer;
  /** Certificate and key of this client, for servers that want one. Default: the files of `CORVO_CLIENT_CERT` and `CORVO_CLIENT_KEY`. */
  cert?: string | Buffer;
  key?: string | Buffer;
}

/** To which servers, as whom. Everything in it but a function as `bearerToken` can be sent to another thread. */
export interface Connecting extends Credentials {
  readonly urls: readonly string[];
  readonly tls: TlsOptions;
}

export interface OpenTransport {
  transport: Transport;
  close: () => void;
}

const withNoStaleReads: Interceptor = (next) => (request) => {
  request.header.set(noStaleReads, "1");
  return next(request);
};

const direct = new Set<DescMethod>([WorkerService.method.enqueue, WorkerService.method.enqueueBatch]);

/** For all calls. Those that add jobs take the short way of `directCalls`. */
export function openTransport(connecting: Connecting): OpenTransport {
  return openServers(connecting, { probeLeader }, (directCall, baseUrl, sessionManager, identity) => {
    const { unary, stream } = createConnectTransport({
      baseUrl,
      httpVersion: "2",
      useBinaryFormat: true,
      // A server that refuses a message while it is being sent ends the connection, and every other call on it.
      writeMaxBytes: messageBytesMax,
      interceptors: [identify(identity), withNoStaleReads],
      sessionManager,
    });
    return { unary: (method, ...rest) => (direct.has(method) ? directCall : unary)(method, ...rest), stream };
  });
}

export function urlsOf(given: string | readonly string[]): string[] {
  const urls = (typeof given === "string" ? given.split(",") : given).map((url) => baseUrlOf(url.trim()));
  for (const url of urls)
    if (!/^https?:\/\/[^/]/i.test(url) || !URL.canParse(url))
      throw new TypeError(`url: "${url}" is not an address like http://localhost:8080`);
  if (urls.length === 0) throw new TypeError("url: the list has no address");
  return urls;
}

export function tlsOf({ ca, cert, key }: TlsOptions = {}): TlsOptions {
  const file = (name: string): Buffer | undefined => {
    const path = process.env[name];
    return path ? readFileSync(path) : undefined;
  };
  return {
    ca: ca ?? file("CORVO_CA_CERT"),
    cert: cert ?? file("CORVO_CLIENT_CERT"),
    key: key ?? file("CORVO_CLIENT_KEY"),
  };
}
