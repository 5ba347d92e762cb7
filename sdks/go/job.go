package corvo

// This file defines the job that a handler receives, with its methods for reporting to the server.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/steps"
	"corvo.dev/corvo/internal/worker"
)

// Job is the argument of a handler: the decoded payload, together with the fields and methods of [Delivery].
type Job[P any] struct {
	*Delivery
	Payload P
}

// deliveryState is the part of a [Delivery] that is not generated.
type deliveryState struct {
	client         *Client
	undecoded      *corvov1.FetchBatchJob // is set until the client's codec has seen the job
	checkpoint     string
	tags           string
	worker         *Worker         // nil for a job from Client.Fetch
	stepsCursor    string          // empty if the job had no steps when it was fetched
	handlerContext context.Context // is set before the handler starts
	spans          steps.Spans     // so is this, if middleware traces the handler

	isTrial bool // corvotest.Work runs the job without a server

	hasSavedCheckpoint atomic.Bool
	execution          atomic.Pointer[steps.Execution] // nil until the job has steps
	hasOutput          bool                            // outside of steps; the mutex of the job's output guards it

	// These two fields are set for the jobs of a worker.
	handler *handler
	leased  worker.Job

	mu             sync.Mutex
	result         string
	resultError    string // why the result cannot be stored
	artifacts      []Artifact
	charges        map[string]int           // the sum of the calls of Charge, by limit
	pauses         map[string]time.Duration // what the functions of steps have asked for with RateLimited, by limit
	exitsChain     bool
	acknowledged   bool   // by a commit: nothing is left to report
	stoppedBy      *Error // is why the worker has cancelled the handler's context
	lostBy         *Error // is why the worker no longer has the lease
	leaseExpiresAt time.Time
	hasReturned    bool
	needsServer    error // the handler has called a step in a trial
}

func newDelivery(c *Client, j *corvov1.FetchBatchJob) *Delivery {
	d := decodeDelivery(j)
	d.client, d.checkpoint, d.tags, d.stepsCursor = c, j.CheckpointJson, j.TagsJson, j.StepsCursor
	if c.hasCodec() {
		d.undecoded = j
	}
	return d
}

// decode replaces the job's encoded values. Call it before the application sees the job.
func (d *Delivery) decode(ctx context.Context) error {
	j := d.undecoded
	if j == nil {
		return nil
	}
	d.client.o.Coder.Remember(j)
	if err := core.DecodeValues(ctx, d.client.o.Coder, j); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.undecoded, d.RawPayload, d.Undoing = nil, convert.RawJSON(j.PayloadJson), convert.DecodeIfSet(j.Undoing, decodeUndoing)
	d.checkpoint = j.CheckpointJson
	return nil
}

// Tags decodes the job's tags into the value that tags points to, such as a map[string]string.
func (d *Delivery) Tags(tags any) error { return core.Unmarshal(d.tags, tags) }

// LastCheckpoint decodes the latest checkpoint from an earlier attempt or iteration into the value that checkpoint
// points to. If there is no checkpoint, the value is left unchanged.
func (d *Delivery) LastCheckpoint(checkpoint any) error {
	return core.Unmarshal(d.checkpoint, checkpoint)
}

// LeaseExpiresAt returns when the lease expires unless it is renewed, by the server's clock. The worker renews it
// automatically. The time is zero until the first heartbeat.
func (d *Delivery) LeaseExpiresAt() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leaseExpiresAt
}

// SetResult sets the job's result, which is stored when the handler returns nil. Without a call, it is an empty object. If JSON
// would lose a part of it, or if it is too large, the job completes without it, and only code that reads it gets an error.
//
// SetResult fails only for a function or a channel, or a list of them, because that work has not run. Returning that error
// fails the job at once.
func (d *Delivery) SetResult(result any) error {
	if isUnfinishedWork(result) {
		return &outcome{kind: outcomeBroken, cause: fmt.Errorf("the result is a %T, whose work has not run; set the value that it produces", result)}
	}
	text, problem := encodeResult(result)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.result, d.resultError = text, problem
	return nil
}

func isUnfinishedWork(result any) bool {
	t := reflect.TypeOf(result)
	if t != nil && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) {
		t = t.Elem()
	}
	return t != nil && (t.Kind() == reflect.Func || t.Kind() == reflect.Chan)
}

