package corvo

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
	"google.golang.org/protobuf/proto"
)

type (
	frame         = corvov1.LifecycleStreamRequest
	frameResponse = corvov1.LifecycleStreamResponse
)

const framesURL = anyServer + corvov1connect.WorkerServiceStreamLifecycleProcedure

var frameNumbers atomic.Uint64

func newFrame() *frame { return &frame{RequestId: frameNumbers.Add(1), RetryId: newRequestID()} }

// exchange makes one try to have a frame executed. The caller decides about retries.
func (c *Client) exchange(ctx context.Context, f *frame) (*frameResponse, *Error) {
	if c.life.Err() != nil {
		return nil, contextError(c.life)
	}
	if ctx.Err() != nil {
		return nil, contextError(ctx)
	}
	t := c.servers.pick()
	t.forwardFrames = true
	if f.WaitMs > 0 {
		t.kind = requestWait
	} else {
		t.watch.sent()
		defer func() { t.watch.ended(ctx.Err() == context.DeadlineExceeded) }()
	}
	var response *frameResponse
	err := tryAt(ctx, t, func(ctx context.Context) (err error) {
		response, err = c.exchangeAt(ctx, t, f)
		return err
	})
	if err != nil {
		e := toError(ctx, err)
		c.servers.failed(t, e)
		return nil, e
	}
	return response, nil
}

// exchangeAt sends a frame to one server. If its stream breaks, the frame is resent at once as a call. That hides streams
// that a proxy has closed, and a call gets a precise error where a stream is only reset.
func (c *Client) exchangeAt(ctx context.Context, t target, f *frame) (*frameResponse, error) {
	r := c.connector.routeTo(t.url)
	timeout := time.Duration(f.WaitMs)*time.Millisecond + c.o.answerTime
	var response *frameResponse
	wasUnknown, size := false, proto.Size(f)
	if s := c.takeStream(t, r, size); s != nil {
		var sent bool
		response, sent = s.exchange(ctx, f, timeout)
		wasUnknown = sent && response == nil
		if response == nil || response.Error == string(NotLeader) { // the server ends the stream after that error
			s.close()
			response = nil
		} else {
			r.streams.put(s)
		}
	}
	if response == nil {
		var e *Error
		response, e = c.callOrMoveToH2C(ctx, t, r, f, timeout)
		r.streams.called(size, e)
		if e != nil {
			if e.Reason == Unavailable || e.Reason == NotLeader {
				r.streams.forgetFailures()
			}
			return nil, e.ofCall(wasUnknown)
		}
	}
	switch {
	case response.Error == string(NotLeader):
		e := &Error{Reason: NotLeader, Code: "unavailable", Message: "the cluster has no leader at the moment; try again shortly"}
		return nil, e.ofCall(wasUnknown)
	case response.FrameError != nil:
		return nil, frameError(response.FrameError).ofCall(wasUnknown)
	case response.RequestId != f.RequestId || len(response.Outcomes) != len(f.Acks):
		return nil, errIncomplete
	}
	return response, nil
}

// errIncomplete is the error for a response that lacks a part. A proxy may have lost its body, and no bytes are a valid
// message.
var errIncomplete = &Error{Reason: Unavailable, Code: "unavailable", Message: "the server's response is incomplete; a proxy may have cut it off"}

// callOrMoveToH2C sends a frame as a call. A worker's first long polls use HTTP/1.1, which has no PING to notice silence.
// If such a poll is still waiting when a PING would be due, and HTTP/2 is known to work by then, it is resent over HTTP/2.
func (c *Client) callOrMoveToH2C(ctx context.Context, t target, r *route, f *frame, timeout time.Duration) (*frameResponse, *Error) {
	if f.WaitMs == 0 || !r.mayUseH2C || r.usesH2C.Load() {
		return c.callWithFrame(ctx, t, f, timeout)
	}
	first, move := context.WithCancel(ctx)
	defer move()
	defer time.AfterFunc(c.o.pingAfter, func() {
		if r.usesH2C.Load() {
			move()
		}
	}).Stop()
	response, e := c.callWithFrame(first, t, f, timeout)
	if e == nil || first.Err() == nil || ctx.Err() != nil {
		return response, e
	}
	if response, e = c.callWithFrame(ctx, t, f, timeout); e != nil {
		return nil, e.ofCall(true)
	}
	return response, nil
}

func (c *Client) callWithFrame(ctx context.Context, t target, f *frame, timeout time.Duration) (*frameResponse, *Error) {
	// The time limit is not a deadline, because Connect would pass that on, and the server would end a long poll with an error.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(timeout, func() { cancel(errNoResponse) }).Stop()
	defer context.AfterFunc(c.life, func() { cancel(context.Cause(c.life)) })()
	response, err := c.rpc.frames.CallUnary(ctx, connect.NewRequest(f))
	if err != nil {
		return nil, toError(ctx, err)
	}
	c.servers.followInBackground(c.life, t, response.Header().Get(leaderHeader))
	return response.Msg, nil
}

// frameError converts the error of a frame or of one of its items.
func frameError(e *corvov1.FrameError) *Error {
	return &Error{
		Reason: Reason(e.GetReason()), Code: e.GetCode(), Message: e.GetMessage(), Field: e.GetField(),
		RetryAfter: time.Duration(e.GetRetryAfterMs()) * time.Millisecond,
	}
}
