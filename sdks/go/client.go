package corvo

// This file creates the client, and sends its requests with retries and request IDs.

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/bridge"
	"corvo.dev/corvo/internal/convert"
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

	o         *clientOptions
	rpc       *services
	connector *connector
	servers   *servers
	waiters   *jobWaiters
	enqueuer  *enqueuer
	version   *versionCheck
	backoff   backoff
	life      context.Context // ends when the client is closed
	end       context.CancelCauseFunc
	reads     readMode
}

// readMode is what AtLeast and ValidateOnly add to requests.
type readMode struct {
	minIndex     uint64
	validateOnly bool
}

// services holds the generated Connect clients.
type services struct {
	// frames sends a single frame as a unary call to the path of the stream.
	frames *connect.Client[frame, frameResponse]
	stubs
}

// messageBytesMax is the longest message that a server reads.
const messageBytesMax = 16 << 20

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
	servers, err := newServers(o.url)
	if err != nil {
		return nil, err
	}
	c := &Client{o: o, servers: servers, version: &versionCheck{lookup: make(chan struct{}, 1)}, backoff: o.backoff}
	c.life, c.end = context.WithCancelCause(context.Background())
	if c.connector, err = newConnector(c.life, o); err != nil {
		return nil, err
	}
	c.rpc = newServices(c.connector)
	servers.serves, servers.proxy = c.serves, c.connector.proxy
	if o.followLeader == "true" {
		servers.probe = c.probeLeader
	}
	c.waiters, c.enqueuer = newJobWaiters(c), &enqueuer{client: c}
	c.addGroups()
	return c, nil
}

// anyServer is the address of all requests until the connector replaces it with that of the chosen server.
const anyServer = "http://corvo"

var sendLimit = connect.WithSendMaxBytes(messageBytesMax)

func newServices(client connect.HTTPClient) *services {
	return &services{connect.NewClient[frame, frameResponse](client, framesURL, sendLimit), newStubs(client, anyServer, sendLimit)}
}

// Close closes the client's connections. Running and later calls fail with [Cancelled]. Stop your workers first.
func (c *Client) Close() {
	c.end(errors.New("the client is closed"))
}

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
	other.addGroups()
	return &other
}

// method is a unary method of a generated client.
type method[Request, Response any] func(context.Context, *connect.Request[Request]) (*connect.Response[Response], error)

// call sends a request and retries it. It adds a request ID if the request has a field for one.
func call[Request, Response any](
	ctx context.Context, c *Client, m method[Request, Response], request *Request, options ...CallOption,
) (*Response, error) {
	response, err := c.send(ctx, any(request).(proto.Message), options, func(ctx context.Context) (connect.AnyResponse, error) {
		return m(ctx, connect.NewRequest(request))
	})
	typed, _ := response.(*Response) // The response is nil after an error.
	return typed, err
}

// checkedCall sends a request unless one of the call's arguments is invalid.
func checkedCall[Request, Response any](
	ctx context.Context, c *Client, check *convert.Check, m method[Request, Response], request *Request, options ...CallOption,
) (*Response, error) {
	if check.Err != nil {
		return nil, check.Err
	}
	return call(ctx, c, m, request, options...)
}

// send is [call] without type parameters, so that package admin can use it too. It returns the response's message.
func (c *Client) send(ctx context.Context, request proto.Message, options []CallOption, try bridge.Try) (any, error) {
	if err := c.prepare(request, options); err != nil {
		return nil, err
	}
	var answer any
	err := c.repeat(ctx, func(ctx context.Context) error {
		t := ctx.Value(targetKey{}).(target)
		if _, waitsForJob := request.(*corvov1.FetchBatchRequest); !waitsForJob {
			t.watch.sent()
			defer func() { t.watch.ended(ctx.Err() == context.DeadlineExceeded) }()
		}
		got, err := try(ctx)
		if err != nil {
			return err
		}
		if lacksJobs(request, got.Any()) {
			return connect.NewError(connect.CodeUnavailable, errors.New("the server's response is empty; a proxy may have cut it off"))
		}
		c.servers.followInBackground(c.life, t, got.Header().Get(leaderHeader))
		answer = got.Any()
		return nil
	})
	return answer, err
}

// lasting is the context of a call that is not repeated and has no time limit of its own. It ends with the client.
func (c *Client) lasting(ctx context.Context) (context.Context, context.CancelFunc) {
	t := c.servers.pick()
	t.kind = requestWait
	ctx, cancel := context.WithCancelCause(onto(ctx, t))
	stop := context.AfterFunc(c.life, func() { cancel(context.Cause(c.life)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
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
	if field := fields.ByName("job_id"); field != nil && message.Has(field) {
		text, err := jobRefText(message.Get(field).String())
		if err != nil {
			return err
		}
		message.Set(field, protoreflect.ValueOfString(text))
	}
	if field := fields.ByName("request_id"); field != nil && message.Get(field).String() == "" {
		if o.requestID == "" {
			o.requestID = newRequestID()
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

// newRequestID returns a random ID. Its prefix tells the server that every retry has exactly the same bytes.
func newRequestID() string {
	var id [16]byte
	rand.Read(id[:]) // never fails
	return "corvo-sdk-" + hex.EncodeToString(id[:])
}
