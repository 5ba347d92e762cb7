package transport

// This file checks that a leader's advertised URL is reachable and safe before the client uses it.

import (
	"context"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// leaderHeader has the URL of the leader of the caller's namespace, if a node has forwarded the call there.
const leaderHeader = "Corvo-Leader"

// probeTimeout is the time limit for all calls of one probe together.
const probeTimeout = 2 * time.Second

// probeLeader reports whether calls to leader would have the same effect as calls to current. A node advertises the URL
// at which it expects clients to reach it, but behind a load balancer, a port-forward or a proxy, that URL may be
// unreachable or belong to another server.
//
// The credential is sent to leader only after it has named the same cluster. It must then see the same caller, which is
// not the case if a proxy in front of current adds the credential or the namespace.
func (c *Client) probeLeader(ctx context.Context, leader, current string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	clusterID := func(t target) string {
		info, err := c.Worker.GetServerInfo(onto(ctx, t), connect.NewRequest(&corvov1.GetServerInfoRequest{}))
		if err != nil {
			return ""
		}
		return info.Msg.ClusterId
	}
	caller := func(t target) string {
		who, err := c.auth.WhoAmI(onto(ctx, t), connect.NewRequest(&corvov1.WhoAmIRequest{}))
		if err != nil {
			return ""
		}
		return who.Msg.Principal + "\n" + who.Msg.Role + "\n" + who.Msg.Namespace
	}
	agree := func(ask func(target) string, first target) bool {
		said := ask(first)
		return said != "" && said == ask(target{url: current})
	}
	return agree(clusterID, target{url: leader, anonymous: true}) && agree(caller, target{url: leader})
}
