// What the commands say about a server with several shards. An admin of such a server sees one namespace at a time, so
// the commands that otherwise give an overview of all namespaces have to point that out.
import type { Session } from "./session.js";

/** A shard, as in the cluster status. */
export interface Shard {
  shard: number;
  /** Empty if the shard has no leader. */
  leader_id: string;
  /** This field and the following ones are missing if the server is Corvo v0.3. */
  namespaces?: string[];
  events_per_second?: number;
  live_jobs?: number;
}

/** The part of the cluster status that lists the shards. Only admins of a server with several shards get it. */
export interface ShardedStatus {
  groups?: Shard[];
}

/** Returns the namespaces whose queues this admin would also see if the server had one shard. */
export function hiddenNamespaces(session: Session, { groups = [] }: ShardedStatus): string[] {
  if (!["", "default"].includes(session.client.namespace)) return [];
  return groups.flatMap(({ namespaces = [] }) => namespaces).filter((name) => name !== "default");
}

/** Tells an admin that a list of queues leaves out the other namespaces. */
export function noteHiddenNamespaces(session: Session, status: ShardedStatus): void {
  const [other] = hiddenNamespaces(session, status);
  if (other === undefined) return;
  session.note(
    `note: this server has several shards, so only the queues of the namespace default are shown. To see another namespace, add for example --namespace ${other}`,
  );
}
