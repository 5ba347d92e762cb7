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
	Usage  *Usage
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

// LifecycleStream exchanges frames with a server, one after the other.
type LifecycleStream struct {
	client    *Client
	ctx       context.Context
	cancel    context.CancelFunc
	resilient bool

	mu     sync.Mutex
	stream *transport.Stream
	url    string
}

// OpenLifecycleStream opens a stream. Errors show with the first Exchange.
func (c *Client) OpenLifecycleStream(ctx context.Context) *LifecycleStream {
	s := &LifecycleStream{client: c}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

// OpenResilientLifecycleStream opens a stream that follows the leader: a frame that reached another server goes to the
// leader once more. Other errors are the caller's to retry.
func (c *Client) OpenResilientLifecycleStream(ctx context.Context) *LifecycleStream {
	s := c.OpenLifecycleStream(ctx)
	s.resilient = true
	return s
}

// Exchange sends a frame and waits for its answer. After an error, the next one opens a new stream.
func (s *LifecycleStream) Exchange(request LifecycleRequest) (*LifecycleResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client.err != nil {
		return nil, s.client.err
	}
	answer, err := s.exchange(frameOf(request))
	if elsewhere, ok := errors.AsType[*ErrNotLeader](err); ok && s.resilient && elsewhere.LeaderAddr != "" {
		s.url = elsewhere.LeaderAddr
		return s.exchange(frameOf(request))
	}
	return answer, err
}

func (s *LifecycleStream) exchange(frame *corvov1.LifecycleStreamRequest) (*LifecycleResponse, error) {
	if s.ctx.Err() != nil {
		return nil, errClosed
	}
	if s.stream == nil {
		s.stream = core.Reveal(s.client.c).OpenStream(s.ctx, s.url)
	}
	stream := s.stream
	// HTTP/2 notices the end of the context only when no more frames can follow.
	defer context.AfterFunc(s.ctx, func() { _ = stream.CloseRequest() })()
	err := stream.Send(frame)
	var answer *corvov1.LifecycleStreamResponse
	if err == nil || errors.Is(err, io.EOF) { // EOF: Receive has the reason
		answer, err = s.stream.Receive()
	}
	if err == nil && answer.Error == string(corvo.NotLeader) {
		err = &ErrNotLeader{answer.LeaderAddr}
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
		if u := ack.Usage; u != nil {
			item.Usage = &corvov1.UsageReport{
				InputTokens: u.InputTokens, OutputTokens: u.OutputTokens, CacheCreationTokens: u.CacheCreationTokens,
				CacheReadTokens: u.CacheReadTokens, Model: u.Model, Provider: u.Provider, CostUsd: u.CostUSD,
			}
		}
		frame.Acks = append(frame.Acks, item)
	}
	for _, job := range r.Enqueues {
		frame.Enqueues = append(frame.Enqueues, &corvov1.LifecycleEnqueueItem{
			Queue: job.Queue, PayloadJson: string(job.Payload),
		})
	}
	return frame
}
