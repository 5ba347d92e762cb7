// Package worker has the lifecycle stream that the usage guide of Corvo v0.3 shows. New programs use [corvo.Worker],
// which runs this loop for them.
package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// Client opens streams to a server.
type Client struct {
	c   *corvo.Client
	err error // is set if the options are invalid, and every exchange returns it
}

// New returns a client of the server at an address like http://localhost:8080.
func New(url string, options ...corvo.ClientOption) *Client {
	c, err := corvo.Connect(append([]corvo.ClientOption{corvo.WithURL(url)}, options...)...)
	return &Client{c, err}
}

// Close ends the connections of the client.
func (c *Client) Close() {
	if c.err == nil {
		c.c.Close()
	}
}

// LifecycleRequest is a frame: jobs to acknowledge, to fetch and to add.
type LifecycleRequest struct {
	RequestID uint64
	Queues    []string
	WorkerID  string
	Hostname  string
	// FetchCount is the largest number of jobs to fetch. With 0, nothing is fetched.
	FetchCount   int
	LeaseSeconds int
	Acks         []AckBatchItem
	Enqueues     []EnqueueItem
}

// AckBatchItem acknowledges a job. An item without JobID is left out.
type AckBatchItem struct {
	JobID  string
	Result json.RawMessage
	Fence  uint64
}

// EnqueueItem is a job to add.
type EnqueueItem struct {
	Queue   string
	Payload json.RawMessage
}

// LifecycleResponse is the answer to a frame.
type LifecycleResponse struct {
	RequestID uint64
	Jobs      []Job
	// Acked is the number of accepted acknowledgements.
	Acked          int
	EnqueuedJobIDs []string
	// Error describes why a part of the frame failed. It is empty if nothing failed.
	Error string
}

// Job is a leased job.
type Job struct {
	JobID        string
	Queue        string
	Payload      json.RawMessage
	Attempt      int
	MaxRetries   int
	LeaseSeconds int
	Checkpoint   json.RawMessage
	Tags         json.RawMessage
	Fence        uint64
}

// LifecycleStream exchanges frames with a server, one after the other.
type LifecycleStream struct {
	client *Client
	ctx    context.Context
	cancel context.CancelFunc

	mu     sync.Mutex
	stream *transport.Stream
}

// OpenLifecycleStream opens a stream. Errors show with the first Exchange.
func (c *Client) OpenLifecycleStream(ctx context.Context) *LifecycleStream {
	s := &LifecycleStream{client: c}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

// Exchange sends a frame and waits for its answer. After an error, the next one opens a new stream.
func (s *LifecycleStream) Exchange(request LifecycleRequest) (*LifecycleResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client.err != nil {
		return nil, s.client.err
	}
	if core.Reveal(s.client.c).Coder != nil {
		return nil, errors.New("a LifecycleStream cannot apply a codec; use corvo.Worker")
	}
	if s.ctx.Err() != nil {
		return nil, errors.New("the stream is closed")
	}
	if s.stream == nil {
		s.stream = core.Reveal(s.client.c).OpenStream(s.ctx)
	}
	stream := s.stream
	// HTTP/2 notices the end of the context only when no more frames can follow.
	defer context.AfterFunc(s.ctx, func() { _ = stream.CloseRequest() })()
	err := stream.Send(frameOf(request))
	var answer *corvov1.LifecycleStreamResponse
	if err == nil || errors.Is(err, io.EOF) { // EOF: Receive has the reason
		answer, err = s.stream.Receive()
	}
	if err == nil && answer.Error == string(corvo.NotLeader) {
		err = fmt.Errorf("%w: the leader is %s", corvo.NotLeader, answer.LeaderAddr)
	}
	if err != nil {
		_ = s.stream.CloseRequest()
		s.stream = nil
		return nil, fmt.Errorf("lifecycle stream: %w", err)
	}
	response := &LifecycleResponse{
		RequestID: answer.RequestId, Acked: int(answer.Acked), EnqueuedJobIDs: answer.EnqueuedJobIds, Error: answer.Error,
	}
	for _, job := range answer.Jobs {
		response.Jobs = append(response.Jobs, Job{
			JobID: job.JobId, Queue: job.Queue, Payload: json.RawMessage(job.PayloadJson), Attempt: int(job.Attempt),
			MaxRetries: int(job.MaxRetries), LeaseSeconds: int(job.LeaseDuration),
			Checkpoint: json.RawMessage(job.CheckpointJson), Tags: json.RawMessage(job.TagsJson), Fence: job.Fence,
		})
	}
	return response, nil
}

// Close ends the stream.
func (s *LifecycleStream) Close() error {
	s.cancel()
	return nil
}

func frameOf(r LifecycleRequest) *corvov1.LifecycleStreamRequest {
	frame := &corvov1.LifecycleStreamRequest{
		RequestId: r.RequestID, Queues: r.Queues, WorkerId: r.WorkerID, Hostname: r.Hostname,
		FetchCount: int32(r.FetchCount), LeaseDuration: int32(r.LeaseSeconds),
	}
	for _, ack := range r.Acks {
		if ack.JobID == "" {
			continue
		}
		item := &corvov1.AckBatchItem{JobId: ack.JobID, ResultJson: string(ack.Result), Fence: ack.Fence}
		frame.Acks = append(frame.Acks, item)
	}
	for _, job := range r.Enqueues {
		frame.Enqueues = append(frame.Enqueues, &corvov1.EnqueueRequest{
			Queue: job.Queue, PayloadJson: string(job.Payload),
		})
	}
	return frame
}
