package client

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"corvo.dev/corvo"
)

// WorkerConfig says what a worker does.
type WorkerConfig struct {
	URL    string
	Queues []string
	// WorkerID names the worker. The default is its host name and process ID.
	WorkerID string
	// Concurrency is how many handlers run at a time. Default: 10.
	Concurrency int
	// ShutdownTimeout is how long running jobs may finish. Default: 30s.
	ShutdownTimeout time.Duration
	ClientOptions   []ClientOption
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

// HandlerFunc processes a job: nil completes it, an error fails the attempt.
type HandlerFunc func(job FetchedJob, ctx *JobContext) error

// Worker processes jobs.
type Worker struct {
	config WorkerConfig

	mu       sync.Mutex
	handlers map[string]HandlerFunc
}

// NewWorker returns a worker.
func NewWorker(config WorkerConfig) *Worker {
	if config.Concurrency <= 0 {
		config.Concurrency = 10
	}
	if config.ShutdownTimeout <= 0 {
		config.ShutdownTimeout = 30 * time.Second
	}
	return &Worker{config: config, handlers: make(map[string]HandlerFunc)}
}

// Register sets the handler of a queue.
func (w *Worker) Register(queue string, handler HandlerFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.handlers[queue] = handler
}

// Start processes jobs until SIGTERM, SIGINT or the end of the context. Jobs of queues without a handler are completed.
func (w *Worker) Start(ctx context.Context) error {
	c := NewWithOptions(w.config.URL, w.config.ClientOptions...)
	if c.err != nil {
		return c.err
	}
	defer c.c.Close()
	options := []corvo.WorkerOption{
		corvo.WithConcurrency(w.config.Concurrency), corvo.WithShutdownTimeout(w.config.ShutdownTimeout),
	}
	if w.config.WorkerID != "" {
		options = append(options, corvo.WithWorkerID(w.config.WorkerID))
	}
	worker := corvo.NewWorker(c.c, options...)
	w.mu.Lock()
	for _, queue := range w.config.Queues {
		handler := w.handlers[queue]
		corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
			if handler == nil {
				return nil
			}
			fetched := fetchedJob(job.Delivery)
			return handler(fetched, &JobContext{Job: fetched, ctx: ctx, delivery: job.Delivery})
		})
	}
	w.mu.Unlock()
	return worker.RunUntilSignal(ctx)
}

// JobContext is what a handler can report and ask.
type JobContext struct {
	Job FetchedJob

	ctx      context.Context
	delivery *corvo.Delivery
}

// Checkpoint stores where the job is, for its next attempt: a value whose JSON is an object.
func (c *JobContext) Checkpoint(checkpoint any) error {
	return c.delivery.Checkpoint(c.ctx, checkpoint)
}

// Progress shows where the job is.
func (c *JobContext) Progress(current, total int, message string) error {
	return c.delivery.Progress(c.ctx, map[string]any{"current": current, "total": total, "message": message})
}

// Cancelled reports whether the job is no longer this worker's, or the worker's time to finish is over.
func (c *JobContext) Cancelled() bool { return c.ctx.Err() != nil }
