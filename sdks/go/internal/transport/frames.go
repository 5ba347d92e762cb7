package transport

// A frame is one request that can acknowledge, fetch and enqueue jobs. Workers and single enqueues use nothing else.
//
// A frame travels on an open stream if one is idle, and otherwise as a unary call. Both have the same meaning, and the
// server executes a frame only once for its retry ID. So a frame whose outcome is unknown can be resent in either way, to
// any node, as long as it is unchanged.

import (
	"context"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

type (
	Frame         = corvov1.LifecycleStreamRequest
	FrameResponse = corvov1.LifecycleStreamResponse
)

const framesURL = anyServer + corvov1connect.WorkerServiceStreamLifecycleProcedure

var frameNumbers atomic.Uint64

// NewFrame returns an empty frame with new IDs.
func NewFrame() *Frame { return &Frame{RequestId: frameNumbers.Add(1), RetryId: NewRequestID()} }

// Exchange makes one try to have a frame executed. The caller decides about retries.
func (c *Client) Exchange(ctx context.Context, f *Frame) (*FrameResponse, *core.Error) {
	if c.Life.Err() != nil {
		return nil, core.ContextError(c.Life)
	}
	if ctx.Err() != nil {
		return nil, core.ContextError(ctx)
	}
	t := c.servers.pick()
	t.forwardFrames = true
	if f.WaitMs > 0 {
		t.kind = requestWait
	} else {
		t.watch.sent()
		defer func() { t.watch.ended(ctx.Err() == context.DeadlineExceeded) }()
	}
	var response *FrameResponse
	err := tryAt(ctx, t, func(ctx context.Context) (err error) {
		response, err = c.exchangeAt(ctx, t, f)
		return err
	})
	if err != nil {
		e := ToError(ctx, err)
		c.servers.failed(t, e)
		return nil, e
	}
	return response, nil
}

// exchangeAt sends a frame to one server. If its stream breaks, the frame is resent at once as a call. That hides streams
// that a proxy has closed, and a call gets a precise error where a stream is only reset.
func (c *Client) exchangeAt(ctx context.Context, t target, f *Frame) (*FrameResponse, error) {
	r := c.connector.routeTo(t.url)
	timeout := time.Duration(f.WaitMs)*time.Millisecond + c.AnswerTime
	var response *FrameResponse
	wasUnknown, size := false, proto.Size(f)
	if s := c.takeStream(t, r, r.streams, size); s != nil {
		var sent bool
		response, sent = exchangeOn(ctx, s, f, timeout, func(got *FrameResponse) bool { return got.RequestId == f.RequestId })
		wasUnknown = sent && response == nil
		if response == nil || response.Error == string(core.NotLeader) { // the server ends the stream after that error
			s.close()
			response = nil
		} else {
			c.servers.followInBackground(c.Life, t, s.leader)
			r.streams.put(s)
		}
	}
	if response == nil {
		var e *core.Error
		response, e = c.callOrMoveToH2C(ctx, t, r, f, timeout)
		r.streams.called(size, e)
		if e != nil {
			if e.Reason == core.Unavailable || e.Reason == core.NotLeader {
				r.streams.forgetFailures()
			}
			return nil, core.OfCall(e, wasUnknown)
		}
	}
	switch {
	case response.Error == string(core.NotLeader):
		e := &core.Error{Reason: core.NotLeader, Code: "unavailable", Message: "the cluster has no leader at the moment; try again shortly"}
		return nil, core.OfCall(e, wasUnknown)
	case response.FrameError != nil:
		return nil, core.OfCall(FrameError(response.FrameError), wasUnknown)
	case response.RequestId != f.RequestId || len(response.Outcomes) != len(f.Acks):
		return nil, core.ErrIncomplete
	}
	return response, nil
}

// callOrMoveToH2C sends a frame as a call. A worker's first long polls use HTTP/1.1, which has no PING to notice silence.
// If such a poll is still waiting when a PING would be due, and HTTP/2 is known to work by then, it is resent over HTTP/2.
func (c *Client) callOrMoveToH2C(ctx context.Context, t target, r *route, f *Frame, timeout time.Duration) (*FrameResponse, *core.Error) {
	if f.WaitMs == 0 || !r.mayUseH2C || r.usesH2C.Load() {
		return c.callWithFrame(ctx, t, f, timeout)
	}
	first, move := context.WithCancel(ctx)
	defer move()
	defer time.AfterFunc(c.PingAfter, func() {
		if r.usesH2C.Load() {
			move()
		}
	}).Stop()
	response, e := c.callWithFrame(first, t, f, timeout)
	if e == nil || first.Err() == nil || ctx.Err() != nil {
		return response, e
	}
	if response, e = c.callWithFrame(ctx, t, f, timeout); e != nil {
		return nil, core.OfCall(e, true)
	}
	return response, nil
}

func (c *Client) callWithFrame(ctx context.Context, t target, f *Frame, timeout time.Duration) (*FrameResponse, *core.Error) {
	// The time limit is not a deadline, because Connect would pass that on, and the server would end a long poll with an error.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(timeout, func() { cancel(errNoResponse) }).Stop()
	defer context.AfterFunc(c.Life, func() { cancel(context.Cause(c.Life)) })()
	response, err := c.frames.CallUnary(ctx, connect.NewRequest(f))
	if err != nil {
		return nil, ToError(ctx, err)
	}
	c.servers.followInBackground(c.Life, t, response.Header().Get(leaderHeader))
	return response.Msg, nil
}

// FrameError converts the error of a frame or of one of its items.
func FrameError(e *corvov1.FrameError) *core.Error {
	return &core.Error{
		Reason: core.Reason(e.GetReason()), Code: e.GetCode(), Message: e.GetMessage(), Field: e.GetField(),
		RetryAfter: time.Duration(e.GetRetryAfterMs()) * time.Millisecond,
	}
}
