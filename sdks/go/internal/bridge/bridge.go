// Package bridge gives the other packages of this module access to what package corvo does not export. Package corvo sets
// its variables when it is loaded; all of them know the real types behind any.
package bridge

import (
	"context"
	"net/http"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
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
	// Connect returns what package admin needs to send requests through a *corvo.Client.
	Connect func(client any) Connection
)

// These functions return their errors as a *corvo.Error.
var (
	// Invalid returns the error for an invalid argument. The problem completes a sentence that starts with the field.
	Invalid func(field, problem string) error
	// ToError converts the error of a Connect call.
	ToError func(ctx context.Context, err error) error
	// DamagedError names the jobs that a response has left out. It returns nil if there are none.
	DamagedError func(ids []string) error
	// CheckPriority rejects a word that is not a priority.
	CheckPriority func(priority string) error
	// CheckedQueue rejects an invalid queue name.
	CheckedQueue func(name string) (string, error)
	// JSONText encodes a value as JSON, and returns an empty string for nil.
	JSONText func(field string, value any) (string, error)
)

// Connection sends requests with the servers, credentials and retries of a *corvo.Client.
type Connection struct {
	// HTTPClient, URL and SendLimit are the arguments for creating a Connect client.
	HTTPClient connect.HTTPClient
	URL        string
	SendLimit  connect.ClientOption
	// Send applies the options, which are a []corvo.CallOption, to the request, and calls try until it succeeds or fails
	// for good. It returns the response's message.
	Send func(ctx context.Context, request proto.Message, options any, try Try) (any, error)
	// Lasting returns the context for a stream that is not retried and has no time limit.
	Lasting func(ctx context.Context) (context.Context, context.CancelFunc)
	// ValidateOnly is true for a client that makes dry runs.
	ValidateOnly bool
}

// Try sends a request once.
type Try func(ctx context.Context) (connect.AnyResponse, error)

// Stream is a stream of frames.
type Stream = connect.BidiStreamForClient[corvov1.LifecycleStreamRequest, corvov1.LifecycleStreamResponse]
