// Package corvotest helps you test code that uses Corvo.
//
// [Recorder] records the jobs that your code enqueues, and [Work] runs one job through a handler. Neither needs a
// server. [Start] runs a real server with a clock that the test controls, so that you can test delays, retries and
// schedules without waiting.
package corvotest

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/worker"
)

// Done is the result of [Work]: how the attempt finished, and what the handler reported along the way.
type Done struct {
	// Outcome is "complete" if the handler returned nil, and "fail" if it returned an ordinary error. Otherwise it is
	// "retry", "discard", "snooze", "cancel", "release", "rate_limited", "continue", "hold" or "suspend".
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
	// Checkpoints lists the checkpoints that the handler and its outcome saved, oldest first.
	Checkpoints []json.RawMessage
	// Progress lists the handler's progress reports, oldest first.
	Progress []json.RawMessage
	// Usage is the sum of all reports.
	Usage corvo.Usage
	// Added lists the jobs that the handler enqueued, with a commit, as children or through the worker's client.
	Added []Job
	// Steps lists the job's durable steps in the order of their creation.
	Steps []corvo.StepInfo
	// Output lists the logs, text and data that the handler wrote to the job's output.
	Output []corvo.OutputEntry
}

// Work runs one job through a worker's handler without a server, and returns what happened. The middleware, the time
// limit and [corvo.WithOnError] apply, and the payload goes through JSON. The worker's client must come from
// [Recorder].
//
//	done := corvotest.Work(t, NewWorker(corvotest.Recorder(t)), Charge{Order: "declined"})
//
// It takes the options of [corvo.Client.Enqueue], such as a checkpoint, tags or limits. A [corvo.Collector]
// reaches its handler as a list of one item. To pass several items, use corvo.To(queue, items).
func Work(t testing.TB, worker *corvo.Worker, payload corvo.Payload, options ...corvo.EnqueueOption) Done {
	t.Helper()
	return WorkWith(t, worker, payload, Script{}, options...)
}

// suspensionsMax stops a handler that waits in an endless loop.
const suspensionsMax = 1_000

// WorkWith is like [Work], with a script for the job's durable steps. The handler runs again from the top after each wait, as
// it does with a server. It stops at the first failed attempt, so set [Script].Retry or pass corvo.WithMaxAttempts(1) to test how
// it handles a [corvo.StepError]. A job that fails for good or is cancelled runs its undos, and keeps its outcome if they complete.
func WorkWith(t testing.TB, worker *corvo.Worker, payload corvo.Payload, script Script, options ...corvo.EnqueueOption) Done {
	t.Helper()
	r := recorderOf(t, worker.Client())
	enqueued, err := worker.Client().Enqueue(context.Background(), payload, options...)
	if err != nil {
		t.Fatal(err)
	}
	job, before := r.begin(enqueued.ID, script)
	try := core.Reveal(worker).Try
	attempt := try(t.Context(), job)
	if attempt.Outcome == "" {
		t.Fatal(attempt.Err)
	}
	for runs := 1; r.runsAgain(t, attempt); runs++ {
		if runs > suspensionsMax {
			t.Fatalf("corvotest: the job was suspended or retried more than %d times; check whether it waits in an endless loop", suspensionsMax)
		}
		attempt = try(t.Context(), job)
	}
	done := r.end(t, attempt, before)
	steps, err := worker.Client().Steps(t.Context(), job.JobId)
	for entry, readErr := range worker.Client().Output(t.Context(), job.JobId, corvo.WithFollow(false)) {
		done.Output, err = append(done.Output, entry), errors.Join(err, readErr)
	}
	if done.Steps = steps.Steps; err != nil {
		t.Fatal(err)
	}
	return done
}

// runsAgain prepares the job's next delivery. It returns false if nothing wakes or retries the job.
func (r *recorder) runsAgain(t testing.TB, attempt worker.Trial) bool {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	s, hasFailed := r.steps, attempt.Outcome == "fail" || attempt.Outcome == "retry"
	runsAgain := r.committed == nil && ((attempt.Outcome == "suspend" && s.resume()) || (hasFailed && s.script.Retry && s.retry()) ||
		s.startRollback(attempt))
	if s.err != nil {
		t.Fatal(s.err)
	}
	clear(s.begun)
	if s.job.Fence++; len(s.records) > 0 {
		s.job.StepsCursor, s.job.OutputPosition = s.cursor(), s.outputPosition
	}
	if len(r.checkpoints) > 0 {
		s.job.CheckpointJson = string(r.checkpoints[len(r.checkpoints)-1])
	}
	return runsAgain
}

// begin turns an added job into a leased one.
func (r *recorder) begin(id string, script Script) (job *corvov1.FetchBatchJob, before int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := r.added[len(r.added)-1]
	r.added = r.added[:len(r.added)-1]
	r.checkpoints, r.progress, r.usage, r.committed = nil, nil, corvo.Usage{}, nil
	request := r.requests[id]
	job = &corvov1.FetchBatchJob{
		JobId: id, Queue: added.Queue, PayloadJson: string(added.Payload), Attempt: 1, MaxRetries: 3, LeaseDuration: 60,
		CheckpointJson: request.CheckpointJson, TagsJson: request.TagsJson, Fence: uint64(r.jobs),
		Traceparent: request.Traceparent, Flow: request.Flow, TimeLimitMs: request.TimeLimitMs,
		IdempotencyKey: request.IdempotencyKey, UniqueKey: request.UniqueKey,
	}
	if request.ScheduledAt != nil {
		job.DueMs = uint64(request.ScheduledAt.AsTime().UnixMilli())
	} else if request.DelayMs > 0 {
		job.DueMs = uint64(time.Now().UnixMilli()) + uint64(request.DelayMs)
	}
	if batch := script.Batch; batch != nil {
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
	r.working, r.steps = id, newStepStore(script, job)
	return job, len(r.added)
}

func (r *recorder) end(t testing.TB, attempt worker.Trial, before int) Done {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.steps.beforeRollback != nil && errors.Is(attempt.Err, corvo.RolledBack) {
		attempt = *r.steps.beforeRollback
	}
	done := Done{Outcome: attempt.Outcome, Err: attempt.Err, Delay: attempt.Delay, Limit: attempt.Limit, Charges: attempt.Charges}
	if step := r.committed; step != nil { // what the handler returned does not count
		done = Done{Outcome: "complete", Result: raw(step.ResultJson), Charges: attempt.Charges}
		if step.AgentStatus == "continue" || step.AgentStatus == "hold" {
			done.Outcome = step.AgentStatus
		}
	} else if ack := attempt.Ack; ack != nil {
		done.Result = raw(ack.ResultJson)
		r.report(ack.CheckpointJson, "", ack.Usage)
	}
	isOver := done.Outcome == "complete" || done.Outcome == "discard"
	if s := r.steps; s.script.CancelAt != "" && s.phase == cancellationNone && (isOver || done.Outcome == "suspend") {
		t.Fatalf("corvotest: the job never reached the step %q in CancelAt; its outcome was %q, with the error %v", s.script.CancelAt, done.Outcome, done.Err)
	} else if isOver && s.beforeRollback == nil && s.isUndone() {
		done.Outcome = "cancel"
	}
	done.Checkpoints, done.Progress, done.Usage = r.checkpoints, r.progress, r.usage
	done.Added = append(done.Added, r.added[before:]...)
	return done
}
