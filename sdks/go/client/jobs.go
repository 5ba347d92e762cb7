package client

import (
	"context"
	"encoding/json"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/convert"
)

// Job has everything about a job. Times are texts in RFC 3339.
type Job struct {
	ID          string          `json:"id"`
	Queue       string          `json:"queue"`
	State       string          `json:"state"`
	Payload     json.RawMessage `json:"payload"`
	Priority    int             `json:"priority"`
	Attempt     int             `json:"attempt"`
	MaxRetries  int             `json:"max_retries"`
	UniqueKey   string          `json:"unique_key,omitempty"`
	Tags        json.RawMessage `json:"tags,omitempty"`
	Progress    json.RawMessage `json:"progress,omitempty"`
	Checkpoint  json.RawMessage `json:"checkpoint,omitempty"`
	Result      json.RawMessage `json:"result,omitempty"`
	CreatedAt   string          `json:"created_at,omitempty"`
	StartedAt   string          `json:"started_at,omitempty"`
	CompletedAt string          `json:"completed_at,omitempty"`
	FailedAt    string          `json:"failed_at,omitempty"`
}

func jobOf(j *corvo.JobInfo) *Job {
	return &Job{
		ID: j.ID, Queue: j.Queue, State: string(j.State), Payload: j.Payload, Priority: priority(j.Priority),
		Attempt: j.Attempt, MaxRetries: j.MaxAttempts, UniqueKey: j.UniqueKey, Tags: j.Tags, Progress: j.Progress,
		Checkpoint: j.Checkpoint, Result: j.Result, CreatedAt: text(j.CreatedAt), StartedAt: text(j.StartedAt),
		CompletedAt: text(j.CompletedAt), FailedAt: text(j.FailedAt),
	}
}

func priority(p corvo.Priority) int {
	switch p {
	case corvo.Critical:
		return 0
	case corvo.High:
		return 1
	}
	return 2
}

func text(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Format(time.RFC3339Nano)
}

// GetJob returns a job.
func (c *Client) GetJob(id string) (*Job, error) {
	return do(c, func(ctx context.Context) (*Job, error) {
		job, err := c.c.Job(ctx, id)
		if err != nil {
			return nil, err
		}
		return jobOf(job), nil
	})
}

// SearchFilter selects jobs.
type SearchFilter struct {
	Queue           string            `json:"queue,omitempty"`
	State           []string          `json:"state,omitempty"`
	Priority        string            `json:"priority,omitempty"`
	Tags            map[string]string `json:"tags,omitempty"`
	PayloadContains string            `json:"payload_contains,omitempty"`
	// Limit is the maximum number of jobs to return. The default is 50.
	Limit int `json:"limit,omitempty"`
}

func (f SearchFilter) filter() admin.JobFilter {
	filter := admin.JobFilter{
		Queue: convert.NonZero(f.Queue), Priority: convert.NonZero(corvo.Priority(f.Priority)), Tags: f.Tags,
		PayloadContains: convert.NonZero(f.PayloadContains),
	}
	for _, state := range f.State {
		filter.States = append(filter.States, corvo.JobState(state))
	}
	return filter
}

// SearchResult is the result of [Client.Search].
type SearchResult struct {
	Jobs  []Job `json:"jobs"`
	Total int64 `json:"total"`
}

