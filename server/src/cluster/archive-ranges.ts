// Lets a node repair a damaged part of its archive (the files that store finished jobs) by downloading the same bytes
// from another node. This file has both the client and the handler for that request.
import { pipeline } from "node:stream/promises";
import type { OpenedReplica } from "@corvo/replica";
import type { ArchiveItem, ArchiveRange } from "@corvo/storage";
import type { PeerHttp } from "./peer-http.js";
import { decodeItems, encodeItems } from "./snapshot-format.js";

const path = "/peer/archive";
/**
 * This header identifies the node that the request is meant for. The receiver checks it, because a different node, even
 * from another cluster, may have taken over the address.
 */
const nodeHeader = "corvo-node";
const rangeHeader = "corvo-archive-range";
/** A request fails if it makes no progress for this long. */
const idleMs = 10_000;

interface NodeIdentity {
  clusterId: string;
  shard: number;
  id: number;
}

const nameOf = ({ clusterId, shard, id }: NodeIdentity): string => `${clusterId}/${shard}/${id}`;

/**
 * Downloads one byte range of another node's archive of finished jobs. The result has the records in that range, and
 * markers for the parts that are empty or damaged on that node. Rejects if the response is incomplete.
 */
export function fetchArchiveRange(
  http: PeerHttp,
  address: string,
  node: NodeIdentity,
  { segment, offset, end }: ArchiveRange,
): Promise<ArchiveItem[]> {
  const stream = http.request(address, {
    ":path": path,
    [nodeHeader]: nameOf(node),
    [rangeHeader]: `${segment}/${offset}/${end}`,
  });
  stream.setTimeout(idleMs, () => stream.destroy(new Error("no response")));
  return decodeItems(stream);
}

export function serveArchiveRanges(http: PeerHttp, self: NodeIdentity, repair: OpenedReplica["repair"]): void {
  http.on(path, (stream, headers) => {
    // Stream errors are ignored here, because the requesting node sees an incomplete response and retries.
    stream.on("error", () => {});
    const [, segment, offset, end] =
      /^(\d{1,10})\/(\d{1,10})\/(\d{1,10})$/.exec(String(headers[rangeHeader]))?.map(Number) ?? [];
    const isValid = end !== undefined && headers[nodeHeader] === nameOf(self);
    const batches = isValid ? repair.serve({ segment, offset, end }) : undefined;
    if (stream.destroyed) return;
    if (batches === undefined) return stream.respond({ ":status": 503 }, { endStream: true });
    stream.setTimeout(idleMs, () => stream.destroy());
    stream.respond({ ":status": 200 });
    pipeline(encodeItems(batches), stream).catch(() => stream.destroy());
  });
}
