package corvo

// This file waits for a job to finish and returns its result.

import (
	"context"

	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
)

// Finished waits until a job is completed, dead or cancelled, and returns it. It waits as long as the context allows,
// even through server outages, and fails with [NotFound] if the job does not exist or was deleted. Many calls can wait
// at once, because they share one event stream.
func (c *Client) Finished(ctx context.Context, id string) (*JobInfo, error) {
	w := c.waiters.Add(id) // before the first read, so that no end falls between the two
	defer c.waiters.Remove(w)
	for {
		job, err := c.Job(ctx, id)
		if err != nil && !core.IsTemporary(err) { // a server that is away comes back
			return nil, err
		}
		queue := ""
		switch {
		case job == nil:
		case job.State.Ended():
			return job, nil
		case jobs.IsKey(id): // A key can pass to another job, so the wait continues with the ID.
			return c.Finished(ctx, job.ID)
		default:
			queue = job.Queue
		}
		if err := c.waiters.Sleep(ctx, w, queue); err != nil {
			return nil, err
		}
	}
}

// Call enqueues a job, waits for it to finish, and decodes its result into the value that result points to. Pass nil if
// you do not need the result. It waits as long as the context allows, and cancelling the context does not cancel the
// job.
//
// If the job is dead or cancelled, Call fails with [JobFailed], and the message includes the job's last error.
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
		if job.State == StateCancelled && job.ReleaseReason != "" {
			message += ": " + job.ReleaseReason
		} else if n := len(job.Errors); n > 0 {
			message += ": " + job.Errors[n-1].Error
		}
		return &Error{Reason: JobFailed, Code: "aborted", Message: message}
	}
	if result == nil {
		return nil
	}
	return job.ReadResult(result)
}
