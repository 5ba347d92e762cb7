// Package worker has the names of the RPC client of Corvo v0.3, so that its programs need nothing but another import path.
// It is a thin layer over package corvo, whose Worker new programs use: it does what a program has to do itself here.
package worker

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/core"
)

// Client calls a server.
type Client struct {
	c   *corvo.Client
	err error // is set if the options are invalid, and every call returns it
}

// New returns a client of the server at an address like http://localhost:8080.
func New(url string, options ...Option) *Client {
	given := []Option{corvo.WithURL(url)}
	for _, option := range options {
		if option != nil {
			given = append(given, option)
		}
	}
	c, err := corvo.Connect(given...)
	return &Client{c, err}
}

// Close ends the connections of the client.
func (c *Client) Close() {
	if c.err == nil {
		c.c.Close()
	}
}

// Usage is what a job used.
type Usage = corvo.Usage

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

func jobOf(d *corvo.Delivery) Job {
	job := Job{
		JobID: d.ID, Queue: d.Queue, Payload: d.RawPayload, Attempt: d.Attempt, MaxRetries: d.MaxAttempts,
		LeaseSeconds: int(d.Lease.Seconds()), Fence: d.Fence,
	}
	_ = d.LastCheckpoint(&job.Checkpoint) // what the server has stored is JSON
	_ = d.Tags(&job.Tags)
	return job
}

// Enqueue adds a job and returns its ID.
func (c *Client) Enqueue(ctx context.Context, queue string, payload any) (string, error) {
	if c.err != nil {
		return "", c.err
	}
	added, err := c.c.Enqueue(ctx, corvo.To(queue, core.Lenient(payload)))
	return added.ID, err
}

// Fetch leases one job. It returns nil if no job arrives in time.
func (c *Client) Fetch(ctx context.Context, queues []string, workerID, hostname string, leaseSeconds int) (*Job, error) {
	jobs, err := c.FetchBatch(ctx, queues, workerID, hostname, leaseSeconds, 1)
	if err != nil || len(jobs) == 0 {
		return nil, err
	}
	return &jobs[0], nil
}

// FetchBatch leases up to count jobs.
func (c *Client) FetchBatch(
	ctx context.Context, queues []string, workerID, hostname string, leaseSeconds, count int,
) ([]Job, error) {
	if c.err != nil {
		return nil, c.err
	}
	fetched, err := c.c.Fetch(ctx, corvo.FetchOptions{
		Queues: queues, WorkerID: workerID, Hostname: hostname, Count: count,
		Lease: time.Duration(leaseSeconds) * time.Second,
	})
	var jobs []Job
	for _, delivery := range fetched {
		jobs = append(jobs, jobOf(delivery))
	}
	return jobs, err
}

// Ack completes a job.
func (c *Client) Ack(ctx context.Context, jobID string, result json.RawMessage) error {
	return c.AckWithOptions(ctx, jobID, result, corvo.AckOptions{})
}

// AckWithUsage completes a job and reports what it used.
func (c *Client) AckWithUsage(ctx context.Context, jobID string, result json.RawMessage, usage Usage) error {
	return c.AckWithOptions(ctx, jobID, result, corvo.AckOptions{Usage: usage})
}

// AckWithOptions completes a job, or ends an iteration of an agent job.
func (c *Client) AckWithOptions(
	ctx context.Context, jobID string, result json.RawMessage, options corvo.AckOptions,
) error {
	if c.err != nil {
		return c.err
	}
	if len(result) > 0 {
		options.Result = result
	}
	_, err := c.c.Ack(ctx, jobID, options)
	return err
}

// AckBatch completes jobs and returns how many of them the server accepted.
func (c *Client) AckBatch(ctx context.Context, acks []AckBatchItem) (int, error) {
	stream := c.OpenResilientLifecycleStream(ctx)
	defer stream.Close()
	answer, err := stream.Exchange(LifecycleRequest{Acks: acks})
	if err != nil {
		return 0, err
	}
	return answer.Acked, nil
}

// Fail reports a failed attempt.
func (c *Client) Fail(ctx context.Context, jobID, message, backtrace string) error {
	if c.err != nil {
		return c.err
	}
	_, err := c.c.Fail(ctx, jobID, message, corvo.FailOptions{Backtrace: backtrace})
	return err
}

// Heartbeat extends the leases of jobs. It returns "ok" or "cancel" by job ID.
func (c *Client) Heartbeat(ctx context.Context, jobIDs ...string) (map[string]string, error) {
	if c.err != nil {
		return nil, c.err
	}
	beats := make(map[string]corvo.Heartbeat, len(jobIDs))
	for _, id := range jobIDs {
		beats[id] = corvo.Heartbeat{}
	}
	results, err := c.c.Heartbeat(ctx, beats)
	status := make(map[string]string, len(results))
	for id, one := range results {
		status[id] = "ok"
		if one.Lost {
			status[id] = "cancel"
		}
	}
	return status, err
}

// ErrNotLeader is the error of a frame that reached a server which is not the leader.
type ErrNotLeader struct {
	// LeaderAddr is the address of the leader. It is empty if the leader is not known.
	LeaderAddr string
}

func (e *ErrNotLeader) Error() string { return "NOT_LEADER: the leader is " + e.LeaderAddr }

var errClosed = errors.New("the stream is closed")
