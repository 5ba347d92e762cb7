package corvo

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// The calls in this file are what a [Worker] does for its jobs. Use them to process jobs without one.

// FetchOptions selects the jobs that [Client.Fetch] leases.
type FetchOptions struct {
	// Queues to fetch from, 1 to 100, served in this order.
	Queues []string
	// Count is the largest number of jobs, 1 to 10,000. Default: 1.
	Count int
	// Lease is the time until another worker gets the job, unless a heartbeat arrives: 1s to 24h. Default: 60s.
	Lease time.Duration
	// Wait is how long the server waits for the first job, at most as long as the lease and 60s. Negative: not at all.
	// Default: as long as possible.
	Wait time.Duration
	// WorkerID is the name of the worker in lists, at most 255 bytes. Default: none.
	WorkerID string
	// Hostname is the host of the worker in lists, at most 255 bytes. Default: none.
	Hostname string
}

// Fetch leases jobs. It waits for the first one; an empty list is a success. End each with Ack, Fail or Release.
func (c *Client) Fetch(ctx context.Context, o FetchOptions) ([]*Delivery, error) {
	for _, queue := range o.Queues {
		if _, err := checkedQueue(queue); err != nil {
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
		LeaseDuration: seconds(o.Lease),
		Count:         int32(max(1, o.Count)),
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.o.timeout+o.Wait)
		defer cancel()
	}
	answer, err := call(ctx, c, waitingFetch(c, o.Wait), request)
	if err != nil {
		return nil, err
	}
	jobs := make([]*Delivery, len(answer.Jobs))
	for i, job := range answer.Jobs {
		jobs[i] = newDelivery(c, job)
	}
	return jobs, nil
}

// waitingFetch is FetchBatch with a wait of its own. A server waits until 50 ms before the deadline that it is told.
func waitingFetch(c *Client, wait time.Duration) method[corvov1.FetchBatchRequest, corvov1.FetchBatchResponse] {
	return func(ctx context.Context, request *connect.Request[corvov1.FetchBatchRequest]) (*connect.Response[corvov1.FetchBatchResponse], error) {
		t := ctx.Value(targetKey{}).(target)
		t.kind, t.deadline = requestWait, wait+50*time.Millisecond
		return c.rpc.worker.FetchBatch(onto(ctx, t), request)
	}
}

// AckOptions is what a worker reports with a finished job.
type AckOptions struct {
	// Fence of the delivery. With it, the server rejects the ack of a worker that has lost its lease ([StaleFence]).
	Fence uint64
	// Result is stored with the job, at most 256 KiB as JSON. nil: an empty object.
	Result any
	// Checkpoint replaces the stored one, at most 256 KiB as JSON. nil: keeps it.
	Checkpoint any
	// Usage since the last report.
	Usage Usage
	// Artifacts are up to 100 files that belong to the result. Only a job that is completed can have them.
	Artifacts []Artifact
	// ExitChain ends the chain of the job: no next step follows.
	ExitChain bool
	// AgentStatus ends an iteration of an agent job: "continue" for another one, "hold" to wait for a person, "done" or
	// "" to complete the job.
	AgentStatus string
	// HoldReason says why a person has to decide, at most 4 KiB.
	HoldReason string
}

// Acked is the result of an ack.
type Acked struct {
	// State of the job: completed or, for agent jobs, also pending or held.
	State JobState
	// HoldReason says why an agent job is held. "": it is not.
	HoldReason string
}

// Ack completes a leased job, or ends one iteration of an agent job.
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
			return nil, invalid("artifacts", fmt.Sprintf("must be valid UTF-8, which %q is not", artifact.Name))
		}
		item.Artifacts = append(item.Artifacts, &corvov1.JobArtifact{Name: artifact.Name, Url: artifact.URL})
	}
	var err error
	if item.ResultJson, err = jsonText("result", o.Result); err != nil {
		return nil, err
	}
	item.CheckpointJson, err = jsonText("checkpoint", o.Checkpoint)
	return item, err
}

// FailOptions says how a job failed and when it may run again.
type FailOptions struct {
	// Fence of the delivery. See AckOptions.Fence.
	Fence uint64
	// Backtrace is stored with the error, at most 64 KiB; longer text is cut.
	Backtrace string
	// RetryAfter replaces the back-off of the job, 0 to 366 days. nil: the back-off.
	RetryAfter *time.Duration
	// Final: the job is dead now, even if it has attempts left.
	Final bool
}

// Failed is the result of a reported failure.
type Failed struct {
	// State of the job: retrying or dead.
	State JobState
	// AttemptsRemaining is the number of attempts left.
	AttemptsRemaining int
	// NextAttemptAt is when the job can be fetched again. Zero: it is dead.
	NextAttemptAt time.Time
}

