// What the commands say about a server with several shards. An admin of such a server sees one namespace at a time, so
// the commands that otherwise give an overview of all namespaces have to point that out.

import type { GetClusterStatusResponse } from "@corvo/gen/corvo/rest-types.js";
import { Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";

/** The part of the cluster status that lists the shards. Only admins of a server with several shards get it. */
type ShardedStatus = Pick<GetClusterStatusResponse, "groups">;

/** Tells an admin that a list leaves out the other namespaces. */
export function noteHiddenNamespaces(session: Session, { groups = [] }: ShardedStatus): void {
  if (!["", "default"].includes(session.client.namespace)) return;
  const other = groups.flatMap(({ namespaces = [] }) => namespaces).find((name) => name !== "default");
  if (other === undefined) return;
  session.note(
    `note: this server has several shards, so only the namespace default is shown. To see another namespace, add for example --namespace ${other}`,
  );
}

/**
 * Below a table on a terminal, points out that other namespaces are hidden. Scripts skip this, because it costs a
 * request.
 */
export async function noteIfSharded(session: Session): Promise<void> {
  if (session.output !== "table" || !session.io.stdoutIsTty) return;
  try {
    noteHiddenNamespaces(session, (await session.client.call("getClusterStatus")).body);
  } catch (error) {
    // A key that may not read the cluster status is not an admin's.
    if (!(error instanceof Failure)) throw error;
  }
}
