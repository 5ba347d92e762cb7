import { shardsMax } from "@corvo/protocol";
import { defaultTiming } from "@corvo/raft";
import type { ServerFlag } from "./flag.js";

/** How this node and the others of its cluster find and reach each other. */
export const clusterFlags: readonly ServerFlag[] = [
  {
    name: "raft-bind",
    kind: "text",
    default: ":9000",
    description:
      "address for the other nodes, host:port or :port; without other nodes, the port opens only if this flag is given",
  },
  {
    name: "raft-advertise",
    kind: "text",
    default: "",
    description:
      "host:port at which the other nodes reach --raft-bind; default: its host, or the address from which this node joined",
  },
  {
    name: "advertise",
    kind: "text",
    default: "",
    description: "URL at which clients reach this node; default: the host of --raft-advertise with the port of --bind",
  },
  {
    name: "cluster-key",
    kind: "text",
    default: "",
    description:
      "secret of all nodes, 64 hexadecimal digits; default: the founder makes one and sends it to nodes that join. CORVO_CLUSTER_KEY is safer than the command line; two keys separated by a comma allow a change node by node",
  },
  {
    name: "raft-shards",
    kind: "int",
    default: "1",
    min: 1,
    max: shardsMax,
    description:
      "number of Raft groups over which the namespaces are distributed. Each namespace is stored in one shard, so this helps only with several nodes and several namespaces. It must be the same on all nodes, and cannot change for a data directory. The shards use consecutive ports, starting at that of --raft-bind",
  },
  {
    name: "raft-heartbeat-interval",
    kind: "duration",
    default: `${defaultTiming.heartbeatMs}ms`,
    min: 10,
    max: 200,
    description:
      "how often the leader tells the other nodes that it is alive; at most a fifth of --raft-election-timeout",
  },
  {
    name: "raft-election-timeout",
    kind: "duration",
    default: `${defaultTiming.electionTimeoutMs}ms`,
    min: 500,
    // Calls wait 10 s for a leader, which must be enough for the timeout and an election.
    max: 5000,
    description:
      "how long the leader may be silent before the other nodes elect a new one; raise it if a slow network or busy machines cause needless elections",
  },
  {
    name: "bootstrap",
    kind: "bool",
    default: "true",
    description:
      "an empty data directory becomes a new cluster; false: the node joins that of --join, or waits for corvo cluster add",
  },
  {
    name: "join",
    kind: "text",
    default: "",
    description:
      "HTTP address of any node of the cluster that a node with an empty data directory joins; several are separated by commas. CORVO_API_KEY or CORVO_ADMIN_PASSWORD must contain an admin's credential if the cluster has any",
  },
  {
    name: "discover",
    kind: "text",
    default: "",
    description:
      "dns: a node with an empty data directory finds the others by --discover-dns-name, and joins their cluster or founds one with them; all nodes need the same --cluster-key, --bind and --raft-bind. --join wins",
  },
  {
    name: "discover-dns-name",
    kind: "text",
    default: "",
    description: "host name that has the addresses of all nodes, also of those that do not serve yet",
  },
  {
    name: "expect",
    kind: "int",
    default: "3",
    min: 1,
    max: 7,
    description:
      "number of nodes that a new cluster waits for: until then /readyz answers 503; with --discover, so many new nodes found it together",
  },
];
