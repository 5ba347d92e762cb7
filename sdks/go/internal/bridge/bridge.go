// Package bridge gives the other packages of this module access to what package corvo does not export. Package corvo sets
// its variables when it is loaded; all of them know the real types behind any.
package bridge

import (
	"context"
	"net/http"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Attempt is the end of an attempt.
type Attempt struct {
	// Outcome is "complete", "fail", "retry", "discard", "snooze", "cancel", "release", "rate_limited", "continue", "hold" or "suspend".
	Outcome string
	Err     error
	// Delay is that of "snooze", "retry" and "rate_limited".
	Delay time.Duration
	// Limit is the limit that "rate_limited" pauses.
	Limit string
	// Charges has the costs that the attempt reports, by limit.
	Charges map[string]int
	// Ack is what the server would be told of a complete, continued or held job.
	Ack *corvov1.AckBatchItem
}

var (
	// Run runs one attempt of a *corvo.Worker, with middleware, time limit and error mapping.
	Run func(ctx context.Context, worker any, job *corvov1.FetchBatchJob) Attempt
	// Lenient returns a payload whose invalid UTF-8 is replaced, as in Corvo v0.3. Package corvo would reject it.
	Lenient func(payload any) any
	// Request returns the request that Enqueue would send for a corvo.NewJob, or a *corvo.Error.
	Request func(job any) (*corvov1.EnqueueRequest, error)
	// Flow converts a message to a *corvo.Flow.
	Flow func(flow *corvov1.Flow) any
	// Transport returns the transport that a *corvo.Client was given.
	Transport func(client any) http.RoundTripper
	// OpenStream opens a stream of frames of a *corvo.Client to the server at an address; "": to the client's current one.
	OpenStream func(ctx context.Context, client any, url string) *Stream
)

// Stream is a stream of frames.
type Stream = connect.BidiStreamForClient[corvov1.LifecycleStreamRequest, corvov1.LifecycleStreamResponse]
