// Package client has the names of the Go client of Corvo v0.3, so that its programs need nothing but another import path.
// It is a thin layer over package corvo, which new programs use: calls are repeated after failures, and workers survive
// restarts of the server.
package client

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/core"
)

// Client calls a server.
type Client struct {
	c   *corvo.Client
	err error // is set if the options are invalid, and every call returns it
}

// ClientOption is an option of a client.
type ClientOption = corvo.ClientOption

// WithHeader adds a header to all requests.
func WithHeader(name, value string) ClientOption { return corvo.WithHeader(name, value) }

// WithAPIKey sets the API key.
func WithAPIKey(key string) ClientOption { return corvo.WithAPIKey(key) }

// WithAPIKeyHeader sets the API key and the header that carries it.
func WithAPIKeyHeader(header, key string) ClientOption { return corvo.WithHeader(header, key) }

// WithBearerToken sets the bearer token.
func WithBearerToken(token string) ClientOption {
	return WithTokenProvider(func(context.Context) (string, error) { return token, nil })
}

// WithTokenProvider sets a function that returns the bearer token of each call.
func WithTokenProvider(token func(context.Context) (string, error)) ClientOption {
	return corvo.WithBearerToken(token)
}

// New returns a client of the server at an address like http://localhost:8080.
func New(url string) *Client { return NewWithOptions(url) }

// NewWithOptions returns a client with options.
func NewWithOptions(url string, options ...ClientOption) *Client {
	c, err := corvo.Connect(append([]ClientOption{corvo.WithURL(url)}, options...)...)
	return &Client{c, err}
}

// PayloadTooLargeError is the error of a payload that the server does not take.
type PayloadTooLargeError struct{ Message string }

func (e *PayloadTooLargeError) Error() string { return e.Message }

// do makes a call whose caller has no context. It ends after 60 s.
func do[T any](c *Client, call func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return doIn(ctx, c, call)
}

func doIn[T any](ctx context.Context, c *Client, call func(context.Context) (T, error)) (T, error) {
	var none T
	if c.err != nil {
		return none, c.err
	}
	result, err := call(ctx)
	if errors.Is(err, corvo.PayloadTooLarge) {
		return none, &PayloadTooLargeError{err.Error()}
	}
	return result, err
}

func doNothing(c *Client, call func(context.Context) error) error {
	_, err := do(c, func(ctx context.Context) (struct{}, error) { return struct{}{}, call(ctx) })
	return err
}

// EnqueueResult is the result of adding a job.
type EnqueueResult struct {
	JobID          string `json:"job_id"`
	Status         string `json:"status"`
	UniqueExisting bool   `json:"unique_existing"`
}

func resultOf(added corvo.Enqueued) *EnqueueResult {
	result := &EnqueueResult{added.ID, "pending", added.Duplicate}
	if added.Scheduled {
		result.Status = "scheduled"
	}
	if added.Duplicate {
		result.Status = "duplicate"
	}
	return result
}

// exactBackoff is the default of Corvo 0.3, which has no jitter.
var exactBackoff = corvo.WithBackoff(corvo.Exponential)

// Enqueue adds a job.
func (c *Client) Enqueue(queue string, payload any, options ...EnqueueOption) (*EnqueueResult, error) {
	return do(c, func(ctx context.Context) (*EnqueueResult, error) {
		added, err := c.c.Enqueue(ctx, corvo.To(queue, core.Lenient(payload)), exactBackoff, all(options).option())
		if err != nil {
			return nil, err
		}
		return resultOf(added), nil
	})
}

// BatchJob is a job of [Client.EnqueueBatch].
type BatchJob struct {
	Queue   string `json:"queue"`
	Payload any    `json:"payload"`
}

// BatchResult is the result of [Client.EnqueueBatch].
type BatchResult struct {
	JobIDs []string `json:"job_ids"`
}

// EnqueueBatch adds jobs, all or none.
func (c *Client) EnqueueBatch(jobs []BatchJob) (*BatchResult, error) {
	return do(c, func(ctx context.Context) (*BatchResult, error) {
		list := make([]corvo.NewJob, len(jobs))
		for i, job := range jobs {
			list[i] = corvo.Add(corvo.To(job.Queue, core.Lenient(job.Payload)), exactBackoff)
		}
		added, err := c.c.EnqueueMany(ctx, list...)
		result := new(BatchResult)
		for _, job := range added {
			result.JobIDs = append(result.JobIDs, job.ID)
		}
		return result, err
	})
}

