package transport

// This file keeps open HTTP/2 streams for frames, in the way an HTTP client keeps idle connections.
//
// A stream is opened in the background and starts with an empty frame. It joins the pool only when that frame has been
// answered, which never happens behind a proxy that buffers requests or speaks only HTTP/1.1. So nobody waits for a stream
// to open, and no work is ever sent on a stream that cannot carry it.
//
// The envelopes of the Connect protocol are written here because connect-go sends each message in two writes, which
// doubles the system calls and packets of a small frame.

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

const (
	// streamBytesMax is how much is sent on one stream before it is replaced. nginx applies its default limit of 1 MiB to
	// the whole stream, and resets a stream that exceeds it.
	streamBytesMax = 1_000_000
	// smallCallBytes is the size of a call that every proxy is assumed to accept.
	smallCallBytes = 4096
	// streamIdleMax is how long an unused stream stays open. It is longer than a worker's default long poll, and shorter
	// than the idle timeouts of common proxies.
	streamIdleMax = 25 * time.Second
	// streamOpenTimeout is how long the response to the empty frame may take.
	streamOpenTimeout = 5 * time.Second
	// After a stream could not be opened, the next try follows after a wait that grows from the first to the second value.
	streamRetryMin, streamRetryMax = time.Second, 5 * time.Minute
	// envelopeBytes is the size of the header before each message: one byte of flags, and the length.
	envelopeBytes = 5
	// streamBufferMax is the largest buffer that a stream keeps between frames.
	streamBufferMax = 128 << 10
)

// streamPool has the idle streams of one method to one address.
type streamPool struct {
	url       string
	mu        sync.Mutex
	idle      []*stream
	isOpening bool
	retryWait time.Duration
	retryAt   time.Time
	// passedBytes is the size of the largest frame that has passed as a call. A larger one takes no stream: if that stream
	// broke and a proxy rejected the retry as too large, the frame's outcome would stay unknown.
	passedBytes int
}

// takeStream returns an idle stream with room for a frame of this size. If there is none, it returns nil and opens one for
// a later frame.
func (c *Client) takeStream(t target, r *route, p *streamPool, frameBytes int) *stream {
	if p == nil || frameBytes > streamBytesMax/2 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if frameBytes > max(smallCallBytes, p.passedBytes) {
		return nil
	}
	for len(p.idle) > 0 {
		s := p.idle[len(p.idle)-1]
		p.idle = slices.Delete(p.idle, len(p.idle)-1, len(p.idle))
		if s.timer.Stop() && s.sent+envelopeBytes+frameBytes <= streamBytesMax {
			return s
		}
		go s.finish()
	}
	if !p.isOpening && !time.Now().Before(p.retryAt) {
		p.isOpening = true
		go func() {
			s := c.openStream(t, p.url)
			if s != nil && r.mayUseH2C {
				r.usesH2C.Store(true)
			}
			p.opened(s)
		}()
	}
	return nil
}

// opened takes the result of opening a stream, which is nil after a failure.
func (p *streamPool) opened(s *stream) {
	if s != nil {
		p.put(s)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isOpening = false
	if s != nil {
		p.retryWait = 0
		return
	}
	p.retryWait = min(max(streamRetryMin, 4*p.retryWait), streamRetryMax)
	p.retryAt = time.Now().Add(p.retryWait)
}

// forgetFailures is called when calls fail, too. Streams that fail during an outage say nothing about the proxies.
func (p *streamPool) forgetFailures() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retryWait, p.retryAt = 0, time.Time{}
}

// called records the result of a call with a frame of this size. The error is nil after a success.
func (p *streamPool) called(frameBytes int, e *core.Error) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if e == nil {
		p.passedBytes = max(p.passedBytes, frameBytes)
	} else if e.Reason == core.TooLarge { // the proxy may have a new limit
		p.passedBytes = 0
	}
}

func (p *streamPool) put(s *stream) {
	s.timer.Reset(streamIdleMax)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}

// stream carries one frame and its response at a time.
type stream struct {
	requests  *io.PipeWriter
	responses io.Reader
	abort     context.CancelFunc
	// timer aborts the stream when a response is overdue, or when the stream has been idle for too long.
	timer  *time.Timer
	sent   int // bytes
	buffer []byte
	// leader is what the stream's response names in leaderHeader. It counts for each frame, as it would for each call.
	leader string
}

