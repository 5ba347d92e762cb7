// Package transport carries requests to a server or a cluster. It chooses the node and the HTTP version, goes through
// proxies, keeps streams open for frames, and retries what is safe to retry.
package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
	"corvo.dev/corvo/internal/core"
)

// Options are those of corvo.Connect, which explains and checks them.
type Options struct {
	URL           string
	HasDefaultURL bool // neither an option nor a variable names a server
	APIKey        string
	Namespace     string
	Headers       [][2]string
	Bearer        func(context.Context) (string, error)
	TLS           *tls.Config
	RoundTripper  http.RoundTripper
	OnlyHTTP1     bool
	FollowsLeader bool
	Timeout       time.Duration
	Tries         int
	Backoff       core.Backoff
	Coder         *core.Coder // nil without a codec
	// A silent connection gets a PING after PingAfter, and is closed if PingTimeout then passes without a response.
	PingAfter, PingTimeout time.Duration
	// AnswerTime is how long the response to a frame may take, beyond the wait that the frame asks for.
	AnswerTime time.Duration
}

// Client holds the connections of one corvo.Client.
type Client struct {
	Options
	// Life ends when the client is closed.
	Life context.Context
	// The internal packages call these services.
	Worker corvov1connect.WorkerServiceClient
	Output corvov1connect.OutputServiceClient
	Step   corvov1connect.StepServiceClient

	auth corvov1connect.AuthServiceClient
	jobs corvov1connect.JobServiceClient
	// frames sends a single frame as a unary call to the path of the stream.
	frames *connect.Client[Frame, FrameResponse]
	// callFrames does the same for a frame of short calls.
	callFrames *connect.Client[corvov1.StreamCallsRequest, corvov1.StreamCallsResponse]
	connector  *connector
	servers    *servers
	end        context.CancelCauseFunc
	// isQuiet is true once a server has responded, or the client has warned that none does.
	isQuiet atomic.Bool
}

// MessageBytesMax is the longest message that a server reads.
const MessageBytesMax = 16 << 20

// anyServer is the address of all requests until the connector replaces it with that of the chosen server.
const anyServer = "http://corvo"

var sendLimit = connect.WithSendMaxBytes(MessageBytesMax)

// New returns a client, which does not contact a server until its first call.
func New(o Options) (*Client, error) {
	servers, err := newServers(o.URL)
	if err != nil {
		return nil, err
	}
	c := &Client{Options: o, servers: servers}
	c.Life, c.end = context.WithCancelCause(context.Background())
	if c.connector, err = newConnector(c.Life, &c.Options); err != nil {
		return nil, err
	}
	c.Worker, c.auth = Service(c, corvov1connect.NewWorkerServiceClient), Service(c, corvov1connect.NewAuthServiceClient)
	c.Output = Service(c, corvov1connect.NewOutputServiceClient)
	c.Step, c.jobs = Service(c, corvov1connect.NewStepServiceClient), Service(c, corvov1connect.NewJobServiceClient)
	c.frames = connect.NewClient[Frame, FrameResponse](c.connector, framesURL, sendLimit)
	c.callFrames = connect.NewClient[corvov1.StreamCallsRequest, corvov1.StreamCallsResponse](c.connector, callFramesURL, sendLimit)
	servers.serves, servers.proxy = c.serves, c.connector.proxy
	if o.FollowsLeader {
		servers.probe = c.probeLeader
	}
	if o.Coder != nil {
		core.OpenCoders.Store(o.Coder, nil)
	}
	return c, nil
}

// Service returns a generated client whose requests go through c.
func Service[S any](c *Client, create func(connect.HTTPClient, string, ...connect.ClientOption) S) S {
	return create(c.connector, anyServer, sendLimit)
}

// Close closes all connections, and ends the running calls.
func (c *Client) Close() {
	core.OpenCoders.Delete(c.Coder)
	c.end(errors.New("the client is closed"))
}
