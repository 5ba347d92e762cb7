package worker

// This file defines what a worker knows about a job, and what it needs from package corvo.

import (
	"context"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Job is a leased job. It is a field of the corvo.Delivery, so that it needs no allocation of its own.
type Job struct {
	Attempt   Attempt // is set by an [Accept] function
	FetchedAt time.Time
	// Cancel cancels the handler's context. It is nil until the handler starts.
	Cancel context.CancelCauseFunc

	worker       *Worker
	id           string
	fence        uint64
	leaseSeconds int32
	usesLimits   bool

	// The worker's mutex guards these fields.
	state jobState
	slot  slotUse
	stuck *time.Timer // is set once the handler should return

	mu             sync.Mutex
	output         *outputBuffer // nil until the handler writes something
	isOutputClosed bool
}

// Accept creates the attempt for a fetched job. The worker's mutex is held during the call.
type Accept func(*corvov1.FetchBatchJob) *Job

// Attempt is a job's handler, together with the rules for its outcomes and steps.
type Attempt interface {
	// Run calls the handler, and then [Worker.Returned].
	Run(ctx context.Context)
	// IsAcknowledged reports whether the handler has finished the job itself, so that its lease needs no renewal.
	IsAcknowledged() bool
	// Renewed receives the server's response to a heartbeat.
	Renewed(*corvov1.HeartbeatJobResponse)
	// Lose stops the handler after the loss of its lease, and GiveUp after the shutdown timeout.
	Lose()
	GiveUp()
	// CutOff ends the attempt of a handler that has ignored GiveUp.
	CutOff() Ending
	// Abandon ends the attempt of a handler that is stuck.
	Abandon() Ending
	// ReleaseUnstarted and FailResult tell the server of an outcome that the handler has not chosen, and forget the job.
	ReleaseUnstarted()
	FailResult(ack *corvov1.AckBatchItem, why string, isInvalid bool)
}

// Ending says how the server learns of an attempt's outcome. One of its fields is set.
type Ending struct {
	// Ack travels in the worker's next frame.
	Ack *corvov1.AckBatchItem
	// Report sends any other outcome, and then calls [Worker.Forget].
	Report func()
}

// Trial is the end of an attempt that package corvotest has run.
type Trial struct {
	// Outcome is "complete", "fail", "retry", "discard", "snooze", "cancel", "release", "rate_limited", "continue" or "hold". It is
	// empty if the job cannot run without a server.
	Outcome string
	Err     error
	// Delay is that of "snooze", "retry" and "rate_limited".
	Delay time.Duration
	// Limit is the limit that "rate_limited" pauses.
	Limit string
	// Charges has the costs that the attempt reports, by limit.
	Charges map[string]int
	// Ack is what the server would be told of a complete, continued or held job.
	Ack *corvov1.AckBatchItem
}

// Event is the internal form of corvo.WorkerEvent. Type has a value of corvo.WorkerEventType.
type Event struct {
	Type, Order, During string
	Job                 *Job
	Err                 error
	RetryIn             time.Duration
}

const (
	eventAcked          = "acked"
	eventAckRefused     = "ack_refused"
	eventOutputDropped  = "output_dropped"
	eventStuck          = "stuck"
	eventOrdered        = "ordered"
	eventConnectionLost = "connection_lost"
)

type jobState int

const (
	stateReady    jobState = iota // waits for a free slot
	stateRunning                  // is with its handler
	stateFinished                 // has an outcome that the server is being told
	stateLost                     // belongs to another worker, or was cancelled
)

// slotUse says whether a job's handler is running. A handler can outlast its attempt, for example after its lease has expired.
type slotUse int

const (
	slotNone  slotUse = iota // the handler has not started, or has returned
	slotTaken                // the handler runs
	slotLost                 // the handler is stuck, and its slot has gone to another job
)
