package transport

// This file reads a stream from the server, and opens it again after a lost connection.

import (
	"context"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// streamSilenceMax is how long a stream may be silent before the client reconnects. The server sends a keep-alive every 15 s.
// Over HTTP/1.1, nothing else shows that it has gone silent.
const streamSilenceMax = 40 * time.Second

// errLeft means that the caller has left the loop over a stream.
var errLeft = &core.Error{Reason: core.Cancelled, Message: "the caller stopped reading the stream"}

// ResumableStream is a stream of responses to one request.
type ResumableStream[Request, Response any] struct {
	Client *Client
	Open   func(context.Context, *connect.Request[Request]) (*connect.ServerStreamForClient[Response], error)
	// Request opens each connection. The reader advances it past what it has read.
	Request *Request
	// isEndless makes the client reconnect even if the server closes the stream without an error.
	isEndless bool
	// Tries is how many connections in a row may fail, or 0 for no limit.
	Tries int
}

// Read passes on each message. It returns nil when the stream is complete or each returns false.
func (s ResumableStream[Request, Response]) Read(ctx context.Context, each func(*Response) bool) *core.Error {
	if err := checkEncodable(s.Request); err != nil {
		return err
	}
	c := s.Client
	for failures := 0; ctx.Err() == nil; failures++ {
		target := c.servers.pick()
		err := tryAt(ctx, target, func(ctx context.Context) error {
			return s.readOnce(ctx, target, func(message *Response) bool {
				failures = 0
				return each(message)
			})
		})
		if err == nil || err == errLeft {
			return nil
		}
		if c.Life.Err() != nil {
			return core.ContextError(c.Life)
		}
		e := ToError(ctx, err)
		if ctx.Err() != nil || !(e.Retryable() || e.OutcomeUnknown()) || failures+1 == s.Tries {
			return e
		}
		c.servers.failed(target, e)
		core.Pause(ctx, c.Backoff.Wait(failures))
	}
	return core.ContextError(ctx)
}

func (s ResumableStream[Request, Response]) readOnce(ctx context.Context, t target, each func(*Response) bool) error {
	t.kind = requestWait
	ctx, cancelWith := context.WithCancelCause(onto(ctx, t))
	cancel := func() { cancelWith(nil) }
	defer cancel()
	defer context.AfterFunc(s.Client.Life, cancel)()
	silence := time.AfterFunc(streamSilenceMax, func() { cancelWith(errNoResponse) })
	defer silence.Stop()
	stream, err := s.Open(ctx, connect.NewRequest(s.Request))
	if err != nil {
		return ToError(ctx, err)
	}
	defer stream.Close()
	defer cancel() // before Close, which would wait for the end of the stream
	for ; stream.Receive(); silence.Reset(streamSilenceMax) {
		silence.Stop() // the reader may take its time
		if !each(stream.Msg()) {
			return errLeft
		}
	}
	if err := stream.Err(); err != nil {
		return ToError(ctx, err)
	}
	if s.isEndless {
		return &core.Error{Reason: core.Unavailable, Code: "unavailable", Message: "the server closed the stream"}
	}
	return nil
}

// Subscribe passes on each event. It returns nil when each returns false or the context is done.
func (c *Client) Subscribe(ctx context.Context, request *corvov1.SubscribeRequest, each func(*corvov1.SubscribeEvent) bool) error {
	stream := ResumableStream[corvov1.SubscribeRequest, corvov1.SubscribeEvent]{
		Client: c, Open: c.Worker.Subscribe, Request: request, isEndless: true,
	}
	err := stream.Read(ctx, func(event *corvov1.SubscribeEvent) bool {
		if event.Type == "" { // a keep-alive message
			return true
		}
		request.LastEventId = event.Seq
		return each(event)
	})
	if err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}