// openStream returns a stream whose empty first frame has been answered, or nil.
func (c *Client) openStream(t target, url string) *stream {
	t.kind = requestStream
	ctx, abort := context.WithCancel(onto(c.Life, t))
	body, requests := io.Pipe()
	// The transport notices the end of the context only when it is not reading the body.
	context.AfterFunc(ctx, func() { requests.CloseWithError(ctx.Err()) })
	s := &stream{requests: requests, abort: abort, timer: time.AfterFunc(streamOpenTimeout, abort), sent: envelopeBytes}
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, struct { // the arguments are valid
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(make([]byte, envelopeBytes)), body), body})
	request.ContentLength = -1
	request.Header = http.Header{
		"Content-Type": {"application/connect+proto"}, "Connect-Protocol-Version": {"1"}, "Accept-Encoding": {"identity"},
	}
	response, err := c.connector.Do(request)
	if err == nil {
		s.responses = response.Body
		context.AfterFunc(ctx, func() { response.Body.Close() })
		if response.StatusCode == http.StatusOK && response.ProtoMajor >= 2 &&
			response.Header.Get("Content-Type") == "application/connect+proto" {
			// Each method answers an empty frame with an empty message, unless it has an error to report.
			if first, err := s.receive(); err == nil && len(first) == 0 {
				s.leader = response.Header.Get(leaderHeader)
				c.servers.followInBackground(c.Life, t, s.leader)
				return s
			}
		}
	}
	s.close()
	return nil
}

// exchangeOn sends a frame and returns its response. If the response is nil, the stream is broken, and sent says whether the
// server may have executed the frame. isOwn keeps an earlier response that arrives twice from passing for this one.
func exchangeOn[Response any](
	ctx context.Context, s *stream, f proto.Message, timeout time.Duration, isOwn func(*Response) bool,
) (response *Response, sent bool) {
	defer context.AfterFunc(ctx, s.abort)()
	s.timer.Reset(timeout)
	message, err := proto.MarshalOptions{}.MarshalAppend(append(s.buffer[:0], make([]byte, envelopeBytes)...), f)
	if err != nil {
		return nil, false
	}
	binary.BigEndian.PutUint32(message[1:], uint32(len(message)-envelopeBytes))
	s.keep(message)
	s.sent += len(message)
	if _, err := s.requests.Write(message); err != nil {
		return nil, false
	}
	for {
		message, err := s.receive()
		if err != nil {
			// StreamCalls reports an error of its own only between two frames.
			_, isOfCalls := f.(*corvov1.StreamCallsRequest)
			said, isSaid := err.(*core.Error)
			return nil, !isOfCalls || !isSaid || said.OutcomeUnknown()
		}
		response := new(Response)
		if proto.Unmarshal(message, any(response).(proto.Message)) != nil {
			return nil, true
		}
		if isOwn(response) {
			return response, true
		}
	}
}

// receive returns the next message, which is valid until the stream is used again.
func (s *stream) receive() ([]byte, error) {
	header := append(s.buffer[:0], make([]byte, envelopeBytes)...)
	if _, err := io.ReadFull(s.responses, header); err != nil {
		return nil, err
	}
	// A response can be larger than a request, because one fetch can return many large jobs.
	isEnd, size := header[0] != 0, binary.BigEndian.Uint32(header[1:])
	if size > 8*MessageBytesMax {
		return nil, errors.New("the server's response is too large")
	}
	message := slices.Grow(header[:0], int(size))[:size]
	s.keep(message)
	if _, err := io.ReadFull(s.responses, message); err != nil {
		return nil, err
	}
	if isEnd {
		return nil, endOfStream(message)
	}
	return message, nil
}

// endOfStream decodes the last message of a Connect stream. Only an error with Corvo's reason becomes a [core.Error].
func endOfStream(message []byte) error {
	var end struct {
		Error struct {
			Code, Message string
			Details       []struct{ Type, Value string }
		}
	}
	_ = json.Unmarshal(message, &end) // anything else has no details
	for _, packed := range end.Error.Details {
		detail := new(corvov1.ErrorDetail)
		value, err := base64.RawStdEncoding.DecodeString(packed.Value)
		if err == nil && packed.Type == string(proto.MessageName(detail)) && proto.Unmarshal(value, detail) == nil {
			return &core.Error{Reason: core.Reason(detail.Reason), Code: end.Error.Code, Message: end.Error.Message}
		}
	}
	return errors.New("the server closed the stream")
}

func (s *stream) keep(buffer []byte) {
	if cap(buffer) <= streamBufferMax {
		s.buffer = buffer
	}
}

// finish ends a healthy stream without resetting it, because servers disconnect clients that reset many streams.
func (s *stream) finish() {
	s.timer.Reset(time.Second)
	s.requests.Close()
	_, _ = io.Copy(io.Discard, s.responses)
	s.close()
}

func (s *stream) close() {
	s.timer.Stop()
	s.abort()
}
