package transport

// This file sends short calls in frames, like a database's group commit. It sits below the retries and the choice of a
// server, so each call keeps its own tries, deadline and error. Whatever a frame cannot carry goes alone, as an ordinary
// request.

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	optionsv1 "corvo.dev/corvo/gen/go/corvo/options/v1"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

const (
	callFramesURL = anyServer + corvov1connect.CallServiceStreamCallsProcedure
	// callsPerFrame is the server's limit.
	callsPerFrame = 128
	// While openFramesMax frames are open, new calls wait for the next one. They do so for collectTime at most.
	openFramesMax = 2
	collectTime   = 10 * time.Millisecond
	// framesPause is how long calls go alone after a frame has failed as a POST request. An older server has no such method.
	framesPause = 10 * time.Second
)

// shortMethod is a method that its proto marks as short.
type shortMethod struct {
	path   string
	isRead bool
}

var shortMethods sync.Map // from the descriptor of a request to a *shortMethod, which may be nil

func shortMethodOf(request protoreflect.MessageDescriptor) *shortMethod {
	known, ok := shortMethods.Load(request)
	if !ok {
		known, _ = shortMethods.LoadOrStore(request, findShortMethod(request))
	}
	return known.(*shortMethod)
}

func findShortMethod(request protoreflect.MessageDescriptor) *shortMethod {
	services := request.ParentFile().Services()
	for i := range services.Len() {
		service := services.Get(i)
		for j := range service.Methods().Len() {
			method := service.Methods().Get(j)
			options, _ := method.Options().(*descriptorpb.MethodOptions)
			if method.Input() == request && proto.GetExtension(options, optionsv1.E_Short).(bool) {
				return &shortMethod{
					path:   "/" + string(service.FullName()) + "/" + string(method.Name()),
					isRead: options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS,
				}
			}
		}
	}
	return nil
}

// callLanes has the calls that wait for a frame to one address. A read never waits for a change, which has to reach the disk.
type callLanes struct {
	reads, changes lane
	pausedUntil    atomic.Pointer[time.Time]
}

// lane collects the calls that can share a frame. Nobody joins a frame once it is sent, so a read sees all earlier writes.
type lane struct {
	mu      sync.Mutex // also guards the fields of its calls and frames that say so
	waiting []*framedCall
	senders int
	// collecting starts a further sender when the waiting calls have waited for collectTime.
	collecting *time.Timer
}

type framedCall struct {
	sent     corvov1.FramedCall
	deadline time.Time
	// The sender closes answered after it has set the next two fields. Without a result, the call goes alone.
	answered   chan struct{}
	result     *corvov1.CallResult
	mayHaveRun bool
	// The caller closes ended when its try is over.
	ended chan struct{}
	// The lane's mutex guards these two.
	hasGivenUp bool
	frame      *callFrame
}

type callFrame struct {
	calls   []*framedCall
	waiters int // guarded by the lane's mutex
	cancel  context.CancelFunc
}

// tryInFrame makes one try of a call. If that succeeds in a frame, it fills response. Otherwise it may call alone.
func (c *Client) tryInFrame(ctx context.Context, request, response proto.Message, alone func() error) error {
	method := shortMethodOf(request.ProtoReflect().Descriptor())
	// A token function and the application's own transport get the context of each call, for example to trace it.
	if method == nil || c.Bearer != nil || c.RoundTripper != nil {
		return alone()
	}
	t := ctx.Value(targetKey{}).(target)
	r := c.connector.routeTo(t.url)
	encoded, err := proto.Marshal(request)
	pausedUntil := r.lanes.pausedUntil.Load()
	if err != nil || len(encoded) > smallCallBytes || (pausedUntil != nil && time.Now().Before(*pausedUntil)) {
		return alone()
	}

	call := &framedCall{answered: make(chan struct{}), ended: make(chan struct{})}
	call.sent.Method, call.sent.Request = method.path, encoded
	call.deadline, _ = ctx.Deadline() // every call has one
	defer close(call.ended)
	l := &r.lanes.changes
	if method.isRead {
		l = &r.lanes.reads
	}
	l.add(call, func() { c.sendFrames(t, r, l) })
	select {
	case <-call.answered:
	case <-ctx.Done():
		l.giveUp(call)
		return ctx.Err()
	}

	switch result := call.result; {
	case result == nil || result.CallAlone:
		if err := alone(); err != nil {
			return core.OfCall(ToError(ctx, err), call.mayHaveRun && !method.isRead)
		}
		return nil
	case result.Error != nil:
		return callError(result.Error)
	case proto.Unmarshal(result.Response, response) != nil:
		return core.ErrIncomplete
	}
	return nil
}

// callError returns the error that a request of its own would have got.
func callError(e *corvov1.FrameError) error {
	code := connect.CodeUnknown
	_ = code.UnmarshalText([]byte(e.Code)) // an unknown code stays so
	wire := connect.NewWireError(code, errors.New(e.Message))
	if detail, err := connect.NewErrorDetail(&corvov1.ErrorDetail{Reason: e.Reason, Field: e.Field, RetryAfterMs: e.RetryAfterMs}); err == nil {
		wire.AddDetail(detail)
	}
	return wire
}

