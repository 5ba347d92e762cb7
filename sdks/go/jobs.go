package corvo

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// JobState is the state of a job.
type JobState string

// States of a job.
const (
	StatePending   JobState = "pending"   // waits in its queue
	StateActive    JobState = "active"    // is leased to a worker
	StateHeld      JobState = "held"      // waits for a person: [Client.Approve], [Client.Reject], [Client.Revise]
	StateScheduled JobState = "scheduled" // waits for its time
	StateRetrying  JobState = "retrying"  // failed, and waits for its next attempt
	StateCompleted JobState = "completed" // is finished
	StateDead      JobState = "dead"      // out of attempts, discarded, rejected or expired
	StateCancelled JobState = "cancelled" // was cancelled
)

// Ended reports whether the job is completed, dead or cancelled.
func (s JobState) Ended() bool { return s == StateCompleted || s == StateDead || s == StateCancelled }

func stateOf(state corvov1.JobState) JobState {
	return JobState(strings.ToLower(strings.TrimPrefix(state.String(), "JOB_STATE_")))
}

// JobInfo has everything about a job. Texts are "", numbers 0 and times zero where the job has no value.
type JobInfo struct {
	ID          string
	Queue       string
	State       JobState
	Priority    Priority
	Payload     json.RawMessage
	Result      json.RawMessage
	Progress    json.RawMessage
	Checkpoint  json.RawMessage
	Tags        json.RawMessage
	Attempt     int // attempts so far; each fetch counts one
	MaxAttempts int
	Releases    int // how often workers have released or snoozed it
	Backoff     Backoff
	BackoffBase time.Duration
	BackoffMax  time.Duration // 0: no maximum
	UniqueKey   string
	ParentID    string
	BatchID     string
	ChainID     string
	ChainStep   int // from 0; -1: OnExit, -2: OnFailure. Only if ChainID is set.
	// WaitingFor has the dependencies that are not completed. While there are any, no worker gets the job.
	WaitingFor []Dependency
	WorkerID   string // holds the lease
	Hostname   string
	Fence      uint64 // of the current lease
	HoldReason string
	// ReleaseReason says why a worker last released or cancelled the job.
	ReleaseReason string
	// Agent is the position of an agent job. nil: it is another job.
	Agent *AgentPosition
	// RevisionNote is what a person said when the job was last rejected or sent back.
	RevisionNote string
	Revisions    int     // how often it was sent back
	CostUSD      float64 // everything that was reported for it
	// CallbackURL is that of [WithCallbackURL].
	CallbackURL string
	// Artifacts are the files that the worker has listed with the result.
	Artifacts []Artifact
	// Failures, oldest first; at most the last 100.
	Failures []Failure

	CreatedAt      time.Time
	StartedAt      time.Time // last fetch
	CompletedAt    time.Time
	FailedAt       time.Time
	CancelledAt    time.Time
	ScheduledAt    time.Time // when a worker can have it
	ExpireAt       time.Time
	LeaseExpiresAt time.Time
}

// ReadResult decodes the job's result into the value that result points to. If the job has none, the value stays as it is.
// It fails with [InvalidJSON] if the value cannot hold the result.
func (j *JobInfo) ReadResult(result any) error {
	if err := unmarshal(string(j.Result), result); err != nil {
		return &Error{Reason: InvalidJSON, Code: "invalid_argument", Message: "result of job " + j.ID + ": " + err.Error(), cause: err}
	}
	return nil
}

// Failure is one failed attempt.
type Failure struct {
	Attempt   int
	Error     string
	Backtrace string
	At        time.Time
}

func jobInfo(j *corvov1.Job) *JobInfo {
	info := &JobInfo{
		ID: j.Id, Queue: j.Queue, State: stateOf(j.State), Priority: priorityOf(j.Priority),
		Payload: rawJSON(j.PayloadJson), Result: rawJSON(j.ResultJson), Progress: rawJSON(j.ProgressJson),
		Checkpoint: rawJSON(j.CheckpointJson), Tags: rawJSON(j.TagsJson),
		Attempt: int(j.Attempt), MaxAttempts: int(j.MaxRetries), Releases: int(j.Releases),
		Backoff:     Backoff(j.RetryBackoff),
		BackoffBase: time.Duration(j.RetryBaseDelayMs) * time.Millisecond,
		BackoffMax:  time.Duration(j.RetryMaxDelayMs) * time.Millisecond,
		UniqueKey:   j.UniqueKey, ParentID: j.ParentId, BatchID: j.BatchId,
		ChainID: j.ChainId, ChainStep: int(j.GetChainStep()), WaitingFor: dependencies(j.WaitingFor),
		WorkerID: j.WorkerId, Hostname: j.Hostname, Fence: j.Fence, HoldReason: j.HoldReason,
		ReleaseReason: j.ReleaseReason, Agent: agentPosition(j.Agent),
		RevisionNote: j.RevisionNote, Revisions: int(j.Revisions), CostUSD: j.CostUsd,
		CallbackURL: j.CallbackUrl,
		Artifacts:   convert(j.Artifacts, func(a *corvov1.JobArtifact) Artifact { return Artifact{a.Name, a.Url} }),
		CreatedAt:   timeOf(j.CreatedAt), StartedAt: timeOf(j.StartedAt), CompletedAt: timeOf(j.CompletedAt),
		FailedAt: timeOf(j.FailedAt), CancelledAt: timeOf(j.CancelledAt), ScheduledAt: timeOf(j.ScheduledAt),
		ExpireAt: timeOf(j.ExpireAt), LeaseExpiresAt: timeOf(j.LeaseExpiresAt),
	}
	for _, e := range j.Errors {
		info.Failures = append(info.Failures, Failure{int(e.Attempt), e.Error, e.Backtrace, timeOf(e.CreatedAt)})
	}
	return info
}

