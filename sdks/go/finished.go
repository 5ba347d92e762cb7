package corvo

import (
	"context"
	"time"
)

// lookAgainAfter: a job can go without an event of its own, with its queue or when a backup replaces everything.
const lookAgainAfter = 5 * time.Second

// Finished waits until a job is completed, dead or cancelled, and returns it. It waits as long as the context allows, also
// while the server is away. It fails with [NotFound] if there is no such job, or no longer.
func (c *Client) Finished(ctx context.Context, id string) (*JobInfo, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// From before the first look, so that no end falls between the two.
	_, _, newest, err := c.Events(ctx, EventFilter{}, 1)
	if err != nil {
		return nil, err
	}
	if job, err := c.Job(ctx, id); err != nil || job.State.Ended() {
		return job, err
	}
	changed := make(chan error, 1)
	done := make(chan struct{})
	defer func() { <-done }() // after cancel below: no goroutine stays
	defer cancel()
	go func() {
		defer close(done)
		for _, err := range c.Subscribe(ctx, EventFilter{JobIDs: []string{id}, After: newest}) {
			select {
			case changed <- err:
			default: // the reader will look anyway
			}
		}
	}()
	timer := time.NewTicker(lookAgainAfter)
	defer timer.Stop()
	for {
		select {
		case err := <-changed:
			if err != nil {
				return nil, err
			}
		case <-timer.C:
		case <-ctx.Done():
			return nil, contextError(ctx)
		}
		job, err := c.Job(ctx, id)
		if err == nil && job.State.Ended() {
			return job, nil
		}
		// A server that is away comes back.
		if e, ok := err.(*Error); ok && ctx.Err() == nil && !e.Retryable() && !e.OutcomeUnknown() {
			return nil, err
		}
	}
}

// Call adds a job, waits for its end and reads its result into the value that result points to; nil: the result is not
// needed. It waits as long as the context allows. If the job is dead or cancelled, it fails with [JobFailed] and the last
// error of the job. The end of the context does not cancel the job.
func (c *Client) Call(ctx context.Context, payload Payload, result any, options ...EnqueueOption) error {
	added, err := c.Enqueue(ctx, payload, options...)
	if err != nil {
		return err
	}
	job, err := c.Finished(ctx, added.ID)
	if err != nil {
		return err
	}
	if job.State != StateCompleted {
		message := "job " + job.ID + " is " + string(job.State)
		if n := len(job.Failures); n > 0 {
			message += ": " + job.Failures[n-1].Error
		}
		return &Error{Reason: JobFailed, Code: "aborted", Message: message}
	}
	if result == nil {
		return nil
	}
	if err := unmarshal(string(job.Result), result); err != nil {
		return &Error{Reason: InvalidJSON, Code: "invalid_argument", Message: "result of job " + job.ID + ": " + err.Error(), cause: err}
	}
	return nil
}
