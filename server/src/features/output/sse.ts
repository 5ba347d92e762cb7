// Serves a job's output as server-sent events. Any node serves the stream from its own replica instead of forwarding
// it, so an open stream survives a change of leader.
//
// The node first catches up with the leader. Otherwise it could reject a newly created job or API key as unknown, and a
// browser never reconnects after an error response.

import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { type OutputEntry, OutputEntrySchema } from "@corvo/gen/corvo/v1/output_pb.js";
import { quoted } from "@corvo/protocol";
import {
  type NodeRequest,
  type NodeResponse,
  noteCaller,
  peerOf,
  RpcError,
  rejected,
  resetStream,
  respondWithError,
  restJson,
} from "@corvo/transport";
import { headerOf } from "../../auth/credential.js";
import { httpAccess, outputRoute } from "../../auth/http-access.js";
import { confined, type Principal } from "../../auth/principal.js";
import { restStatusOf } from "../../auth/refusals.js";
import { ReadRounds } from "../../cluster/read-rounds.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { NamespaceShards } from "../../shards/namespaces.js";
import { beginEventStream, isOutputEventSource, outputJobId } from "../../util/event-source.js";
import { noLeader, type OutputQuery, OutputReader } from "./follow.js";

const catchUpMsMax = 2000;

/**
 * Streams job output to clients as server-sent events, for all shards. It tracks the open streams so that a shutdown
 * can interrupt them.
 */
export class OutputStreams {
  private readonly open = new Set<() => void>();
  private readonly rounds: ReadRounds[];

  constructor(
    private readonly shards: readonly RpcDeps[],
    private readonly namespaces: NamespaceShards,
  ) {
    this.rounds = shards.map(({ clock, cluster }) => new ReadRounds(clock, () => cluster!.confirm(catchUpMsMax)));
  }

  /**
   * Authenticates and serves `GET /api/v1/jobs/{id}/output`. The returned promise rejects only on an internal error.
   */
  async serve(req: NodeRequest, response: NodeResponse): Promise<void> {
    const res = response as ServerResponse;
    const closed = new AbortController();
    res.once("close", () => closed.abort());
    const interrupt = (): void => {
      if (!closed.signal.aborted) breakOff(req, response);
      closed.abort();
    };
    // Errors can be ignored, because a `close` event always follows them.
    res.on("error", () => {});
    this.open.add(interrupt);
    try {
      await this.stream(req, res, closed.signal, interrupt);
    } catch (thrown) {
      if (closed.signal.aborted) return;
      if (!(thrown instanceof RpcError)) throw thrown;
      const isTemporary = restStatusOf(thrown) === 429 || restStatusOf(thrown) >= 500;
      if (res.headersSent || (isTemporary && isOutputEventSource(req))) interrupt();
      else respondWithError(req, res, false, thrown);
    } finally {
      this.open.delete(interrupt);
    }
  }

  /** Interrupts all streams, so that their clients reconnect to another node. */
  close(): void {
    for (const interrupt of this.open) interrupt();
  }

  private async stream(
    req: NodeRequest,
    res: ServerResponse,
    signal: AbortSignal,
    interrupt: () => void,
  ): Promise<void> {
    const who = await this.authenticate(req, signal);
    const shard = this.namespaces.shardOfCaller(who);
    const deps = this.shards[shard];
    const query = queryOf(req);
    const caller = { principal: who, peer: peerOf(req) };
    const leave = deps.open.eventStreams.enter(caller);
    const unwatch = deps.guard.watch(who, httpAccess(outputRoute), interrupt);
    try {
      if (shard !== 0) await this.catchUp(shard, signal);
      for await (const entries of new OutputReader(deps, caller, query, signal).batches()) {
        if (signal.aborted) return;
        if (!res.headersSent) beginEventStream(res);
        if (!res.write(entries.map(eventOf).join("") || ":keepalive\n\n")) await once(res, "drain", { signal });
      }
      if (signal.aborted) return;
      // The status 204 stops an `EventSource`, which reconnects after any other successful response.
      if (!res.headersSent) res.writeHead(204, { "Cache-Control": "no-store" });
      res.end();
    } finally {
      leave();
      unwatch();
    }
  }

  private async authenticate(req: NodeRequest, signal: AbortSignal): Promise<Principal> {
    await this.catchUp(0, signal);
    const who = await this.shards[0].guard.http(headerOf(req), outputRoute, peerOf(req));
    if (who instanceof RpcError) throw who;
    noteCaller(req, who);
    return this.shards.length === 1 ? who : confined(who);
  }

  private async catchUp(shard: number, signal: AbortSignal): Promise<void> {
    if (this.shards[shard].cluster?.hasPeers && !(await this.rounds[shard].wait(() => !signal.aborted)))
      throw noLeader();
  }
}

/** Closes an incomplete response. An `EventSource` then reconnects, and other clients get a network error. */
function breakOff(req: NodeRequest, res: NodeResponse): void {
  if (isOutputEventSource(req)) (res.headersSent ? res : beginEventStream(res)).end();
  else if ("stream" in res) resetStream(res.stream);
  else res.destroy();
}

function eventOf(entry: OutputEntry): string {
  return `id: ${entry.seq}\ndata: ${restJson(OutputEntrySchema, entry)}\n\n`;
}

function queryOf(req: NodeRequest): OutputQuery {
  const { searchParams } = new URL(req.url!, "http://localhost");
  const follow = searchParams.get("follow") ?? "true";
  if (follow !== "true" && follow !== "false") throw invalid("follow", follow, "true or false");
  // A reconnecting browser sends its latest position in the `Last-Event-ID` header, while its URL still has the
  // position that it started from. The header therefore takes precedence.
  const lastEventId = headerOf(req)("last-event-id");
  const after = lastEventId || (searchParams.get("after") ?? "0");
  if (!/^\d{1,16}$/.test(after))
    throw invalid(lastEventId ? "Last-Event-ID" : "after", after, "the seq of the last entry that you received");
  return { jobId: outputJobId(req.url!)!, after: Number(after), follow: follow === "true" };
}

function invalid(field: string, value: string, remedy: string): RpcError {
  return rejected("INVALID_VALUE", `Invalid value ${quoted(value)} for "${field}": use ${remedy}.`, { field });
}
