package corvo

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

type (
	frame       = corvov1.LifecycleStreamRequest
	frameAnswer = corvov1.LifecycleStreamResponse
	fetchCall   = connect.Request[corvov1.FetchBatchRequest]
	fetchAnswer = connect.Response[corvov1.FetchBatchResponse]
)

const (
	// probeAfter is how long a new stream may be silent before the client finds out whether streams reach the server.
	probeAfter = 500 * time.Millisecond
	// unaryFor is how long unary calls replace streams that a proxy has broken.
	unaryFor = 5 * time.Minute
	// trustFor is how long after an answer cuts are taken for faults of network or server. A unary call does not get the
	// jobs that were granted to the frame that it replaces, so each of them would lose an attempt.
	trustFor = time.Minute
	// frameSpacing is the least time between two frames of a stream that a server allows by default
	// (--stream-max-fps).
	frameSpacing = 2 * time.Millisecond
	// restMax is how long the second stream may be unused before it is ended.
	restMax = time.Second
	// singleFor is how long no second stream is opened after the server had no room for one.
	singleFor = time.Minute
)

// frameStream exchanges frames with the leader: one out, one answer in. A broken stream is an error; the next exchange
// opens another one. It is for one goroutine.
type frameStream struct {
	client *Client
	open   *openStream
	// resting is the stream whose turn it is not: see takeTurns. nil: there is only one.
	resting     *openStream
	singleUntil time.Time
	frames      uint64
	// cuts counts the streams that broke or stayed silent before their first answer, in a row.
	cuts       int
	answeredAt time.Time
	unaryUntil time.Time
}

// silent: the connection is there, but the server does not answer.
var silent = &Error{Reason: Unavailable, Code: "unavailable", Message: "the server does not answer"}

// noStreams: a proxy passes requests on as HTTP/1.1, and only when they have ended.
var noStreams = &Error{Reason: Unsupported, Code: "unimplemented", Message: "a proxy does not pass streams on"}

type openStream struct {
	target   target
	stream   *connect.BidiStreamForClient[frame, frameAnswer]
	cancel   context.CancelFunc
	answered bool
	sentAt   time.Time
}

// takeTurns lets the next frame go on a second stream if jobs wait for it and the server would delay it on the first one.
// One stream gives at most 500 fetches a second, however quick the handlers are.
func (s *frameStream) takeTurns(backlog bool) {
	if s.resting != nil && time.Since(s.resting.sentAt) > restMax {
		s.resting.end()
		s.resting = nil
	}
	if backlog && s.open != nil && time.Since(s.open.sentAt) < frameSpacing && time.Now().After(s.singleUntil) {
		s.open, s.resting = s.resting, s.open
	}
}

// exchange sends a frame and waits for its answer. If the server names the leader, the frame goes there.
func (s *frameStream) exchange(ctx context.Context, f *frame) (*frameAnswer, error) {
	if f.RequestId == 0 {
		s.frames++
		f.RequestId = s.frames
	}
	for follows := 0; ; follows++ {
		answer, err := s.try(ctx, f)
		if err != nil || answer.Error != string(NotLeader) {
			return answer, err
		}
		if follows > 0 || answer.LeaderAddr == "" {
			return nil, &Error{Reason: NotLeader, Code: "unavailable", Message: "the cluster has no leader at the moment"}
		}
	}
}

func (s *frameStream) try(ctx context.Context, f *frame) (*frameAnswer, error) {
	if s.isUnary() {
		return s.unary(ctx, f)
	}
	if s.open == nil {
		s.open = s.dial()
	}
	open := s.open
	answer, err := s.send(ctx, open, f)
	if connect.CodeOf(err) == connect.CodeResourceExhausted && !open.answered && s.resting != nil { // no room for two
		open.end()
		open = s.resting
		s.open, s.resting, s.singleUntil = open, nil, time.Now().Add(singleFor)
		answer, err = s.send(ctx, open, f)
	}
	if err != nil {
		s.end()
		e := toError(ctx, err)
		s.client.servers.failed(open.target, e)
		if ctx.Err() != nil || !s.isBroken(open, err) {
			return nil, e
		}
		s.cuts = 0
		answer, err := s.unary(ctx, f)
		if err == nil { // otherwise it was not about streams
			s.unaryUntil = time.Now().Add(unaryFor)
		}
		return answer, err
	}
	open.answered, s.cuts, s.answeredAt = true, 0, time.Now()
	if answer.Error == string(NotLeader) {
		s.end()
		if answer.LeaderAddr == "" {
			s.client.servers.failed(open.target, &Error{Reason: NotLeader})
		} else {
			s.client.servers.redirectStreams(ctx, open.target, answer.LeaderAddr)
		}
	}
	return answer, nil
}

// limited returns a context that ends when the answer to a frame is overdue. The frame can be repeated.
func (s *frameStream) limited(ctx context.Context, f *frame) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, time.Duration(f.WaitMs)*time.Millisecond+s.client.o.answerTime, silent)
}

