package corvo

// This file has the calls that fetch jobs, renew their leases and report their outcomes.

import (
	"context"
	"fmt"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/worker"
)

// The calls in this file are what a [Worker] does for its jobs. Use them to process jobs without one.

// FetchOptions holds the options of [Client.Fetch].
type FetchOptions struct {
	// Queues lists 1 to 100 queues, which the server tries in this order.
	Queues []string
	// Count is the maximum number of jobs to fetch, 1 to 10,000. Default: 1.
	Count int
	// Lease is how long the jobs are reserved for you unless you send a heartbeat, 1s to 24h. Default: 60s.
	Lease time.Duration
	// Wait is how long to wait if no job is available. Use a negative value to return at once. The default and the maximum
	// are the lease duration or 60s, whichever is shorter.
	Wait time.Duration
	// WorkerID is the name under which the dashboard lists this worker, at most 255 bytes.
	WorkerID string
	// Hostname is the host name that is shown for this worker, at most 255 bytes.
	Hostname string
}

// Fetch leases jobs, for applications that do not use [Worker]. It returns an empty list if no job arrives in time.
// Finish each job with [Client.Ack], [Client.Fail] or [Client.Release], and renew long leases with [Client.Heartbeat].
func (c *Client) Fetch(ctx context.Context, o FetchOptions) ([]*Delivery, error) {
	for _, queue := range o.Queues {
		if err := core.CheckQueue(queue); err != nil {
			return nil, err
		}
	}
	if o.Lease == 0 {
		o.Lease = time.Minute
	}
	if o.Lease < time.Second || o.Lease > 24*time.Hour {
		return nil, invalid("lease", fmt.Sprintf("must be 1s to 24h, not %v", o.Lease))
	}
	if o.Count < 0 || o.Count > 10_000 {
		return nil, invalid("count", fmt.Sprintf("must be 1 to 10000, not %d", o.Count))
	}
	longest := min(time.Minute, o.Lease)
	if o.Wait == 0 || o.Wait > longest {
		o.Wait = longest
	}
	o.Wait = max(0, o.Wait)
	request := &corvov1.FetchBatchRequest{
		Queues:        o.Queues,
		WorkerId:      o.WorkerID,
		Hostname:      o.Hostname,
		LeaseDuration: core.Seconds(o.Lease),
		Count:         int32(max(1, o.Count)),
		CanDecode:     c.o.Coder != nil,
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.o.Timeout+o.Wait)
		defer cancel()
	}
	answer, err := call(ctx, c, c.conn.WaitingFetch(o.Wait), request)
	if err != nil {
		return nil, err
	}
	jobs := make([]*Delivery, 0, len(answer.Jobs))
	for _, job := range answer.Jobs {
		d := newDelivery(c, job)
		if err := d.decode(ctx); err != nil { // If the report is lost, the lease expires instead.
			_, _ = c.Fail(ctx, d.ID, err.Error(), FailOptions{Fence: d.Fence})
			continue
		}
		jobs = append(jobs, d)
	}
	return jobs, nil
}

// AckOptions is what a worker reports with a finished job.
type AckOptions struct {
	// Fence is the job's fencing token. Always pass it, so that the call fails with [StaleFence] if another worker now has
	// the job.
	Fence uint64
	// Result is the job's result, at most 4 MB of JSON by default. Default: an empty object.
	Result any
	// Checkpoint replaces the job's checkpoint unless it is nil. It can be up to 4 MB of JSON by default.
	Checkpoint any
	// Usage holds the tokens and cost that were used since the last report.
	Usage Usage
	// Artifacts are up to 100 files that belong to the result. Only a job that is completed can have them.
	Artifacts []Artifact
	// ExitChain skips the remaining jobs of the chain.
	ExitChain bool
	// AgentStatus finishes an iteration. "continue" asks for another iteration, "hold" asks for approval, and "done" or an
	// empty string completes the job.
	AgentStatus string
	// HoldReason tells the approver why the job is held, in at most 4 KiB.
	HoldReason string
	// Limits reports the attempt's real cost to the job's limits, or pauses their keys.
	Limits []LimitReport
}

// Acked is the result of [Client.Ack].
type Acked struct {
	// State is the job's new state. It is completed, except that an agent job can also be pending or held.
	State JobState
	// HoldReason says why an agent job is held. It is empty for any other state.
	HoldReason string
}

