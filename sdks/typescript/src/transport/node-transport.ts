// Puts together the transport for Node: an HTTP client and streams of frames for each server, and the choice among them.
import { Code, ConnectError, type Interceptor, type Transport } from "@connectrpc/connect";
import { createTransport } from "@connectrpc/connect/protocol-connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { explained, explainFailures, socketProblem } from "../core/foreign-errors.js";
import { callFrames } from "./call-frame-codec.js";
import { CallFrames } from "./call-frames.js";
import { Endpoint, type EndpointOptions } from "./endpoint.js";
import { FrameStreams, lifecycleFrames } from "./frame-streams.js";
import type { FrameRoutes } from "./frames.js";
import type { ProbeConnection } from "./leader-probe.js";
import { type OpenServer, Servers } from "./servers.js";
import type { Serves } from "./silence.js";
import { type Credentials, Identity, identify } from "./transport-options.js";
import { sizeLimits, unaryCalls } from "./unary-call.js";

/** The servers to connect to, and the credentials. Everything in it except a function as `bearerToken` can be sent to another thread. */
export interface Connecting extends Credentials, EndpointOptions {
  readonly urls: readonly string[];
  readonly isDefaultUrl?: boolean;
}

export interface OpenTransport {
  routes: FrameRoutes;
  close: () => void;
}

interface OpenOptions {
  /** Whether a call that times out is also a reason to move on to the next server. */
  impatient?: boolean;
  /** Without it, the client stays with the given URLs. */
  probeLeader?: (leader: ProbeConnection, current: ProbeConnection) => Promise<boolean>;
}

export function openTransport(connecting: Connecting, { impatient, probeLeader }: OpenOptions = {}): OpenTransport {
  const identity = new Identity(connecting);
  const endpoints = new Set<Endpoint>();
  let isClosed = false;
  const openEndpoint = (url: string, onSilence?: (error: ConnectError) => void): Endpoint => {
    const endpoint = new Endpoint(url, connecting, onSilence);
    endpoints.add(endpoint);
    if (isClosed) endpoint.close();
    return endpoint;
  };
  const open: OpenServer = (url, { onSilence, onHeaders }) => {
    const endpoint = openEndpoint(url, onSilence);
    const streams = new FrameStreams(lifecycleFrames, endpoint, url, identity, onHeaders);
    const problem = (root: Error): string => socketProblem(root, endpoint.proxy, connecting.isDefaultUrl);
    const alone = unaryCalls(endpoint, identity, (thrown) => explained(thrown, url, problem));
    const callStreams = new FrameStreams(callFrames, endpoint, url, identity, onHeaders);
    return {
      transport: {
        // A function may return another user's token for each call, and such calls must not share a request.
        unary: identity.canChange ? alone : new CallFrames(alone, callStreams, onHeaders).unary,
        stream: streamCalls(url, endpoint, [identify(identity), explainFailures(url, problem)]),
      },
      sendOnStream: (frame) => streams.send(frame),
      disconnect: () =>
        endpoint.disconnect(
          new ConnectError(`${url} stopped responding, so the client switched to another node.`, Code.Unavailable),
        ),
    };
  };
  // A probe has a connection of its own, because large requests can hold up the one that is in use.
  const openForProbe = (url: string): ProbeConnection => {
    const endpoint = openEndpoint(url);
    return {
      withCredential: unaryCalls(endpoint, identity),
      withoutCredential: unaryCalls(endpoint),
      close() {
        endpoints.delete(endpoint);
        endpoint.close();
      },
    };
  };
  const probe =
    probeLeader &&
    (async (leader: string, current: string) => probeLeader(openForProbe(leader), openForProbe(current)));
  const serves: Serves = (url, signal) => {
    const { withCredential, close } = openForProbe(url);
    return withCredential(WorkerService.method.getServerInfo, signal, undefined, undefined, {})
      .then(
        () => true,
        () => false,
      )
      .finally(close);
  };
  const close = (): void => {
    isClosed = true;
    identity.cancel();
    for (const endpoint of endpoints) endpoint.close();
  };
  return { routes: new Servers(connecting.urls, open, { impatient, probe, serves }), close };
}

function streamCalls(baseUrl: string, { httpClient }: Endpoint, interceptors: Interceptor[]): Transport["stream"] {
  return createTransport({
    baseUrl,
    httpClient,
    interceptors,
    useBinaryFormat: true,
    acceptCompression: [],
    sendCompression: null,
    compressMinBytes: 0,
    ...sizeLimits,
  }).stream;
}
