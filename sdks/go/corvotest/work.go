// Package corvotest helps you test code that uses Corvo.
//
// [Recorder] records the jobs that your code enqueues, and [Work] runs one job through a handler. Neither needs a
// server. [Start] runs a real server with a clock that the test controls, so that you can test delays, retries,
// schedules and durable steps without waiting.
package corvotest

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
	"corvo.dev/corvo/internal/worker"
)

// Done is the result of [Work]: how the attempt finished, and what the handler reported along the way.
type Done struct {
	// Outcome is "complete" if the handler returned nil, and "fail" if it returned an ordinary error. Otherwise it is
	// "retry", "discard", "snooze", "cancel", "release", "rate_limited", "continue" or "hold".
	Outcome string
	// Err is the error that the handler returned, after [corvo.WithOnError] was applied. It is nil for a completed job.
	Err error
	// Delay is the delay that [corvo.Snooze], [corvo.RetryAfter] or [corvo.RateLimited] asked for.
	Delay time.Duration
	// Limit is the name of the limit that [corvo.RateLimited] pauses.
	Limit string
	// Charges has the costs that the attempt reports to the job's limits, by the name of the limit.
	Charges map[string]int
	// Result is the job's result as JSON, or nil if the handler set none.
	Result json.RawMessage
	// ResultError says why the result could not be stored, if the job has completed without it.
	ResultError string
	// Checkpoints lists the checkpoints that the handler and its outcome saved, oldest first.
	Checkpoints []json.RawMessage
	// Progress lists the handler's progress reports, oldest first.
	Progress []json.RawMessage
	// Usage is the sum of all reports.
	Usage corvo.Usage
	// Added lists the jobs that the handler enqueued, with a commit or through the worker's client.
	Added []Job
	// Output lists the logs, text and data that the handler wrote to the job's output.
	Output []corvo.OutputEntry
}

// Work runs one job through a worker's handler without a server, and returns what happened. The middleware, the time
// limit and [corvo.WithOnError] apply, and the payload goes through JSON. The worker's client must come from
// [Recorder]. The test fails if the handler calls a durable step, because steps need the server of [Start].
//
//	done := corvotest.Work(t, NewWorker(corvotest.Recorder(t)), Charge{Order: "declined"})
//
// It takes the options of [corvo.Client.Enqueue], such as a checkpoint, tags or limits. A [corvo.Collector]
// reaches its handler as a list of one item. To pass several items, use corvo.To(queue, items).
func Work(t testing.TB, worker *corvo.Worker, payload corvo.Payload, options ...corvo.EnqueueOption) Done {
	t.Helper()
	return WorkWith(t, worker, payload, Given{}, options...)
}

// Given is what only a server could give to a job.
type Given struct {
	// Batch is the job's batch. Include Counts to test the callback of a batch.
	Batch *corvo.JobBatch
	// Undoing is the step that the job reverses. Set it to test the handler of an undo job.
	Undoing *corvo.Undoing
}

// WorkWith is like [Work], for a job that belongs to a batch or reverses a step.
func WorkWith(t testing.TB, worker *corvo.Worker, payload corvo.Payload, given Given, options ...corvo.EnqueueOption) Done {
	t.Helper()
	r := recorderOf(t, worker.Client())
	enqueued, err := worker.Client().Enqueue(context.Background(), payload, options...)
	if err != nil {
		t.Fatal(err)
	}
	job, before := r.begin(enqueued.ID, given)
	attempt := core.Reveal(worker).Try(t.Context(), job)
	if attempt.Outcome == "" {
		t.Fatal(attempt.Err)
	}
	done := r.end(attempt, before)
	for entry, err := range worker.Client().Output(t.Context(), job.JobId, corvo.WithFollow(false)) {
		if err != nil {
			t.Fatal(err)
		}
		done.Output = append(done.Output, entry)
	}
	return done
}

// begin turns an added job into a leased one.
func (r *recorder) begin(id string, given Given) (job *corvov1.FetchBatchJob, before int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := r.added[len(r.added)-1]
	r.added = r.added[:len(r.added)-1]
	r.checkpoints, r.progress, r.usage, r.committed = nil, nil, corvo.Usage{}, nil
	request := r.requests[id]
	job = jobs.FetchedFrom(request)
	job.JobId, job.PayloadJson, job.Fence = id, string(added.Payload), uint64(r.jobs)
	job.Attempt, job.MaxRetries, job.LeaseDuration = 1, 3, 60
	if request.ScheduledAt != nil {
		job.DueMs = uint64(request.ScheduledAt.AsTime().UnixMilli())
	} else if request.DelayMs > 0 {
		job.DueMs = uint64(time.Now().UnixMilli()) + uint64(request.DelayMs)
	}
	if batch := given.Batch; batch != nil {
		job.Batch = &corvov1.JobBatch{Id: batch.ID}
		if c := batch.Counts; c != nil {
			job.Batch.Counts = &corvov1.BatchCounts{
				Total: uint32(c.Total), Succeeded: uint32(c.Succeeded), Failed: uint32(c.Failed),
				Cancelled: uint32(c.Cancelled), Deleted: uint32(c.Deleted),
			}
		}
	} else if request.BatchId != "" {
		job.Batch = &corvov1.JobBatch{Id: request.BatchId}
	}
	if request.MaxRetries != nil {
		job.MaxRetries = max(1, *request.MaxRetries)
	}
	if limits := request.Agent; limits != nil {
		job.Agent = &corvov1.AgentState{
			Iteration: 1, MaxIterations: limits.MaxIterations, MaxCostUsd: limits.MaxCostUsd,
			IterationTimeout: limits.IterationTimeout,
		}
	}
	if u := given.Undoing; u != nil {
		job.Undoing = &corvov1.Undoing{JobId: u.JobID, Name: u.Name, Key: u.Key, Completed: u.Completed, ResultJson: string(u.Result)}
	}
	r.working, r.output = id, nil
	return job, len(r.added)
}

func (r *recorder) end(attempt worker.Trial, before int) Done {
	r.mu.Lock()
	defer r.mu.Unlock()
	done := Done{Outcome: attempt.Outcome, Err: attempt.Err, Delay: attempt.Delay, Limit: attempt.Limit, Charges: attempt.Charges}
	if step := r.committed; step != nil { // what the handler returned does not count
		done = Done{Outcome: "complete", Result: raw(step.ResultJson), ResultError: step.ResultError, Charges: attempt.Charges}
		if step.AgentStatus == "continue" || step.AgentStatus == "hold" {
			done.Outcome = step.AgentStatus
		}
	} else if ack := attempt.Ack; ack != nil {
		done.Result, done.ResultError = raw(ack.ResultJson), ack.ResultError
		r.report(ack.CheckpointJson, "", ack.Usage)
	}
	done.Checkpoints, done.Progress, done.Usage = r.checkpoints, r.progress, r.usage
	done.Added = append(done.Added, r.added[before:]...)
	return done
}