// Ack completes a job that you leased with [Client.Fetch], or finishes one iteration of an agent job. It fails with
// [StaleFence] if another worker now has the job, and with [WrongState] if the job is not running.
func (c *Client) Ack(ctx context.Context, id string, o AckOptions, options ...CallOption) (Acked, error) {
	item, err := ackItem(id, o)
	if err != nil {
		return Acked{}, err
	}
	answer, err := call(ctx, c, c.rpc.worker.Ack, &corvov1.AckRequest{
		JobId:          id,
		Fence:          o.Fence,
		ResultJson:     item.ResultJson,
		CheckpointJson: item.CheckpointJson,
		Usage:          item.Usage,
		AgentStatus:    item.AgentStatus,
		HoldReason:     item.HoldReason,
		StepStatus:     item.StepStatus,
		Artifacts:      item.Artifacts,
		Limits:         item.Limits,
	}, options...)
	if err != nil {
		return Acked{}, err
	}
	if answer.State == "" {
		answer.State = string(StateCompleted)
	}
	return Acked{JobState(answer.State), answer.HoldReason}, nil
}

func ackItem(id string, o AckOptions) (*corvov1.AckBatchItem, error) {
	item := &corvov1.AckBatchItem{
		JobId: id, Fence: o.Fence, Usage: o.Usage.wire(), AgentStatus: o.AgentStatus, HoldReason: o.HoldReason,
	}
	if o.ExitChain {
		item.StepStatus = "exit"
	}
	for _, artifact := range o.Artifacts {
		if !utf8.ValidString(artifact.Name) || !utf8.ValidString(artifact.URL) {
			return nil, invalid("artifacts", fmt.Sprintf("must have names and URLs in valid UTF-8; check the artifact %.100q", artifact.Name))
		}
		item.Artifacts = append(item.Artifacts, &corvov1.JobArtifact{Name: artifact.Name, Url: artifact.URL})
	}
	var err error
	if item.Limits, err = encodeLimitReports(o.Limits); err != nil {
		return nil, err
	}
	if item.ResultJson, err = jsonText("result", o.Result); err != nil {
		return nil, err
	}
	item.CheckpointJson, err = jsonText("checkpoint", o.Checkpoint)
	return item, err
}

// FailOptions says how a job failed and when it may run again.
type FailOptions struct {
	// Fence is the job's fencing token. See AckOptions.Fence.
	Fence uint64
	// Backtrace is a stack trace to store with the error. It is truncated to 64 KiB.
	Backtrace string
	// RetryAfter is the delay before the next attempt, up to 366 days. If it is nil, the job's backoff applies.
	RetryAfter *time.Duration
	// Final makes the job dead even if it has attempts left.
	Final bool
	// Limits reports the attempt's real cost to the job's limits, or pauses their keys.
	Limits []LimitReport
}

// Failed is the result of a reported failure.
type Failed struct {
	// State is the job's new state, either retrying, dead, or held by [Sequence].HoldOnFailure.
	State JobState
	// AttemptsRemaining is the number of attempts left.
	AttemptsRemaining int
	// NextAttemptAt is when the job can be fetched again. It is zero if the job is dead.
	NextAttemptAt time.Time
}

// Fail reports a failed attempt of a job that you leased with [Client.Fetch]. The message is truncated to 64 KiB.
func (c *Client) Fail(ctx context.Context, id, message string, o FailOptions, options ...CallOption) (Failed, error) {
	request, err := failRequest(id, message, o)
	if err != nil {
		return Failed{}, err
	}
	answer, err := call(ctx, c, c.rpc.worker.Fail, request, options...)
	if err != nil {
		return Failed{}, err
	}
	return Failed{JobState(answer.Status), int(answer.AttemptsRemaining), convert.TimeOf(answer.NextAttemptAt)}, nil
}

func failRequest(id, message string, o FailOptions) (*corvov1.FailRequest, error) {
	limits, err := encodeLimitReports(o.Limits)
	if err != nil {
		return nil, err
	}
	request := &corvov1.FailRequest{
		JobId: id, Error: fit(message), Backtrace: fit(o.Backtrace), Fence: o.Fence, Final: o.Final, Limits: limits,
	}
	if o.RetryAfter != nil {
		if err := span("retry_after", *o.RetryAfter); err != nil {
			return nil, err
		}
		after := core.Milliseconds(*o.RetryAfter)
		request.RetryAfterMs = &after
	}
	return request, nil
}

// ReleaseOptions holds the options of [Client.Release].
type ReleaseOptions struct {
	// Fence is the job's fencing token. See AckOptions.Fence.
	Fence uint64
	// Checkpoint replaces the job's checkpoint unless it is nil. It can be up to 4 MB of JSON by default.
	Checkpoint any
	// Delay is how long the job waits before it can be fetched again, up to 366 days. Default: 0.
	Delay time.Duration
	// Cancel cancels the job instead of returning it to its queue.
	Cancel bool
	// CountAttempt uses up an attempt, and puts the job behind the other jobs with the same priority.
	CountAttempt bool
	// Reason says why the job was released or cancelled. It is truncated to 4 KiB.
	Reason string
	// Limits reports the attempt's real cost to the job's limits, or pauses their keys.
	Limits []LimitReport
}

