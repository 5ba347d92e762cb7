package corvo

import (
	"context"
	"strconv"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// ClusterStatus is a cluster as the node that answers sees it. A single server is a cluster of one.
type ClusterStatus struct {
	// Status is "healthy", "degraded" (everything works, but a node does not answer), "read_only" (new jobs are refused,
	// because the disk or the memory for jobs is full), "no_leader", "copying" (the node gets its data from the leader) or
	// "starting".
	Status string
	// NodeID is the name of the node that answers.
	NodeID string
	// State is its role: "Leader", "Follower", "Candidate" or "Shutdown".
	State string
	// LeaderID is the name of the leader. "": none is known.
	LeaderID string
	// LeaderSince is zero if there is no leader.
	LeaderSince time.Time
	// Term rises with each election.
	Term uint64
	// CommitIndex is the last log index that is committed, AppliedIndex the last that this node has applied. With several
	// shards: their sums.
	CommitIndex, AppliedIndex uint64
	// Durable is false with --durable=false: the server answers before data is on disk.
	Durable bool
	// Shards is 1 or more.
	Shards int
	// LiveJobs is the number of jobs in memory.
	LiveJobs int64
	// StateBytes is the memory of jobs and queues.
	StateBytes int64
	// BackupAt is when the last complete backup was made. Zero: none since the nodes started.
	BackupAt time.Time
	Nodes    []NodeInfo
}

// NodeInfo is a member of a cluster.
type NodeInfo struct {
	ID string
	// Role is "Leader", "Follower", "Candidate" or "Rejoining" (its data were damaged or lost, and it gets them from the
	// others). "": it does not answer.
	Role  string
	Voter bool
	// Reachable: the node that answers has heard it within the last 2 s.
	Reachable bool
	// URL is where clients reach it. "": not known yet.
	URL string
	// Version of its program. "": not known yet.
	Version string
	// Lag is the number of log entries that it lacks. Only the leader knows; other nodes say 0.
	Lag uint64
	// DiskFreeBytes is the free space of the disk with its data. 0: unknown.
	DiskFreeBytes uint64
}

// Status returns health, leader and members of the cluster, as the node that answers sees them.
func (c *Client) Status(ctx context.Context) (ClusterStatus, error) {
	s, err := call(ctx, c, c.rpc.cluster.GetClusterStatus, &corvov1.GetClusterStatusRequest{})
	if err != nil {
		return ClusterStatus{}, err
	}
	index := func(text string) uint64 {
		n, _ := strconv.ParseUint(text, 10, 64) // "": none yet
		return n
	}
	return ClusterStatus{
		Status: s.Status, NodeID: s.NodeId, State: s.State, LeaderID: s.LeaderId, LeaderSince: timeOf(s.LeaderSince),
		Term: s.Term, CommitIndex: index(s.CommitIndex), AppliedIndex: index(s.AppliedIndex), Durable: !s.RaftNosync,
		Shards: max(1, int(s.Shards)), LiveJobs: s.LiveJobs, StateBytes: s.StateBytes, BackupAt: timeOf(s.BackupAt),
		Nodes: convert(s.Nodes, func(n *corvov1.ClusterNode) NodeInfo {
			return NodeInfo{n.Id, n.Role, n.Voter, n.Reachable, n.ClientUrl, n.Version, n.Lag, n.DiskFreeBytes}
		}),
	}, nil
}