// FetchedJob is a leased job.
type FetchedJob struct {
	JobID         string          `json:"job_id"`
	Queue         string          `json:"queue"`
	Payload       json.RawMessage `json:"payload"`
	Attempt       int             `json:"attempt"`
	MaxRetries    int             `json:"max_retries"`
	LeaseDuration int             `json:"lease_duration"`
	Checkpoint    json.RawMessage `json:"checkpoint,omitempty"`
	Tags          json.RawMessage `json:"tags,omitempty"`
	Fence         uint64          `json:"fence,omitempty"`
}

func fetchedJob(d *corvo.Delivery) FetchedJob {
	job := FetchedJob{
		JobID: d.ID, Queue: d.Queue, Payload: d.RawPayload, Attempt: d.Attempt, MaxRetries: d.MaxAttempts,
		LeaseDuration: int(d.Lease.Seconds()), Fence: d.Fence,
	}
	_ = d.LastCheckpoint(&job.Checkpoint) // what the server has stored is JSON
	_ = d.Tags(&job.Tags)
	return job
}

// Fetch leases one job. It waits at most timeout seconds, and returns nil if no job arrives.
func (c *Client) Fetch(ctx context.Context, queues []string, workerID, hostname string, timeout int) (*FetchedJob, error) {
	return doIn(ctx, c, func(ctx context.Context) (*FetchedJob, error) {
		wait := time.Duration(max(1, timeout)) * time.Second
		jobs, err := c.c.Fetch(ctx, corvo.FetchOptions{Queues: queues, WorkerID: workerID, Hostname: hostname, Lease: wait})
		if err != nil || len(jobs) == 0 {
			return nil, err
		}
		job := fetchedJob(jobs[0])
		return &job, nil
	})
}

// AckBody is what a worker reports with a finished job.
type AckBody struct {
	Result     any    `json:"result,omitempty"`
	StepStatus string `json:"step_status,omitempty"`
}

// Ack completes a job.
func (c *Client) Ack(jobID string, body AckBody) error {
	return doNothing(c, func(ctx context.Context) error {
		_, err := c.c.Ack(ctx, jobID, corvo.AckOptions{Result: body.Result, ExitChain: body.StepStatus == "exit"})
		return err
	})
}

// FailResult is the result of [Client.Fail].
type FailResult struct {
	Status            string `json:"status"`
	AttemptsRemaining int    `json:"attempts_remaining"`
	// Attempt is always 0: no server has sent it.
	Attempt int `json:"attempt"`
}

// Fail reports a failed attempt.
func (c *Client) Fail(jobID, message, backtrace string) (*FailResult, error) {
	return do(c, func(ctx context.Context) (*FailResult, error) {
		failed, err := c.c.Fail(ctx, jobID, message, corvo.FailOptions{Backtrace: backtrace})
		return &FailResult{Status: string(failed.State), AttemptsRemaining: failed.AttemptsRemaining}, err
	})
}

// HeartbeatJob is the heartbeat of one job. Progress and checkpoint are values whose JSON is an object.
type HeartbeatJob struct {
	Progress   any `json:"progress,omitempty"`
	Checkpoint any `json:"checkpoint,omitempty"`
}

// HeartbeatResult has the jobs by what the worker should do.
type HeartbeatResult struct {
	Acked []string `json:"acked"`
	// Canceled jobs are no longer this worker's. Unknown ones are among them.
	Canceled []string `json:"canceled"`
	// Unknown is always empty.
	Unknown []string `json:"unknown"`
}

// Heartbeat extends the leases of jobs.
func (c *Client) Heartbeat(jobs map[string]HeartbeatJob) (*HeartbeatResult, error) {
	return do(c, func(ctx context.Context) (*HeartbeatResult, error) {
		beats := make(map[string]corvo.Heartbeat, len(jobs))
		for id, job := range jobs {
			beats[id] = corvo.Heartbeat{Progress: job.Progress, Checkpoint: job.Checkpoint}
		}
		results, err := c.c.Heartbeat(ctx, beats)
		result := new(HeartbeatResult)
		for _, id := range slices.Sorted(maps.Keys(results)) {
			if results[id].Lost {
				result.Canceled = append(result.Canceled, id)
			} else {
				result.Acked = append(result.Acked, id)
			}
		}
		return result, err
	})
}
