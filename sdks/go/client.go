package corvo

// This file creates the client, and prepares its requests.

import (
	"context"
	"fmt"

	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/enqueue"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Client calls the API of a Corvo server or cluster. Create one with [Connect] and share it, because it is safe for
// concurrent use.
//
// The client retries failed requests, and a request ID ensures that each change takes effect only once. When a call
// finally fails, it returns an [*Error].
//
// The calls that manage queues, limits, budgets, access and the cluster, and that search jobs, are in
// [corvo.dev/corvo/admin].
type Client struct {
	// Batches creates and seals batches, which enqueue a callback when all their jobs have finished.
	Batches *Batches
	// Schedules manages the schedules that enqueue jobs at regular times.
	Schedules *Schedules

	o        *clientOptions
	conn     *transport.Client
	rpc      *stubs
	waiters  *enqueue.Waiters
	enqueuer *enqueue.Enqueuer
	reads    readMode
	forOtherPackages
}

type forOtherPackages = core.Private[sharedClient]

// sharedClient is what this module's other packages get from core.Reveal.
type sharedClient struct {
	*transport.Client
	Enqueuer     *enqueue.Enqueuer
	Prepare      func(proto.Message, []CallOption) error
	ValidateOnly bool
}

// readMode is what AtLeast and ValidateOnly add to requests.
type readMode struct {
	minIndex     uint64
	validateOnly bool
}

// Connect returns a client. It does not contact the server until the first call, so it succeeds even if the server is
// down. It fails with [InvalidArgument] if an option is invalid.
func Connect(options ...ClientOption) (*Client, error) {
	o := defaultClientOptions()
	for _, option := range options {
		option(o)
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	o.OnlyHTTP1, o.FollowsLeader = o.transport == TransportHTTP1, o.followLeader == "true"
	conn, err := transport.New(o.Options)
	if err != nil {
		return nil, err
	}
	c := &Client{
		o: o, conn: conn, rpc: new(transport.Service(conn, newStubs)), waiters: enqueue.NewWaiters(conn), enqueuer: enqueue.NewEnqueuer(conn),
	}
	return c.with(readMode{}), nil
}

// Close closes the client's connections. Running and later calls fail with [Cancelled]. Stop your workers first.
func (c *Client) Close() { c.conn.Close() }

// ValidateOnly returns a client for dry runs. Its calls return the same errors as real ones, but they change nothing
// and return empty results. Reads work as usual. Do not use it for a worker. You can pass it to admin.New, where bulk
// actions, ClearQueue and calls with a pattern count what they would change.
func (c *Client) ValidateOnly() *Client {
	return c.with(readMode{minIndex: c.reads.minIndex, validateOnly: true})
}

// AtLeast returns a client whose reads include every write up to this log index. Use it to read what another process
// has just written. A node that has not caught up after 5 seconds rejects the read with [Behind], and the client
// retries it.
func (c *Client) AtLeast(logIndex uint64) *Client {
	return c.with(readMode{minIndex: logIndex, validateOnly: c.reads.validateOnly})
}

// with returns a client that shares everything but its read mode.
func (c *Client) with(mode readMode) *Client {
	other := *c
	other.reads = mode
	other.forOtherPackages = core.Hide(sharedClient{c.conn, c.enqueuer, other.prepare, mode.validateOnly})
	other.addGroups()
	return &other
}

// call sends a request and retries it. It adds a request ID if the request has a field for one.
func call[Request, Response any](
	ctx context.Context, c *Client, m transport.Method[Request, Response], request *Request, options ...CallOption,
) (*Response, error) {
	if err := c.prepare(any(request).(proto.Message), options); err != nil {
		return nil, err
	}
	return transport.Call(ctx, c.conn, m, request)
}

// checkedCall sends a request unless one of the call's arguments is invalid.
func checkedCall[Request, Response any](
	ctx context.Context, c *Client, check *convert.Check, m transport.Method[Request, Response], request *Request, options ...CallOption,
) (*Response, error) {
	if check.Err != nil {
		return nil, check.Err
	}
	return call(ctx, c, m, request, options...)
}

// callUntilDone retries a call until the server responds or the context is done.
func callUntilDone[Request, Response any](
	ctx context.Context, c *Client, m transport.Method[Request, Response], request *Request,
) (*Response, error) {
	if err := c.prepare(any(request).(proto.Message), nil); err != nil {
		return nil, err
	}
	return transport.CallUntilDone(ctx, c.conn, m, request)
}

// prepare sets the fields that all requests of a kind have in common.
func (c *Client) prepare(request proto.Message, options []CallOption) error {
	var o callOptions
	for _, option := range options {
		option.applyToCall(&o)
	}
	if len(o.requestID) > 128 {
		return invalid("request_id", fmt.Sprintf("must have at most 128 bytes, not %d", len(o.requestID)))
	}
	message := request.ProtoReflect()
	fields := message.Descriptor().Fields()
	if field := fields.ByName("request_id"); field != nil && message.Get(field).String() == "" {
		if o.requestID == "" {
			o.requestID = transport.NewRequestID()
		}
		message.Set(field, protoreflect.ValueOfString(o.requestID))
	}
	for name, option := range o.fields {
		field := fields.ByName(name)
		if field == nil || message.Has(field) {
			return option.misplaced()
		}
		states, isList := option.value.([]JobState)
		if option.value == "" || (isList && len(states) == 0) {
			return invalid(string(name), "is empty; pass a value, or remove "+option.function)
		}
		if !isList {
			message.Set(field, protoreflect.ValueOf(option.value))
		}
		for _, state := range states {
			message.Mutable(field).List().Append(protoreflect.ValueOfString(string(state)))
		}
	}
	if field := fields.ByName("min_index"); field != nil && c.reads.minIndex > 0 {
		message.Set(field, protoreflect.ValueOfUint64(c.reads.minIndex))
	}
	if field := fields.ByName("validate_only"); field != nil && c.reads.validateOnly {
		message.Set(field, protoreflect.ValueOfBool(true))
	}
	return nil
}