// Search returns the newest jobs that match.
func (c *Client) Search(filter SearchFilter) (*SearchResult, error) {
	return do(c, func(ctx context.Context) (*SearchResult, error) {
		if len(filter.Tags) == 0 {
			filter.Tags = nil // A search in Corvo 0.3 ignores an empty map.
		}
		limit := filter.Limit
		if limit <= 0 {
			limit = 50
		}
		result := new(SearchResult)
		var err error
		if result.Total, _, err = c.admin().Search.Count(ctx, filter.filter()); err != nil {
			return nil, err
		}
		for job, err := range c.admin().Search.Jobs(ctx, filter.filter()) {
			if err != nil {
				return nil, err
			}
			if len(result.Jobs) == limit {
				break
			}
			result.Jobs = append(result.Jobs, Job{
				ID: job.ID, Queue: job.Queue, State: string(job.State), Payload: job.Payload, Tags: job.Tags,
				Priority: priority(job.Priority), Attempt: job.Attempt, MaxRetries: job.MaxAttempts,
				UniqueKey: job.UniqueKey, CreatedAt: text(job.CreatedAt), StartedAt: text(job.StartedAt),
				CompletedAt: text(job.CompletedAt), FailedAt: text(job.FailedAt),
			})
		}
		return result, nil
	})
}

// ListQueues returns the queues with their counters, as JSON.
func (c *Client) ListQueues() (json.RawMessage, error) {
	return do(c, func(ctx context.Context) (json.RawMessage, error) {
		queues, err := c.admin().Queues(ctx)
		if err != nil {
			return nil, err
		}
		list := make([]map[string]any, len(queues))
		for i, q := range queues {
			list[i] = map[string]any{
				"name": q.Name, "paused": q.Paused, "pending": q.Pending, "active": q.Active, "held": q.Held,
				"scheduled": q.Scheduled, "retrying": q.Retrying, "completed": q.Completed, "dead": q.Dead,
				"cancelled": q.Cancelled, "failed": q.Failed,
			}
		}
		return json.Marshal(list)
	})
}

// PauseQueue stops handing out jobs of a queue.
func (c *Client) PauseQueue(name string) error {
	return doNothing(c, func(ctx context.Context) error { return c.admin().PauseQueue(ctx, name) })
}

// ResumeQueue hands out jobs of a queue again.
func (c *Client) ResumeQueue(name string) error {
	return doNothing(c, func(ctx context.Context) error { return c.admin().ResumeQueue(ctx, name) })
}

// BulkRequest is an action on many jobs.
type BulkRequest struct {
	Action      string        `json:"action"`
	JobIDs      []string      `json:"job_ids,omitempty"`
	Filter      *SearchFilter `json:"filter,omitempty"`
	MoveToQueue string        `json:"move_to_queue,omitempty"`
	Priority    string        `json:"priority,omitempty"`
	Async       bool          `json:"async,omitempty"`
	// ExpectedCount is required with Filter. Nothing changes unless the filter matches exactly this many jobs.
	ExpectedCount *int64 `json:"expected_count,omitempty"`
}

// BulkResult is what was done. BulkOperationID names an action in the background.
type BulkResult struct {
	Affected        int64  `json:"affected"`
	BulkOperationID string `json:"bulk_operation_id,omitempty"`
}

// Bulk does an action on many jobs.
func (c *Client) Bulk(request BulkRequest) (*BulkResult, error) {
	return do(c, func(ctx context.Context) (*BulkResult, error) {
		target := admin.BulkTarget{
			Jobs: admin.JobIDs(request.JobIDs), MoveTo: request.MoveToQueue, Priority: corvo.Priority(request.Priority),
			Background: request.Async, ExpectedCount: request.ExpectedCount,
		}
		if request.Filter != nil && len(request.JobIDs) == 0 {
			target.Jobs = request.Filter.filter() // Corvo 0.3 uses the filter if there are no IDs.
		}
		done, err := c.admin().Search.Bulk(ctx, admin.BulkAction(request.Action), target)
		return &BulkResult{done.Affected, done.TaskID}, err
	})
}

// BulkStatus returns the progress of an action in the background.
func (c *Client) BulkStatus(id string) (*admin.BulkTask, error) {
	return do(c, func(ctx context.Context) (*admin.BulkTask, error) {
		task, err := c.admin().Search.Task(ctx, id)
		return &task, err
	})
}

func (c *Client) admin() *admin.Client { return admin.New(c.c) }
