// Package corvotest tests programs that use Corvo.
//
// [Recorder] and [Work] need no server: they test who adds which jobs, and what a handler does with one. [Start] runs a
// real server with a clock that the test moves, for everything that takes days.
package corvotest

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/bridge"
)

// Done is what a worker did with a job.
type Done struct {
	// Outcome is "complete", "fail" (the job's back-off decides), "retry", "discard", "snooze", "cancel", "release",
	// "continue" or "hold".
	Outcome string
	// Err is what the handler returned, after [corvo.WithOnError]. nil for a completed job.
	Err error
	// Delay is that of [corvo.Snooze] or [corvo.RetryAfter].
	Delay time.Duration
	// Result of the job as JSON. nil: none.
	Result json.RawMessage
	// Checkpoints that were stored, in their order, also that of the outcome.
	Checkpoints []json.RawMessage
	// Progress that was reported, in its order.
	Progress []json.RawMessage
	// Usage is the sum of all reports.
	Usage corvo.Usage
	// Added has the jobs that were added meanwhile, by steps and by the client of the worker.
	Added []Job
}

// Work runs one job as the worker would, with middleware, time limit and error mapping. The payload goes through JSON and
// back. The client of the worker must be one of [Recorder].
//
//	done := corvotest.Work(t, NewWorker(corvotest.Recorder(t)), Charge{Order: "declined"})
//
// Options are those of [corvo.Client.Enqueue], for example a checkpoint or tags.
func Work(t testing.TB, worker *corvo.Worker, payload corvo.Payload, options ...corvo.EnqueueOption) Done {
	t.Helper()
	r := recorderOf(t, worker.Client())
	enqueued, err := worker.Client().Enqueue(context.Background(), payload, options...)
	if err != nil {
		t.Fatal(err)
	}
	job, before := r.begin(enqueued.ID)
	attempt := bridge.Run(t.Context(), worker, job)
	if attempt.Outcome == "" {
		t.Fatal(attempt.Err)
	}
	return r.end(attempt, before)
}

// begin turns an added job into a leased one.
func (r *recorder) begin(id string) (job *corvov1.FetchBatchJob, before int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := r.added[len(r.added)-1]
	r.added = r.added[:len(r.added)-1]
	r.checkpoints, r.progress, r.usage, r.stepped = nil, nil, corvo.Usage{}, nil
	request := r.requests[id]
	job = &corvov1.FetchBatchJob{
		JobId: id, Queue: added.Queue, PayloadJson: string(added.Payload), Attempt: 1, MaxRetries: 3, LeaseDuration: 60,
		CheckpointJson: request.CheckpointJson, TagsJson: request.TagsJson, Fence: uint64(r.jobs),
		Traceparent: request.Traceparent,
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
	return job, len(r.added)
}

func (r *recorder) end(attempt bridge.Attempt, before int) Done {
	r.mu.Lock()
	defer r.mu.Unlock()
	done := Done{Outcome: attempt.Outcome, Err: attempt.Err, Delay: attempt.Delay}
	if step := r.stepped; step != nil { // what the handler returned does not count
		done = Done{Outcome: "complete", Result: raw(step.ResultJson)}
		if step.AgentStatus == "continue" || step.AgentStatus == "hold" {
			done.Outcome = step.AgentStatus
		}
	} else if ack := attempt.Ack; ack != nil {
		done.Result = raw(ack.ResultJson)
		r.report(ack.CheckpointJson, "", ack.Usage)
	}
	done.Checkpoints, done.Progress, done.Usage = r.checkpoints, r.progress, r.usage
	done.Added = append(done.Added, r.added[before:]...)
	return done
}
