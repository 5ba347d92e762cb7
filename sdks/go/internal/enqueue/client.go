// Package enqueue has the machinery of a producer. It merges concurrent enqueues, encodes and splits lists of jobs, and
// waits for jobs to finish.
package enqueue

import (
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

// Shared is what a corvo.Client shares with this module's other packages. Option is corvo.CallOption.
type Shared[Option any] struct {
	*transport.Client
	Enqueuer *Enqueuer
	Waiters  *Waiters
	// Prepare applies a call's options and the client's read mode to a request.
	Prepare func(request proto.Message, options []Option) error
	// ValidateOnly is true for a client that makes dry runs.
	ValidateOnly bool
}