func priorityOf(number int32) Priority {
	switch number {
	case 0:
		return Critical
	case 1:
		return High
	case 2:
		return Normal
	}
	return LowPriority(int(number))
}

// timeOf returns the zero time for an absent one.
func timeOf(at *timestamppb.Timestamp) time.Time {
	if at == nil {
		return time.Time{}
	}
	return at.AsTime()
}

// Job returns a job. It fails with [NotFound] if there is none.
func (c *Client) Job(ctx context.Context, id string) (*JobInfo, error) {
	answer, err := call(ctx, c, c.rpc.jobs.GetJob, &corvov1.GetJobRequest{JobId: id})
	if err != nil {
		return nil, err
	}
	return jobInfo(answer.Job), nil
}

// Jobs returns several jobs in the order of their IDs, without unknown ones.
func (c *Client) Jobs(ctx context.Context, ids ...string) ([]*JobInfo, error) {
	const perCall = 20 // each can have 768 KiB
	var jobs []*JobInfo
	for len(ids) > 0 {
		part := ids[:min(len(ids), perCall)]
		ids = ids[len(part):]
		answer, err := call(ctx, c, c.rpc.jobs.BulkGetJobs, &corvov1.BulkGetJobsRequest{JobIds: part})
		if err != nil {
			return nil, err
		}
		for _, job := range answer.Jobs {
			jobs = append(jobs, jobInfo(job))
		}
	}
	return jobs, nil
}

// Retry runs a job now, or again if it has ended, with all its attempts. It takes an active job from its worker. Pending
// and held jobs are refused with [WrongState].
func (c *Client) Retry(ctx context.Context, id string, options ...CallOption) error {
	_, err := call(ctx, c, c.rpc.jobs.RetryJob, &corvov1.RetryJobRequest{JobId: id}, options...)
	return err
}

// Requeue runs a dead job again without new attempts: its next failure ends it.
func (c *Client) Requeue(ctx context.Context, id string, options ...CallOption) error {
	_, err := call(ctx, c, c.rpc.jobs.RequeueJob, &corvov1.RequeueJobRequest{JobId: id}, options...)
	return err
}

// Cancel cancels a job that has not ended. wasActive: a worker has it, and learns of it with its next heartbeat. In a
// handler, return [Cancel] instead.
func (c *Client) Cancel(ctx context.Context, id string, options ...CallOption) (wasActive bool, err error) {
	answer, err := call(ctx, c, c.rpc.jobs.CancelJob, &corvov1.CancelJobRequest{JobId: id}, options...)
	return err == nil && answer.Status == "cancelling", err
}

// Hold keeps a job from running until a person approves or rejects it. It takes an active job from its worker.
func (c *Client) Hold(ctx context.Context, id string, options ...CallOption) error {
	_, err := call(ctx, c, c.rpc.jobs.HoldJob, &corvov1.HoldJobRequest{JobId: id}, options...)
	return err
}

// Approve lets a held job run.
func (c *Client) Approve(ctx context.Context, id string, options ...CallOption) error {
	_, err := call(ctx, c, c.rpc.jobs.ApproveJob, &corvov1.ApproveJobRequest{JobId: id}, options...)
	return err
}

// Reject ends a held job as dead. The note, at most 4 KiB, is stored with it.
func (c *Client) Reject(ctx context.Context, id, note string, options ...CallOption) error {
	request := &corvov1.RejectJobRequest{JobId: id, Note: note}
	_, err := call(ctx, c, c.rpc.jobs.RejectJob, request, options...)
	return err
}

// Revision is what a person changes in a held job. At least one field is needed.
type Revision struct {
	// Payload replaces the old one, at most 256 KiB as JSON. nil: keeps it.
	Payload any
	// Checkpoint replaces the old one, at most 256 KiB as JSON. nil: keeps it.
	Checkpoint any
	// Note for the worker, at most 4 KiB. See [Delivery].RevisionNote.
	Note string
}

// Revise sends a held job back to its queue with changes and new attempts.
func (c *Client) Revise(ctx context.Context, id string, revision Revision, options ...CallOption) error {
	payload, err := jsonText("payload", revision.Payload)
	if err != nil {
		return err
	}
	checkpoint, err := jsonText("checkpoint", revision.Checkpoint)
	if err != nil {
		return err
	}
	request := &corvov1.RejectJobRequest{
		JobId: id, Revise: true, PayloadJson: payload, CheckpointJson: checkpoint, Note: revision.Note,
	}
	_, err = call(ctx, c, c.rpc.jobs.RejectJob, request, options...)
	return err
}

// Move puts a job at the end of another queue.
func (c *Client) Move(ctx context.Context, id, queue string, options ...CallOption) error {
	if _, err := checkedQueue(queue); err != nil {
		return err
	}
	_, err := call(ctx, c, c.rpc.jobs.MoveJob, &corvov1.MoveJobRequest{JobId: id, Queue: queue}, options...)
	return err
}

// SetPriority changes the priority of a pending or scheduled job. A pending job moves to the end of its new priority.
func (c *Client) SetPriority(ctx context.Context, id string, priority Priority, options ...CallOption) error {
	if err := priority.check(); err != nil {
		return err
	}
	request := &corvov1.ChangeJobPriorityRequest{JobId: id, Priority: string(priority)}
	_, err := call(ctx, c, c.rpc.jobs.ChangeJobPriority, request, options...)
	return err
}

// Delete deletes a job in any state.
func (c *Client) Delete(ctx context.Context, id string, options ...CallOption) error {
	_, err := call(ctx, c, c.rpc.jobs.DeleteJob, &corvov1.DeleteJobRequest{JobId: id}, options...)
	return err
}