// send exchanges a frame on a stream. It fails with silent or noStreams if no answer will come.
func (s *frameStream) send(ctx context.Context, open *openStream, f *frame) (*frameAnswer, error) {
	ctx, cancel := s.limited(ctx, f)
	defer cancel()
	if !s.trusts(open) {
		probed, giveUp := context.WithCancelCause(ctx)
		defer giveUp(nil)
		defer time.AfterFunc(probeAfter, func() {
			if refusesStreams(s.probe(probed, open.target)) {
				giveUp(noStreams)
			}
		}).Stop()
		ctx = probed
	}
	answer, err := open.exchange(ctx, f)
	if err != nil && ctx.Err() != nil {
		return nil, contextError(ctx)
	}
	return answer, err
}

// probe opens a stream without frames, ends it at once, and returns its error. A silent stream may wait for a job, or be in
// the buffer of a proxy. Such a proxy passes on a request that has ended, and the server refuses it if it comes as HTTP/1.1.
func (s *frameStream) probe(ctx context.Context, t target) error {
	stream := s.client.rpc.worker.StreamLifecycle(onto(ctx, t))
	defer stream.CloseResponse()
	_ = stream.CloseRequest() // Receive has the reason
	_, err := stream.Receive()
	return err
}

// trusts reports whether streams are known to work.
func (s *frameStream) trusts(open *openStream) bool {
	return open.answered || time.Since(s.answeredAt) < trustFor
}

// refusesStreams reports whether an error says that there are no streams on this way to the server.
func refusesStreams(err error) bool {
	return err != nil && (connect.CodeOf(err) == connect.CodeUnimplemented || strings.Contains(err.Error(), "HTTP status 505"))
}

// isUnary reports whether unary calls replace the stream. They are repeated like all calls.
func (s *frameStream) isUnary() bool { return time.Now().Before(s.unaryUntil) }

// isBroken reports whether something between client and server does not pass streams on. A server that is away cannot be
// dialled, which is no such sign.
func (s *frameStream) isBroken(open *openStream, err error) bool {
	if err == noStreams || refusesStreams(err) {
		return true
	}
	if s.trusts(open) || isDial(err) {
		return false
	}
	s.cuts++
	return s.cuts == 2
}

func (s *frameStream) dial() *openStream {
	t := s.client.servers.pick()
	ctx, cancel := context.WithCancel(onto(s.client.life, t))
	return &openStream{target: t, stream: s.client.rpc.worker.StreamLifecycle(ctx), cancel: cancel}
}

func (o *openStream) exchange(ctx context.Context, f *frame) (*frameAnswer, error) {
	defer context.AfterFunc(ctx, o.abort)()
	defer o.target.watch.onLeft(o.abort)()
	if f.WaitMs == 0 {
		o.target.watch.sent()
		defer o.target.watch.ended(false)
	}
	o.sentAt = time.Now()
	if err := o.stream.Send(f); err != nil && !errors.Is(err, io.EOF) { // EOF: Receive has the reason
		return nil, err
	}
	for {
		answer, err := o.stream.Receive()
		if errors.Is(err, io.EOF) {
			return nil, &Error{Reason: Unavailable, Code: "unavailable", Message: "the server ended the stream"}
		}
		// An earlier answer that comes twice must not pass for this one. A node that does not lead answers without a number.
		if err != nil || answer.RequestId == f.RequestId || answer.RequestId == 0 {
			return answer, err
		}
	}
}

// abort ends the stream from any goroutine. HTTP/2 notices the end of the context only when no more frames can follow.
func (o *openStream) abort() {
	o.cancel()
	_ = o.stream.CloseRequest()
}

func (o *openStream) end() {
	if o != nil {
		o.abort()
		_ = o.stream.CloseResponse()
	}
}

// end breaks the streams off.
func (s *frameStream) end() {
	s.open.end()
	s.resting.end()
	s.open, s.resting = nil, nil
}

// unary does the work of a frame by unary calls. The ID of the frame makes them safe to repeat, too.
func (s *frameStream) unary(ctx context.Context, f *frame) (*frameAnswer, error) {
	ctx, cancel := s.limited(ctx, f)
	defer cancel()
	c, answer := s.client, new(frameAnswer)
	if len(f.Acks) > 0 {
		request := &corvov1.AckBatchRequest{Items: f.Acks, RequestId: f.RetryId}
		acked, err := call(ctx, c, c.rpc.worker.AckBatch, request)
		if err != nil {
			return nil, err
		}
		answer.Acked, answer.Outcomes = acked.Acked, acked.Outcomes
		return answer, nil
	}
	request := &corvov1.FetchBatchRequest{
		Queues: f.Queues, WorkerId: f.WorkerId, Hostname: f.Hostname, LeaseDuration: f.LeaseDuration,
		Count: f.FetchCount, RequestId: f.RetryId,
	}
	fetched, err := call(ctx, c, waitingFetch(c, time.Duration(f.WaitMs)*time.Millisecond), request)
	if err != nil {
		return nil, err
	}
	answer.Jobs = fetched.Jobs
	return answer, nil
}
