// Package client has the calls and the worker that the guides of Corvo v0.3 show. It is a thin layer over package corvo,
// which has everything else, including the options of clients and jobs. New programs use that package.
package client

import (
	"context"
	"time"

	"corvo.dev/corvo"
)

// Client calls a server.
type Client struct {
	c   *corvo.Client
	err error // is set if the options are invalid, and every call returns it
}

// ClientOption is an option of a client.
type ClientOption = corvo.ClientOption

// WithAPIKey sets the API key.
func WithAPIKey(key string) ClientOption { return corvo.WithAPIKey(key) }

// New returns a client of the server at an address like http://localhost:8080.
func New(url string) *Client { return NewWithOptions(url) }

// NewWithOptions returns a client with options.
func NewWithOptions(url string, options ...ClientOption) *Client {
	c, err := corvo.Connect(append([]ClientOption{corvo.WithURL(url)}, options...)...)
	return &Client{c, err}
}

// do makes a call whose caller has no context. It ends after 60 s.
func do[T any](c *Client, call func(context.Context) (T, error)) (T, error) {
	if c.err != nil {
		var none T
		return none, c.err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return call(ctx)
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
func (c *Client) Enqueue(queue string, payload any, options ...corvo.EnqueueOption) (*EnqueueResult, error) {
	return do(c, func(ctx context.Context) (*EnqueueResult, error) {
		added, err := c.c.Enqueue(ctx, corvo.To(queue, payload), exactBackoff, corvo.WithOptions(options...))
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
			list[i] = corvo.Add(corvo.To(job.Queue, job.Payload), exactBackoff)
		}
		added, err := c.c.EnqueueMany(ctx, list...)
		result := new(BatchResult)
		for _, job := range added {
			result.JobIDs = append(result.JobIDs, job.ID)
		}
		return result, err
	})
}
