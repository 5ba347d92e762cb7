// The flags with which the nodes of a cluster find and reach each other.
import { shardsMax } from "@corvo/protocol";
import { defaultTiming } from "@corvo/raft";
import type { ServerFlag } from "./flag.js";

export const clusterFlags: readonly ServerFlag[] = [
  {
    name: "raft-bind",
    kind: "text",
    default: ":9000",
    description:
      "Address on which this node listens for other nodes, as host:port or :port. A single node opens this port only if you set the flag.",
  },
  {
    name: "raft-advertise",
    kind: "text",
    default: "",
    description:
      "Address at which other nodes can reach this node's --raft-bind port, as host:port. By default, this is the host in --raft-bind, or the address from which this node joined the cluster.",
  },
  {
    name: "advertise",
    kind: "text",
    default: "",
    description:
      "URL at which clients can reach this node. By default, it combines the host in --raft-advertise with the port in --bind.",
  },
  {
    name: "cluster-key",
    kind: "text",
    default: "",
    description:
      "Secret that authenticates and encrypts the traffic between nodes, as 64 hexadecimal digits. By default, the first node generates a key and sends it to each node that joins. To rotate the key one node at a time, give two keys separated by a comma. Prefer the CORVO_CLUSTER_KEY environment variable to the command line.",
  },
  {
    name: "raft-shards",
    kind: "int",
    default: "1",
    min: 1,
    max: shardsMax,
    description:
      "Number of shards (independent Raft groups) across which namespaces are spread. Each namespace is stored in one shard, so sharding only helps if you have several nodes and several namespaces. Use the same value on all nodes. You cannot change it for an existing data directory. Each shard uses one port, counting up from the --raft-bind port.",
  },
  {
    name: "raft-heartbeat-interval",
    kind: "duration",
    default: `${defaultTiming.heartbeatMs}ms`,
    min: 10,
    max: 200,
    description:
      "How often the leader sends a heartbeat to the other nodes. It can be at most one fifth of --raft-election-timeout.",
  },
  {
    name: "raft-election-timeout",
    kind: "duration",
    default: `${defaultTiming.electionTimeoutMs}ms`,
    min: 500,
    // A request waits up to 10 seconds for a leader. This maximum ensures that the election timeout and the election
    // itself fit into that time.
    max: 5000,
    description:
      "How long the other nodes wait without hearing from the leader before they elect a new leader. Raise it if a slow network or busy machines cause unnecessary elections.",
  },
  {
    name: "bootstrap",
    kind: "bool",
    default: "true",
    description:
      "Create a new cluster if the data directory is empty. If this is false, the node joins the cluster given by --join, or waits until you run corvo cluster add, which needs --cluster-key unless --raft-bind is a loopback address.",
  },
  {
    name: "join",
    kind: "text",
    default: "",
    description:
      "HTTP address of a node in the cluster to join, or several addresses separated by commas. A node with an empty data directory joins their cluster, and a node with data checks that it belongs to it. If the cluster requires authentication, put an admin key in CORVO_API_KEY or the admin password in CORVO_ADMIN_PASSWORD.",
  },
  {
    name: "discover",
    kind: "text",
    default: "",
    description:
      "Set this to dns to find the other nodes by looking up --discover-dns-name. A node with an empty data directory then joins their cluster, or bootstraps a new cluster with them. All nodes need the same --cluster-key, --bind and --raft-bind. If you also set --join, this flag is ignored.",
  },
  {
    name: "discover-dns-name",
    kind: "text",
    default: "",
    description:
      "Host name that resolves to the addresses of all nodes, including nodes that are not ready yet. In Kubernetes, use a headless service.",
  },
  {
    name: "expect",
    kind: "int",
    default: "3",
    min: 1,
    max: 7,
    description:
      "Number of nodes that a new cluster waits for. Until they have joined, /readyz responds with 503. If you use --discover, or set this flag and list all nodes in --join, the nodes create a cluster once this many have started without data.",
  },
];
