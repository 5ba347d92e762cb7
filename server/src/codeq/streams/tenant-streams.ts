// Routes codeQ streams to the right shard. A client sends its token in the first message, so the tenant is not known
// when the stream opens. Every stream therefore starts in shard 0 on the node that the client connected to, and moves
// to its tenant's shard after the first message. If another node leads that shard, this node relays the messages in
// both directions.

import type { ClientHttp2Stream, IncomingHttpHeaders } from "node:http2";
import { Readable } from "node:stream";
import { Code } from "@connectrpc/connect";
import { createEnvelopeReadableStream, encodeEnvelope } from "@connectrpc/connect/protocol";
import { codeToString } from "@connectrpc/connect/protocol-connect";
import {
  type BidiHandler,
  type BidiStream,
  type Call,
  endOnlyWhenComplete,
  type MessageSink,
  methodPath,
  RpcError,
  resetStream,
} from "@corvo/transport";
import type { Cluster } from "../../cluster/cluster.js";
import { written } from "../../forwarding/back-pressure.js";
import { leaderUnavailable } from "../../forwarding/forward-call.js";
import { clientHeader, withoutConnection } from "../../forwarding/forward-headers.js";
import { connectionLost } from "../../forwarding/forward-stream.js";
import type { CodeqCaller } from "../caller.js";
import type { CodeqDeps } from "../deps.js";

const leaderWaitMs = 10_000;
/** This header marks a stream that a node has relayed, so that it is not relayed again. */
const relayedHeader = "corvo-relayed";

/**
 * Hands a stream over to the shard and node that serve the authenticated caller. Returns the handler that takes over,
 * or undefined if the current shard and node already serve the caller.
 */
export type Move = (caller: CodeqCaller) => Promise<BidiStream | undefined>;

/** Creates the handler for a new codeQ stream in one particular shard. */
export type OpenSession = (call: Call, out: MessageSink, move: Move) => BidiStream;

/**
 * Routes each codeQ stream to the shard that stores its tenant's data. The tenant is unknown until the caller has
 * authenticated, so every stream starts in shard 0 and is then handed over.
 */
export class TenantStreams implements BidiHandler {
  readonly kind = "bidi";
  private readonly sessions: readonly OpenSession[];

  constructor(
    private readonly ofShards: readonly CodeqDeps[],
    sessionsOf: (deps: CodeqDeps) => OpenSession,
  ) {
    this.sessions = ofShards.map(sessionsOf);
  }

  open(call: Call, out: MessageSink): BidiStream {
    return this.openIn(0, call, out);
  }

  private openIn(here: number, call: Call, out: MessageSink): BidiStream {
    const [{ namespaces }] = this.ofShards;
    return this.sessions[here](call, out, async (caller) => {
      if (this.ofShards.length === 1) return undefined;
      const error = await namespaces.place(caller.namespace);
      if (error !== undefined) throw error;
      const shard = namespaces.shardOfCaller(caller);
      const { cluster } = this.ofShards[shard];
      if (cluster?.hasPeers) {
        const leader = await cluster.whenLeader(leaderWaitMs, () => !call.aborted);
        const mustRelay = !cluster.leads;
        if (leader === undefined || (mustRelay && call.header(relayedHeader) !== undefined)) throw leaderUnavailable();
        if (mustRelay) return relay(cluster, leader.peerAddress, call, out);
      }
      return shard === here ? undefined : this.openIn(shard, call, out);
    });
  }
}

/** Proxies a client's stream to the node at `address` over gRPC, forwarding messages in both directions. */
function relay({ http }: Cluster, address: string, call: Call, out: MessageSink): BidiStream {
  // Drop the headers that describe how the client encoded its messages, because the messages are forwarded as plain,
  // uncompressed gRPC.
  const kept = [...call.headers()].filter(([name]) => !/^(content|grpc|connect|accept)-|^te$/.test(name));
  const headers = {
    ...withoutConnection(Object.fromEntries(kept)),
    ":method": "POST",
    ":path": methodPath(call.method),
    ":scheme": "http",
    ":authority": call.header("host") ?? "localhost",
    "content-type": "application/grpc",
    te: "trailers",
    [clientHeader]: call.peer,
    [relayedHeader]: "1",
  };
  const stream = http.request(address, headers, { endStream: false });
  endOnlyWhenComplete(stream);
  call.onAbort(() => resetStream(stream));
  const responded = forwardResponses(stream, out);
  return {
    message: (bytes) => (stream.destroyed ? undefined : written(stream, encodeEnvelope(0, bytes))),
    end() {
      stream.end();
      return responded;
    },
  };
}

/**
 * Forwards the responses of a relayed stream from the other node to the client, as fast as the client reads them. Then
 * ends the client's stream with the gRPC status that the other node sent.
 */
export async function forwardResponses(stream: ClientHttp2Stream, out: MessageSink): Promise<void> {
  const status: IncomingHttpHeaders = {};
  const note = (headers: IncomingHttpHeaders): void => void Object.assign(status, headers);
  stream.on("response", note).on("trailers", note);
  try {
    for await (const { data } of readEnvelopes(stream)) await out.send(data);
  } catch {
    // The stream broke off without a status, which is reported to the client below.
  }
  const code = Number(status["grpc-status"]);
  if (code === 0) return out.end();
  if (!(code in Code)) return out.end(connectionLost());
  out.end(new RpcError(codeToString(code), "", decodeURIComponent(String(status["grpc-message"] ?? ""))));
}

function readEnvelopes(stream: ClientHttp2Stream) {
  // Without a high-water mark, the web stream would read ahead without a limit.
  const bytes = Readable.toWeb(stream, { strategy: { highWaterMark: 1 } });
  return createEnvelopeReadableStream(bytes as ReadableStream<Uint8Array>);
}