// Release returns a job that you leased with [Client.Fetch] to the front of its queue, without using up an attempt.
func (c *Client) Release(ctx context.Context, id string, o ReleaseOptions, options ...CallOption) error {
	request, err := releaseRequest(id, o, false)
	if err != nil {
		return err
	}
	_, err = call(ctx, c, c.rpc.worker.Release, request, options...)
	return err
}

func releaseRequest(id string, o ReleaseOptions, isUnstarted bool) (*corvov1.ReleaseRequest, error) {
	if err := span("delay", o.Delay); err != nil {
		return nil, err
	}
	limits, err := encodeLimitReports(o.Limits)
	if err != nil {
		return nil, err
	}
	checkpoint, err := jsonText("checkpoint", o.Checkpoint)
	return &corvov1.ReleaseRequest{
		JobId: id, Fence: o.Fence, CheckpointJson: checkpoint, DelayMs: core.Milliseconds(o.Delay), Cancel: o.Cancel,
		Reason: fit(o.Reason), CountAttempt: o.CountAttempt, Unstarted: isUnstarted, Limits: limits,
	}, err
}

// Heartbeat is what [Client.Heartbeat] reports for one job.
type Heartbeat struct {
	// Fence is the job's fencing token. See AckOptions.Fence.
	Fence uint64
	// Lease is how long the lease lasts from now on, at most 24h. Pass the job's Lease. Default: 60s, or the lease that
	// the job was fetched with if that is longer.
	Lease time.Duration
	// Progress replaces the job's progress unless it is nil. It must encode as a JSON object.
	Progress any
	// Checkpoint replaces the job's checkpoint unless it is nil. It must encode as a JSON object of at most 4 MB.
	Checkpoint any
	// Usage holds the tokens and cost that were used since the last report.
	Usage Usage
}

// HeartbeatResult is the server's response to the heartbeat of one job.
type HeartbeatResult struct {
	// Lost is true if the job was cancelled or its lease expired. Stop working on such a job.
	Lost bool
	// Stop is set with Lost if the lease lasts until you report an outcome, or for 30 seconds. It is "time_limit", "cancelled",
	// "retried", "held" or "deleted". After a time limit, [Client.Ack] still completes the job.
	Stop string
	// LeaseExpiresAt is when the lease expires unless it is renewed, by the server's clock.
	LeaseExpiresAt time.Time
	// OverBudget is true if the job has exceeded a budget.
	OverBudget bool
}

// Heartbeat renews the leases of up to 10,000 jobs, given by their IDs. A [Worker] does this automatically.
func (c *Client) Heartbeat(ctx context.Context, jobs map[string]Heartbeat) (map[string]HeartbeatResult, error) {
	request := &corvov1.HeartbeatRequest{Jobs: make(map[string]*corvov1.HeartbeatJobUpdate, len(jobs))}
	for id, beat := range jobs {
		update := &corvov1.HeartbeatJobUpdate{Fence: beat.Fence, LeaseDuration: core.Seconds(beat.Lease), Usage: beat.Usage.wire()}
		var err error
		if update.ProgressJson, err = core.ObjectText("progress", beat.Progress); err != nil {
			return nil, err
		}
		if update.CheckpointJson, err = core.ObjectText("checkpoint", beat.Checkpoint); err != nil {
			return nil, err
		}
		request.Jobs[id] = update
	}
	answer, err := call(ctx, c, c.rpc.worker.Heartbeat, request)
	if err != nil {
		return nil, err
	}
	results := make(map[string]HeartbeatResult, len(answer.Jobs))
	for id, job := range answer.Jobs {
		results[id] = heartbeatResultOf(job)
	}
	return results, nil
}

func heartbeatResultOf(job *corvov1.HeartbeatJobResponse) HeartbeatResult {
	return HeartbeatResult{worker.IsLost(job), convert.EnumWord("STOP_CAUSE_", job.Stop), convert.TimeOf(job.LeaseExpiresAt), job.BudgetExceeded}
}

const stopAtTimeLimit = "time_limit"

// fit truncates text to 64 KiB, and replaces invalid UTF-8, which protobuf rejects.
func fit(text string) string {
	const bytesMax = 64 << 10
	return core.ValidText(text[:min(len(text), bytesMax)])
}
