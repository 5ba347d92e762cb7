package corvo

// This file reads and revises jobs. The other calls that change a single job, such as [Client.Retry], are generated.

import (
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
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
// no result. It fails with [InvalidJSON] if the result does not fit the value's type.
func (j *JobInfo) ReadResult(result any) error {
	if err := core.Unmarshal(string(j.Result), result); err != nil {
		return core.CausedBy(err, Error{Reason: InvalidJSON, Code: "invalid_argument", Message: "result of job " + j.ID + ": " + err.Error()})
	}
	return nil
}

// Job returns a job with its state, payload, result and errors. It fails with [NotFound] if the job does not exist.
func (c *Client) Job(ctx context.Context, id string) (*JobInfo, error) {
	answer, err := call(ctx, c, c.rpc.job.GetJob, &corvov1.GetJobRequest{JobId: id})
	if err != nil {
		return nil, err
	}
	return Ptr(decodeJobInfo(answer.Job)), nil
}

// Jobs returns several jobs in the order of their IDs. Jobs that do not exist are left out. If some jobs are damaged on
// the server's disk, it returns the others together with an error that names them and has the reason DATA_LOST.
//
// An ID that only looks like a reference by key fails the whole call with [NotFound].
func (c *Client) Jobs(ctx context.Context, ids ...string) ([]*JobInfo, error) {
	const perCall = 20 // Each job can take 768 KiB.
	var found []*JobInfo
	var damaged []string
	for len(ids) > 0 {
		part := make([]string, min(len(ids), perCall))
		for i := range part {
			var err error
			if part[i], err = jobs.RefText(ids[i]); err != nil {
				return nil, err
			}
		}
		ids = ids[len(part):]
		answer, err := call(ctx, c, c.rpc.job.BulkGetJobs, &corvov1.BulkGetJobsRequest{JobIds: part})
		if err != nil {
			return nil, err
		}
		damaged = append(damaged, answer.DamagedJobIds...)
		for _, job := range answer.Jobs {
			found = append(found, Ptr(decodeJobInfo(job)))
		}
	}
	return found, core.DamagedError(damaged)
}

// Revision holds the changes to a held job. Set at least one field.
type Revision struct {
	// Payload replaces the job's payload unless it is nil. It can be up to 256 KiB as JSON.
	Payload any
	// Checkpoint replaces the job's checkpoint unless it is nil. It can be up to 256 KiB as JSON.
	Checkpoint any
	// Note is a message of at most 4 KiB, which the handler reads from [Delivery].RevisionNote.
	Note string
}

// Revise returns a held job to its queue with changes, and resets its attempts. If you replace the payload or checkpoint of
// a job with recorded steps, you must also use [WithFromStep], [WithFromStart] or [WithKeepSteps], and the job asks its questions again.
func (c *Client) Revise(ctx context.Context, id string, revision Revision, options ...CallOption) error {
	check := new(convert.Check)
	request := &corvov1.RejectJobRequest{
		JobId: id, Revise: true, Note: revision.Note,
		PayloadJson: check.JSON("payload", revision.Payload), CheckpointJson: check.JSON("checkpoint", revision.Checkpoint),
	}
	_, err := checkedCall(ctx, c, check, c.rpc.job.RejectJob, request, options...)
	return err
}