// encodeResult returns the JSON of a job's result, or else why it cannot be stored.
func encodeResult(result any) (text, problem string) {
	err := recoverPanic(func() (err error) { // MarshalJSON is the program's code
		text, err = jsonText("result", result)
		return err
	})
	if err != nil {
		return "", fit(err.Error())
	}
	return text, ""
}

// AddArtifact attaches a file to the job's result, which is stored when the handler returns nil. A job can have 100
// artifacts, whose names and URLs can be up to 256 KiB in total. With more, the job completes without them and its result.
func (d *Delivery) AddArtifact(name, url string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.artifacts = append(d.artifacts, Artifact{name, url})
}

// ExitChain skips the remaining steps of the job's chain. It takes effect when the handler returns nil.
func (d *Delivery) ExitChain() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.exitsChain = true
}

// Result returns the JSON of the value given to SetResult, or nil. Middleware can use it to inspect the result.
func (d *Delivery) Result() json.RawMessage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return convert.RawJSON(d.result)
}

// Checkpoint saves the handler's state, so that the next attempt can resume from [Delivery.LastCheckpoint]. The value
// can be up to 4 MB as JSON. It fails with [LeaseLost] if this worker no longer has the job. After the context was
// cancelled with [Timeout] or [Shutdown], you can still call it with that context for 2 seconds.
func (d *Delivery) Checkpoint(ctx context.Context, checkpoint any) error {
	text, err := jsonText("checkpoint", checkpoint)
	if err != nil {
		return err
	}
	if text == "" {
		text = "null"
	}
	if core.IsObject(text) { // a heartbeat, which also renews the lease, takes nothing else
		_, err = d.beat(ctx, Heartbeat{Checkpoint: json.RawMessage(text)})
		return err
	}
	_, err = d.Commit(ctx, Commit{Checkpoint: json.RawMessage(text), Keep: true})
	if errors.Is(err, StaleFence) || errors.Is(err, WrongState) || errors.Is(err, NotFound) {
		return leaseLost()
	}
	return err
}

// Progress publishes the job's progress to the dashboard and to event subscribers. If the value does not encode as a JSON object
// or cannot be sent, it is dropped with [EventOutputDropped]. Progress fails only with [LeaseLost], if this worker no longer has the job.
func (d *Delivery) Progress(ctx context.Context, progress any) error {
	err := recoverPanic(func() error { // MarshalJSON is the program's code
		_, err := d.beat(ctx, Heartbeat{Progress: progress})
		return err
	})
	if err == nil || errors.Is(err, LeaseLost) {
		return err
	}
	if d.worker != nil {
		d.worker.emit(WorkerEvent{Type: EventOutputDropped, Job: d, Err: err})
	}
	return nil
}

// Usage reports the tokens and cost that were used since the last report, and returns true if the job has exceeded a
// budget. If that budget holds or cancels the job, the handler's context is cancelled. If a response is lost, the retry
// can count the usage twice; a [Commit] always counts it once.
func (d *Delivery) Usage(ctx context.Context, usage Usage) (over bool, err error) {
	results, err := d.beat(ctx, Heartbeat{Usage: usage})
	return results.OverBudget, err
}

func (d *Delivery) beat(ctx context.Context, beat Heartbeat) (HeartbeatResult, error) {
	if err := d.lostError(); err != nil {
		return HeartbeatResult{}, err
	}
	ctx, cancel := withStopGrace(ctx)
	defer cancel()
	if beat.Progress != nil { // it becomes an entry of the output
		d.leased.FlushOutput(ctx)
	}
	beat.Fence, beat.Lease = d.Fence, d.Lease
	results, err := d.client.Heartbeat(ctx, map[string]Heartbeat{d.ID: beat})
	if err != nil {
		return HeartbeatResult{}, err
	}
	if beat.Checkpoint != nil {
		d.hasSavedCheckpoint.Store(true)
	}
	one := results[d.ID]
	d.renewed(one)
	if one.Lost && one.OverBudget {
		return one, d.stopForBudget("per-job budget exceeded")
	}
	if one.Lost && one.Stop != stopAtTimeLimit {
		return one, leaseLost()
	}
	return one, nil
}