// Fail reports a failed attempt with its error, at most 64 KiB; longer text is cut.
func (c *Client) Fail(ctx context.Context, id, message string, o FailOptions, options ...CallOption) (Failed, error) {
	request, err := failRequest(id, message, o)
	if err != nil {
		return Failed{}, err
	}
	answer, err := call(ctx, c, c.rpc.worker.Fail, request, options...)
	if err != nil {
		return Failed{}, err
	}
	return Failed{JobState(answer.Status), int(answer.AttemptsRemaining), timeOf(answer.NextAttemptAt)}, nil
}

func failRequest(id, message string, o FailOptions) (*corvov1.FailRequest, error) {
	request := &corvov1.FailRequest{
		JobId: id, Error: fit(message), Backtrace: fit(o.Backtrace), Fence: o.Fence, Final: o.Final,
	}
	if o.RetryAfter != nil {
		if err := span("retry_after", *o.RetryAfter); err != nil {
			return nil, err
		}
		after := milliseconds(*o.RetryAfter)
		request.RetryAfterMs = &after
	}
	return request, nil
}

// ReleaseOptions says what becomes of a released job.
type ReleaseOptions struct {
	// Fence of the delivery. See AckOptions.Fence.
	Fence uint64
	// Checkpoint replaces the stored one, at most 256 KiB as JSON. nil: keeps it.
	Checkpoint any
	// Delay before another worker can have the job, 0 to 366 days. 0: it is next in line.
	Delay time.Duration
	// Cancel the job instead: it is no longer needed.
	Cancel bool
	// CountAttempt counts the attempt after all, and puts the job behind the others of its priority.
	CountAttempt bool
	// Reason is stored with the job, at most 4 KiB; longer text is cut.
	Reason string
}

// Release returns a leased job without counting the attempt, or cancels it.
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
	checkpoint, err := jsonText("checkpoint", o.Checkpoint)
	return &corvov1.ReleaseRequest{
		JobId: id, Fence: o.Fence, CheckpointJson: checkpoint, DelayMs: milliseconds(o.Delay), Cancel: o.Cancel,
		Reason: fit(o.Reason), CountAttempt: o.CountAttempt, Unstarted: isUnstarted,
	}, err
}

// Beat is the heartbeat of one job.
type Beat struct {
	// Fence of the delivery. See AckOptions.Fence.
	Fence uint64
	// Lease is how long the lease lasts from now on, at most 24h. Pass the Lease of the delivery. 0: 60s, or the lease of
	// the fetch if that is longer.
	Lease time.Duration
	// Progress is shown to people: a value whose JSON is an object. nil: keeps the last one.
	Progress any
	// Checkpoint is for the next attempt: a value whose JSON is an object, at most 256 KiB. nil: keeps the last one.
	Checkpoint any
	// Usage since the last report.
	Usage Usage
}

// Beaten is the answer to the heartbeat of one job.
type Beaten struct {
	// Lost: the job was cancelled, or another worker has it. Stop working on it.
	Lost bool
	// LeaseExpiresAt is the earliest end of the lease, by the server's clock.
	LeaseExpiresAt time.Time
	// OverBudget: the job costs more than a budget allows.
	OverBudget bool
}

// Heartbeat extends the leases of up to 10,000 jobs, given by their IDs.
func (c *Client) Heartbeat(ctx context.Context, jobs map[string]Beat) (map[string]Beaten, error) {
	request := &corvov1.HeartbeatRequest{Jobs: make(map[string]*corvov1.HeartbeatJobUpdate, len(jobs))}
	for id, beat := range jobs {
		update := &corvov1.HeartbeatJobUpdate{Fence: beat.Fence, LeaseDuration: seconds(beat.Lease), Usage: beat.Usage.wire()}
		var err error
		if update.ProgressJson, err = objectText("progress", beat.Progress); err != nil {
			return nil, err
		}
		if update.CheckpointJson, err = objectText("checkpoint", beat.Checkpoint); err != nil {
			return nil, err
		}
		request.Jobs[id] = update
	}
	answer, err := call(ctx, c, c.rpc.worker.Heartbeat, request)
	if err != nil {
		return nil, err
	}
	beaten := make(map[string]Beaten, len(answer.Jobs))
	for id, job := range answer.Jobs {
		beaten[id] = beatenOf(job)
	}
	return beaten, nil
}

func seconds(d time.Duration) int32 { return int32(math.Ceil(d.Seconds())) }

func beatenOf(job *corvov1.HeartbeatJobResponse) Beaten {
	return Beaten{job.Status != "ok", timeOf(job.LeaseExpiresAt), job.BudgetExceeded}
}

// fit cuts text to 64 KiB and replaces bytes that are not UTF-8, which the wire rejects.
func fit(text string) string {
	const bytesMax = 64 << 10
	return validText(text[:min(len(text), bytesMax)])
}

func rawJSON(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	return json.RawMessage(text)
}
