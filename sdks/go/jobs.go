package corvo

// This file reads, awaits and revises jobs. The other calls that change a single job, such as
// [Client.Retry], are generated.

import (
	"context"
	"errors"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

// Ended reports whether the job is completed, dead or cancelled.
func (s JobState) Ended() bool { return s == StateCompleted || s == StateDead || s == StateCancelled }

// CancelStatus is the result of [Client.Cancel]. The job is cancelled in both cases.
type CancelStatus string

// The values of [CancelStatus].
const (
	StatusCancelled  CancelStatus = "cancelled"  // The job was not running.
	StatusCancelling CancelStatus = "cancelling" // The job was running, and its worker finds out with the next heartbeat.
)

// ReadResult decodes the job's result into the value that result points to, and leaves the value unchanged if there is
// no result. It fails with [InvalidJSON] if the result does not fit the value's type, and with [ResultNotStored] if the job has
// completed with a result that could not be stored.
func (j *JobInfo) ReadResult(result any) error {
	if j.ResultError != "" {
		message := "job " + j.ID + " has completed, but its result could not be stored: " + j.ResultError
		return &Error{Reason: ResultNotStored, Code: "failed_precondition", Message: message}
	}
	if slices.Contains(j.HiddenFields, "result") {
		return &Error{Reason: PermissionDenied, Code: "permission_denied", Message: "you need the permission data:read for the result of job " + j.ID}
	}
	if core.IsEncoded(string(j.Result)) {
		return &Error{Reason: CodecFailed, Code: "failed_precondition", Message: "the result of job " + j.ID + " is encoded; add its codec with WithCodec"}
	}
	if err := core.Unmarshal(string(j.Result), result); err != nil {
		return core.CausedBy(err, Error{Reason: InvalidJSON, Code: "invalid_argument", Message: "result of job " + j.ID + ": " + err.Error()})
	}
	return nil
}

// Job returns a job with its state, payload, result and errors. It fails with [NotFound] if the job does not exist.
// Concurrent calls share requests.
func (c *Client) Job(ctx context.Context, id string) (*JobInfo, error) {
	answer, err := call(ctx, c, c.rpc.job.GetJob, &corvov1.GetJobRequest{JobId: id})
	if err != nil {
		return nil, err
	}
	return new(decodeJobInfo(answer.Job)), nil
}

// Jobs returns several jobs in the order of their IDs. Jobs that do not exist are left out. If some jobs are damaged on
// the server's disk, it returns the others together with an error that names them and has the reason DATA_LOST.
func (c *Client) Jobs(ctx context.Context, ids ...string) ([]*JobInfo, error) {
	const perCall = 20 // Each job can take 768 KiB.
	var found []*JobInfo
	var damaged []string
	for part := range slices.Chunk(ids, perCall) {
		answer, err := call(ctx, c, c.rpc.job.BulkGetJobs, &corvov1.BulkGetJobsRequest{JobIds: part})
		if err != nil {
			return nil, err
		}
		damaged = append(damaged, answer.DamagedJobIds...)
		for _, job := range answer.Jobs {
			found = append(found, new(decodeJobInfo(job)))
		}
	}
	return found, core.DamagedError(damaged)
}

// Revision holds the changes to a held job. Set at least one field.
type Revision struct {
	// Payload replaces the job's payload unless it is nil. It can be up to 4 MB of JSON by default.
	Payload any
	// Checkpoint replaces the job's checkpoint unless it is nil. It can be up to 4 MB of JSON by default.
	Checkpoint any
	// Note is a message of at most 4 KiB, which the handler reads from [Delivery].RevisionNote.
	Note string
}

// Revise returns a held job to its queue with changes, and resets its attempts. A job with steps cannot get another payload.
func (c *Client) Revise(ctx context.Context, id string, revision Revision, options ...CallOption) error {
	check := new(convert.Check)
	request := &corvov1.RejectJobRequest{
		JobId: id, Revise: true, Note: revision.Note,
		PayloadJson: check.JSON("payload", revision.Payload), CheckpointJson: check.JSON("checkpoint", revision.Checkpoint),
	}
	_, err := checkedCall(ctx, c, check, c.rpc.job.RejectJob, request, options...)
	return err
}

// Finished waits until a job is completed, dead or cancelled, and returns it. It waits as long as the context allows,
// even through server outages, and fails with [NotFound] if the job does not exist or was deleted. Many calls can wait
// at once, because they share their requests.
//
// After the context's deadline it takes up to a second to read the job, so that the error has its state and last error.
func (c *Client) Finished(ctx context.Context, id string) (*JobInfo, error) {
	job, err := c.waiters.Finished(ctx, id)
	if errors.Is(err, Timeout) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return c.jobAtDeadline(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	if c.o.Coder != nil {
		job = proto.CloneOf(job) // other callers may wait for the same job
		if err := core.DecodeValues(ctx, c.o.Coder, job); err != nil {
			return nil, err
		}
	}
	return new(decodeJobInfo(job)), nil
}

// jobAtDeadline reads a job once more when its caller's time is up, so that the error can say where the job is.
func (c *Client) jobAtDeadline(ctx context.Context, id string) (*JobInfo, error) {
	briefly, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	where := "which may still run"
	if job, err := c.Job(briefly, id); err == nil {
		if job.State.Ended() {
			return job, nil
		}
		where = "which is still " + string(job.State)
		if n := len(job.Errors); n > 0 {
			where += ": " + job.Errors[n-1].Error
		} else if job.ReleaseReason != "" {
			where += ": " + job.ReleaseReason
		}
	}
	message := "timed out while waiting for job " + id + ", " + where
	return nil, core.CausedBy(context.Cause(ctx), Error{Reason: Timeout, Code: "deadline_exceeded", Message: message})
}

// Call enqueues a job, waits for it to finish, and decodes its result into the value that result points to. Pass nil if
// you do not need the result. It waits as long as the context allows, and cancelling the context does not cancel the
// job.
//
// If the job is dead or cancelled, Call fails with [JobFailed], and the message includes the job's last error. If you
// ask for a result that could not be stored, it fails with [ResultNotStored].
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