// add queues a call, and runs send in a goroutine when a further frame is due.
func (l *lane) add(call *framedCall, send func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, call)
	switch count := len(l.waiting); {
	case count == 1 && l.senders < openFramesMax, count%callsPerFrame == 0:
		l.senders++
		go send()
	case l.collecting == nil:
		l.collecting = time.AfterFunc(collectTime, func() {
			l.mu.Lock()
			l.collecting = nil
			l.senders++
			l.mu.Unlock()
			send()
		})
	}
}

// next returns the calls of a sender's next frame. If it returns nil, the sender must end.
func (l *lane) next(cancel context.CancelFunc) *callFrame {
	l.mu.Lock()
	defer l.mu.Unlock()
	frame := &callFrame{cancel: cancel}
	for len(l.waiting) > 0 && len(frame.calls) < callsPerFrame {
		if call := l.waiting[0]; !call.hasGivenUp {
			call.frame, frame.calls = frame, append(frame.calls, call)
		}
		l.waiting = l.waiting[1:]
	}
	if len(l.waiting) == 0 {
		l.waiting = nil
		if l.collecting != nil {
			l.collecting.Stop()
			l.collecting = nil
		}
	}
	if frame.waiters = len(frame.calls); frame.waiters == 0 {
		l.senders--
		return nil
	}
	return frame
}

// retire reports whether a sender must end because the lane has too many.
func (l *lane) retire() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	isSpare := l.senders > openFramesMax && len(l.waiting) < callsPerFrame && (len(l.waiting) == 0 || l.collecting != nil)
	if isSpare {
		l.senders--
	}
	return isSpare
}

// giveUp cancels the call's frame if nobody else waits for it.
func (l *lane) giveUp(call *framedCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	call.hasGivenUp = true
	if frame := call.frame; frame != nil {
		if frame.waiters--; frame.waiters == 0 {
			frame.cancel()
		}
	}
}

// sendFrames sends the lane's calls until none is waiting.
func (c *Client) sendFrames(t target, r *route, l *lane) {
	ctx, cancel := context.WithCancel(c.Life)
	defer func() { cancel() }()
	for frame := l.next(cancel); frame != nil; frame = l.next(cancel) {
		c.sendFrame(ctx, t, r, frame.calls)
		cancel()
		if l.retire() {
			return
		}
		if len(frame.calls) > 1 {
			runtime.Gosched() // The callers that this frame has woken can then share the next one.
		}
		ctx, cancel = context.WithCancel(c.Life)
	}
}

func (c *Client) sendFrame(ctx context.Context, t target, r *route, calls []*framedCall) {
	frame := &corvov1.StreamCallsRequest{FrameId: uint32(frameNumbers.Add(1)), Calls: make([]*corvov1.FramedCall, len(calls))}
	now, longest := time.Now(), time.Duration(0)
	for i, call := range calls {
		left := call.deadline.Sub(now)
		// The caller's own deadline passes first, so it gets the error of its context.
		call.sent.TimeoutMs = uint32(min(max(0, left.Milliseconds())+1, math.MaxUint32))
		frame.Calls[i], longest = &call.sent, max(longest, left)
	}

	var response *corvov1.StreamCallsResponse
	var mayHaveRun bool
	size := proto.Size(frame)
	switch s := c.takeStream(t, r, r.callStreams, size); {
	case s != nil:
		isOwn := func(got *corvov1.StreamCallsResponse) bool { return got.FrameId == frame.FrameId }
		if response, mayHaveRun = exchangeOn(ctx, s, frame, longest, isOwn); response == nil {
			s.close()
		} else {
			c.servers.followInBackground(c.Life, t, s.leader)
			r.callStreams.put(s)
		}
	case len(calls) == 1:
		// The call takes the frame's place, so that further calls are collected meanwhile.
		defer func() { <-calls[0].ended }()
	default:
		var e *core.Error
		response, e = c.postCalls(ctx, t, r, frame)
		r.callStreams.called(size, e)
		mayHaveRun = e == nil || e.OutcomeUnknown()
	}

	results := response.GetResults()
	for i, call := range calls {
		if len(results) == len(calls) {
			call.result = results[i]
		} else {
			call.mayHaveRun = mayHaveRun
		}
		close(call.answered)
	}
}

func (c *Client) postCalls(ctx context.Context, t target, r *route, frame *corvov1.StreamCallsRequest) (*corvov1.StreamCallsResponse, *core.Error) {
	response, err := c.callFrames.CallUnary(onto(ctx, t), connect.NewRequest(frame))
	if err != nil {
		if ctx.Err() == nil {
			r.lanes.pausedUntil.Store(new(time.Now().Add(framesPause)))
		}
		return nil, ToError(ctx, err)
	}
	c.servers.followInBackground(c.Life, t, response.Header().Get(leaderHeader))
	return response.Msg, nil
}