// Commit atomically saves a checkpoint, reports usage and enqueues child jobs. It also completes the job, so that the
// handler's return value is ignored, unless you set Keep. A commit that completes the job also sends the costs from
// [Delivery.Charge], unless you set Limits.
func (d *Delivery) Commit(ctx context.Context, commit Commit) (Committed, error) {
	if err := d.lostError(); err != nil {
		return Committed{}, err
	}
	ctx, cancel := withStopGrace(ctx)
	defer cancel()
	if e := d.execution.Load(); e != nil && (!commit.Keep || len(commit.Jobs) > 0) {
		if err := e.BeforeCommit(!commit.Keep); err != nil {
			return Committed{}, err
		}
	}
	d.leased.FlushOutput(ctx)
	if !commit.Keep && commit.Limits == nil {
		commit.Limits = d.limitReports(completed)
	}
	var resultError string
	if commit.Result != nil && !commit.Keep && !isUnfinishedWork(commit.Result) {
		var text string
		if text, resultError = encodeResult(commit.Result); resultError == "" {
			commit.Result = json.RawMessage(text)
		} else {
			commit.Result = nil
			d.warnOfResult(resultError)
		}
	}
	committed, err := d.client.commit(ctx, d.ID, d.Fence, commit, resultError)
	if problem := oversizedResult(err); problem != "" && commit.Result != nil {
		commit.Result = nil
		d.warnOfResult(problem)
		committed, err = d.client.commit(ctx, d.ID, d.Fence, commit, problem)
	}
	if err == nil && commit.Checkpoint != nil {
		d.hasSavedCheckpoint.Store(true)
	}
	if err == nil && committed.State != StateActive {
		if commit.Keep {
			return committed, d.stopForBudget("per-job budget exceeded")
		}
		d.mu.Lock()
		d.acknowledged = true
		d.mu.Unlock()
	}
	return committed, err
}

// oversizedResult returns the message of an error that rejects a result or its whole request as too large, and otherwise "".
// Only the server knows the limit.
func oversizedResult(err error) string {
	if e, ok := errors.AsType[*Error](err); ok && e.Reason == TooLarge && (e.Field == "" || e.Field == "result_json") {
		return fit(e.Message)
	}
	return ""
}

func (d *Delivery) warnOfResult(problem string) {
	if d.worker != nil && problem != "" {
		d.worker.emit(WorkerEvent{Type: EventResultDropped, Job: d, Err: errors.New(problem)})
	}
}

// withStopGrace lets a handler save a checkpoint although the worker has asked it to stop.
func withStopGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	if cause := context.Cause(ctx); errors.Is(cause, Shutdown) || errors.Is(cause, Timeout) {
		return context.WithTimeout(context.WithoutCancel(ctx), worker.GraceTime)
	}
	return ctx, func() {}
}

func (d *Delivery) lostError() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lostBy != nil {
		return d.lostBy
	}
	return nil
}

func (d *Delivery) isAcknowledged() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.acknowledged
}

func (d *Delivery) renewed(answer HeartbeatResult) {
	if !answer.LeaseExpiresAt.IsZero() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.leaseExpiresAt = answer.LeaseExpiresAt
	}
}

// end cancels the handler's context, and reports whether the reason is new. The first reason is kept.
func (d *Delivery) end(reason *Error) bool {
	d.mu.Lock()
	isNew := d.stoppedBy == nil || d.stoppedBy.Reason == Shutdown
	if isNew {
		d.stoppedBy = reason
	}
	d.mu.Unlock()
	if d.leased.Cancel != nil {
		d.leased.Cancel(reason)
	}
	return isNew
}

// interruption returns why the worker has cancelled the handler's context, or nil.
func (d *Delivery) interruption() *Error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stoppedBy
}

func (d *Delivery) endedBy(reason Reason) bool {
	cause := d.interruption()
	return cause != nil && cause.Reason == reason
}

func leaseLost() *Error {
	return &Error{Reason: LeaseLost, Code: "aborted",
		Message: "this worker no longer holds the job's lease: the job was cancelled, a budget stopped it, or the lease expired"}
}

// stopForBudget cancels the handler of a job that a budget has held or cancelled, and returns the error that says so.
func (d *Delivery) stopForBudget(why string) *Error {
	err := &Error{Reason: LeaseLost, Code: "aborted", Message: "a budget has stopped the job: " + why}
	if d.worker != nil {
		attempt{d}.loseBecause(err)
	}
	return err
}

func shuttingDown() *Error {
	return &Error{Reason: Shutdown, Code: "aborted", Message: "the worker is shutting down"}
}
