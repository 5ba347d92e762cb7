package corvo

// This file reads a stream from the server, and opens it again after a lost connection.

import (
	"context"
	"time"

	"connectrpc.com/connect"
)

// streamSilenceMax is how long a stream may be silent before the client reconnects. The server sends a keep-alive every 15 s.
// Over HTTP/1.1, nothing else shows that it has gone silent.
const streamSilenceMax = 40 * time.Second

// errLeft means that the caller has left the loop over a stream.
var errLeft = &Error{Reason: Cancelled, Message: "the caller stopped reading the stream"}

type resumableStream[Request, Response any] struct {
	client *Client
	open   func(context.Context, *connect.Request[Request]) (*connect.ServerStreamForClient[Response], error)
	// request opens each connection. The reader advances it past what it has read.
	request *Request
	// isEndless makes the client reconnect even if the server closes the stream without an error.
	isEndless bool
	// tries is how many connections in a row may fail, or 0 for no limit.
	tries int
}

// read passes on each message. It returns nil when the stream is complete or each returns false.
func (s resumableStream[Request, Response]) read(ctx context.Context, each func(*Response) bool) *Error {
	c := s.client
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
		if c.life.Err() != nil {
			return contextError(c.life)
		}
		e := toError(ctx, err)
		if ctx.Err() != nil || !(e.Retryable() || e.OutcomeUnknown()) || failures+1 == s.tries {
			return e
		}
		c.servers.failed(target, e)
		pause(ctx, c.backoff.wait(failures))
	}
	return contextError(ctx)
}

func (s resumableStream[Request, Response]) readOnce(ctx context.Context, t target, each func(*Response) bool) error {
	t.kind = requestWait
	ctx, cancelWith := context.WithCancelCause(onto(ctx, t))
	cancel := func() { cancelWith(nil) }
	defer cancel()
	defer context.AfterFunc(s.client.life, cancel)()
	silence := time.AfterFunc(streamSilenceMax, func() { cancelWith(errNoResponse) })
	defer silence.Stop()
	stream, err := s.open(ctx, connect.NewRequest(s.request))
	if err != nil {
		return toError(ctx, err)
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
		return toError(ctx, err)
	}
	if s.isEndless {
		return &Error{Reason: Unavailable, Code: "unavailable", Message: "the server closed the stream"}
	}
	return nil
}
