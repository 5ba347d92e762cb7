package transport

// This file makes unary calls, and prepares the streams that are not retried.

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

// Method is a unary method of a generated client.
type Method[Request, Response any] func(context.Context, *connect.Request[Request]) (*connect.Response[Response], error)

// Call sends a request, and retries it within the client's limits of time and tries.
func Call[Request, Response any](ctx context.Context, c *Client, m Method[Request, Response], request *Request) (*Response, error) {
	if c.Coder == nil {
		return callUnchanged(ctx, c, m, request)
	}
	if err := c.Encode(ctx, any(request).(proto.Message)); err != nil {
		return nil, err
	}
	response, err := callUnchanged(ctx, c, m, request)
	if err != nil {
		return nil, err
	}
	return response, c.decode(ctx, response)
}

// callUnchanged is [Call] without the codec.
func callUnchanged[Request, Response any](ctx context.Context, c *Client, m Method[Request, Response], request *Request) (*Response, error) {
	response, err := c.send(ctx, request, func(ctx context.Context) (connect.AnyResponse, error) {
		got := connect.NewResponse(new(Response))
		err := c.tryInFrame(ctx, any(request).(proto.Message), any(got.Msg).(proto.Message), func() (err error) {
			got, err = m(ctx, connect.NewRequest(request))
			return err
		})
		return got, err
	})
	typed, _ := response.(*Response) // The response is nil after an error.
	return typed, err
}

// send is the part of [Call] that is not compiled again for each method. It returns the response's message.
func (c *Client) send(ctx context.Context, request any, try func(context.Context) (connect.AnyResponse, error)) (any, error) {
	if err := checkEncodable(request); err != nil {
		return nil, err
	}
	var answer any
	err := c.repeat(ctx, func(ctx context.Context) error {
		t := ctx.Value(targetKey{}).(target)
		switch request.(type) {
		case *corvov1.FetchBatchRequest, *corvov1.AwaitJobsRequest: // A late response to these is no sign of trouble.
		default:
			t.watch.sent()
			defer func() { t.watch.ended(ctx.Err() == context.DeadlineExceeded) }()
		}
		got, err := try(ctx)
		if err != nil {
			return err
		}
		if isCutOff(request, got.Any()) {
			return connect.NewError(connect.CodeUnavailable, errors.New("the server's response is empty; a proxy may have cut it off"))
		}
		c.servers.followInBackground(c.Life, t, got.Header().Get(leaderHeader))
		answer = got.Any()
		return nil
	})
	return answer, err
}

// checkEncodable rejects a request with invalid UTF-8, which protobuf cannot encode. Connect would report that like a broken
// connection, so the request would be retried.
func checkEncodable(request any) *core.Error {
	if _, err := proto.Marshal(request.(proto.Message)); err != nil {
		return core.CausedBy(err, core.Error{Reason: core.InvalidArgument, Code: "invalid_argument", Message: "IDs, names and other text must be valid UTF-8"})
	}
	return nil
}

// isCutOff reports whether a response lacks what every server sends. An empty body is a valid message, so a response that
// a proxy has cut off would otherwise pass for a success, or for a server without features.
func isCutOff(request, response any) bool {
	switch r := request.(type) {
	case *corvov1.EnqueueRequest:
		return !r.ValidateOnly && response.(*corvov1.EnqueueResponse).JobId == ""
	case *corvov1.EnqueueBatchRequest:
		return !r.ValidateOnly && len(response.(*corvov1.EnqueueBatchResponse).JobIds) == 0
	case *corvov1.GetServerInfoRequest:
		info := response.(*corvov1.GetServerInfoResponse)
		return info.ServerVersion == "" && len(info.Features) == 0
	}
	return false
}

// CallUntilDone retries a call until the server responds or the context is done.
func CallUntilDone[Request, Response any](
	ctx context.Context, c *Client, m Method[Request, Response], request *Request,
) (answer *Response, err error) {
	if c.Coder != nil {
		if err := c.Encode(ctx, any(request).(proto.Message)); err != nil {
			return nil, err
		}
	}
	if err := checkEncodable(request); err != nil {
		return nil, err
	}
	err = c.repeatTries(ctx, 0, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, c.AnswerTime)
		defer cancel()
		got, err := m(ctx, connect.NewRequest(request))
		if err == nil {
			answer = got.Msg
		}
		return err
	})
	return answer, err
}

// WaitingFetch is FetchBatch with a wait of its own. A server waits until 50 ms before the deadline that it is told. If it
// needs longer than that to lease the jobs, the request times out. The retry then gets more time, and returns those jobs.
func (c *Client) WaitingFetch(wait time.Duration) Method[corvov1.FetchBatchRequest, corvov1.FetchBatchResponse] {
	margin := 50 * time.Millisecond
	return func(ctx context.Context, request *connect.Request[corvov1.FetchBatchRequest]) (*connect.Response[corvov1.FetchBatchResponse], error) {
		t := ctx.Value(targetKey{}).(target)
		t.kind, t.deadline = requestWait, wait+margin
		response, err := c.Worker.FetchBatch(onto(ctx, t), request)
		if connect.CodeOf(err) == connect.CodeDeadlineExceeded {
			margin = min(4*margin, 10*time.Second)
		}
		return response, err
	}
}

// AwaitJobs is the [Method] of that name, on a connection for calls that stay open.
func (c *Client) AwaitJobs(
	ctx context.Context, request *connect.Request[corvov1.AwaitJobsRequest],
) (*connect.Response[corvov1.AwaitJobsResponse], error) {
	t := ctx.Value(targetKey{}).(target)
	t.kind = requestWait
	return c.jobs.AwaitJobs(onto(ctx, t), request)
}

// Lasting is the context of a call that is not repeated and has no time limit of its own. It ends with the client.
func (c *Client) Lasting(ctx context.Context) (context.Context, context.CancelFunc) {
	t := c.servers.pick()
	t.kind = requestWait
	ctx, cancel := context.WithCancelCause(onto(ctx, t))
	stop := context.AfterFunc(c.Life, func() { cancel(context.Cause(c.Life)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// Stream is a stream of frames.
type Stream = connect.BidiStreamForClient[Frame, FrameResponse]

// OpenStream opens a stream to the current server for package worker, outside of the pool.
func (c *Client) OpenStream(ctx context.Context) *Stream {
	t := c.servers.pick()
	t.kind = requestStream
	return c.Worker.StreamLifecycle(onto(ctx, t))
}

// NewRequestID returns a random ID. Its prefix tells the server that every retry has exactly the same bytes.
func NewRequestID() string {
	var id [16]byte
	rand.Read(id[:]) // never fails
	return "corvo-sdk-" + hex.EncodeToString(id[:])
}
