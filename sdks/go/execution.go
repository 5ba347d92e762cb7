package corvo

// This file runs a handler that uses durable steps. An execution is one run of the handler from the top. It follows the
// rules in conformance/sdks/STEPS.md: step_start.go starts the steps, step_order.go decides which call returns next, and
// step_suspension.go decides when the job has to suspend.
//
// Go cannot unwind a handler, so an execution halts instead: it remembers the attempt's outcome, every later step
// returns that outcome without running, and whatever the handler returns is ignored. A step reports the halt only once no
// other step is busy, because an errgroup would otherwise cancel functions whose work could still be recorded.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// scope tells steps and loggers where they were called. It is a value of the handler's context.
type scope struct {
	job  *Delivery
	step *StepRun // nil outside of a step's function
}

type scopeKey struct{}

type execution struct {
	job *Delivery
	// lease is cancelled when the job can no longer record steps. Unlike the handler's context, it outlasts a shutdown.
	lease    context.Context
	endLease context.CancelCauseFunc
	// writes merges the writes of parallel steps, so that the job has one update in flight.
	writes core.Batcher[stepWrites, struct{}]
	// reporting is held while a report is in flight that the job's next update must not overtake.
	reporting sync.Mutex
	// drained is closed when the execution has halted and no step is busy.
	drained chan struct{}
	// mayBeSuspended is true if the server has suspended the job in response to an update, or may be doing so. The job can be
	// delivered again before that response arrives.
	mayBeSuspended atomic.Bool
	// These two fields are set before the handler starts.
	keys     keyParts  // unlike the records, it can still be read after the execution
	rollback *rollback // is nil unless the job is rolling back

	mu           sync.Mutex // guards all the following fields
	records      *stepRecords
	attemptsLeft int
	calls        map[*stepCall]bool   // the calls that have yet to get their result
	functions    map[string]*StepRun  // the functions that are running or being recorded
	reports      []*corvov1.StepWrite // are sent before the next step starts
	busy         int                  // calls that run their function or talk to the server
	unfinished   map[string]bool      // functions that may have started, and have no finished record
	isReading    bool                 // a read for the waiting calls is in flight
	timer        *time.Timer          // calls advance, or abandons a halted handler
	timerDueAt   time.Time
	outcome      *outcome // is set when the execution halts
	replay
	deliveryOrder
	idleState
	groups
}

func newExecution(d *Delivery, records *stepRecords) *execution {
	e := &execution{
		job: d, records: records, attemptsLeft: d.MaxAttempts - d.Attempt + d.attemptsBefore, drained: make(chan struct{}),
		calls: make(map[*stepCall]bool), functions: make(map[string]*StepRun), unfinished: make(map[string]bool),
	}
	e.used, e.watchers, e.unawaited = make(map[string]bool), make(map[string][]*stepCall), make(map[string]bool)
	e.lease, e.endLease = context.WithCancelCause(d.worker.inner.Over)
	e.writes.Send, e.writes.InFlightMax = e.send, 1
	return e
}

// execute calls a job's handler, and returns the attempt's outcome once the job's steps have been recorded.
func (w *Worker) execute(ctx context.Context, d *Delivery) (err error) {
	if d.TimeLimit > 0 || (d.handler != nil && d.handler.timeout > 0) {
		ctx = timedContext{ctx}
	}
	var e *execution
	if d.stepsCursor != "" {
		e = newExecution(d, w.stepCache.take(d.ID))
	}
	d.mu.Lock()
	d.handlerContext, d.execution = ctx, e
	d.mu.Unlock()
	if e != nil {
		if err := e.load(); err != nil {
			e.endLease(nil)
			return fmt.Errorf("cannot read the job's steps: %w", err)
		}
	}
	defer func() { // also runs after runtime.Goexit
		d.mu.Lock()
		e, d.hasReturned = d.execution, true
		d.mu.Unlock()
		if e != nil {
			err = e.finish(err)
		}
	}()
	err = w.callHandler(context.WithValue(ctx, scopeKey{}, &scope{job: d}), d)
	if d.currentRollback().isCollecting() { // a middleware has not called the handler, and may only postpone the rollback
		if kind := outcomeOf(err).kind; kind != outcomeSnooze && kind != outcomeRelease && kind != outcomeRateLimited {
			return e.rollBack(ctx, err)
		}
	}
	return err
}

// currentExecution returns nil if the job has no steps so far.
func (d *Delivery) currentExecution() *execution {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.execution
}

// finish halts the execution with what the handler has returned, unless it has already halted, and waits for busy steps.
func (e *execution) finish(returned error) error {
	defer e.endLease(nil)
	own := outcomeOf(returned)
	e.mu.Lock()
	if problem := e.undecidedPatch(); problem != nil && own.kind != outcomeFail {
		e.haltLocked(problem)
	}
	abandonment := e.abandonment(own)
	e.haltLocked(cmp.Or(abandonment, own))
	e.mu.Unlock()
	<-e.drained
	if abandonment != nil {
		e.recordAbandonment(abandonment)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.timer.Stop()
	e.writeKeptLogs()
	// A cancelled function gets its record only when the handler goes on.
	maps.DeleteFunc(e.unfinished, func(name string, _ bool) bool { return isFinished(e.records.byName[name]) })
	if !e.outcome.isFailure() || e.outcome == cmp.Or(abandonment, own) { // otherwise the replay was cut short, and the next one gets further
		if e.rollback == nil {
			e.job.leased.RewriteOutput()
		}
	}
	isValid := e.lease.Err() == nil // otherwise a response may still change the records
	if kind := e.outcome.kind; isValid && kind != outcomeComplete && kind != outcomeContinue && e.records.bytes > 0 {
		e.job.worker.stepCache.put(e.records)
	}
	if e.outcome == own {
		return returned
	}
	return e.outcome
}

// refusalsMax is how many errors of a halted execution a handler can ignore. It is more than a job can have steps.
const refusalsMax = 15_000

// newCall prepares a step's call, which belongs to the execution in the context. It fails if no step may be called here.
func newCall(ctx context.Context, kind corvov1.StepKind, name string) (*stepCall, error) {
	s, ok := ctx.Value(scopeKey{}).(*scope)
	if !ok {
		return nil, stepProblem(InvalidArgument, name, "was called outside of a job; pass the context that your handler received")
	}
	d, caller := s.job, stepCaller()
	d.mu.Lock()
	if d.execution == nil && !d.hasReturned {
		d.execution = newExecution(d, newStepRecords(d.ID))
	}
	e, lostBy, hasReturned := d.execution, d.lostBy, d.hasReturned
	d.mu.Unlock()
	c := &stepCall{e: e, ctx: ctx, kind: kind, name: name, names: []string{name}, turn: make(chan error, 1)}
	c.isCancellable = ctx.Done() != nil && ctx.Done() != d.handlerContext.Done()
	if caller == callerGoroutine {
		c.goroutine = goroutineID()
	}
	if (hasReturned || e.haltedWith() != nil) && d.countRefusal() > refusalsMax {
		stopEndlessLoop(caller)
	}
	switch {
	case e != nil && (s.step != nil || caller == callerStep):
		return nil, e.halt(misuse(NestedStep, name, "was called inside the function of another step; call it from the handler"))
	case hasReturned && (e == nil || e.haltedWith() != ErrSuspended):
		return nil, stepProblem(InvalidArgument, name, "was called after its handler had returned; wait for your goroutines")
	case lostBy != nil:
		return nil, e.halt(outcomeOf(lostBy))
	}
	return c, nil
}

func (d *Delivery) countRefusal() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refusals++
	return d.refusals
}

// stopEndlessLoop unwinds a goroutine that keeps ignoring the errors of its steps. Its deferred calls run.
func stopEndlessLoop(caller callerKind) {
	if caller == callerGoroutine {
		runtime.Goexit()
	}
	panic(errHaltIgnored) // the worker recovers it, and reports the outcome of the halt
}

// advance lets the execution take its next move after any change: it delivers a result, suspends the job, or releases the
// calls of a halted handler. The caller holds e.mu.
func (e *execution) advance() {
	if e.outcome == nil {
		now := time.Now()
		if wait := e.deliverNext(now); wait > 0 {
			e.advanceAt(now.Add(wait))
		}
	}
	if e.outcome == nil {
		return
	}
	if e.releaseNewSteps(); e.busy > 0 {
		return
	}
	select {
	case <-e.drained:
	default:
		if e.timer != nil {
			e.timer.Stop()
		}
		w, o := e.job.worker, e.outcome
		e.timer = time.AfterFunc(w.o.StuckGrace, func() { w.abandon(e.job, errHaltIgnored, o) })
		close(e.drained)
	}
}

// advanceAt makes sure that advance runs again at this time or earlier. The caller holds e.mu.
func (e *execution) advanceAt(at time.Time) {
	switch {
	case e.timer == nil:
		e.timer = time.AfterFunc(time.Until(at), func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.timerDueAt = time.Time{}
			e.advance()
		})
	case e.timerDueAt.IsZero() || at.Before(e.timerDueAt):
		e.timer.Reset(time.Until(at))
	default:
		return
	}
	e.timerDueAt = at
}

var errHaltIgnored = &Error{Reason: LeaseLost, Code: "aborted", Message: "the handler did not return after a step had returned an error"}

// halt fixes the attempt's outcome, unless it is already fixed, and returns the error for the handler.
func (e *execution) halt(o *outcome) error {
	e.mu.Lock()
	e.haltLocked(o)
	e.mu.Unlock()
	return e.haltedWith()
}

// haltLocked is like halt for a caller that holds e.mu. If the outcome is nil, it only advances the execution.
func (e *execution) haltLocked(o *outcome) {
	if e.outcome == nil || (e.outcome == replayOver && o != nil) { // the undos that follow a replay can still be halted
		e.outcome = o
	}
	e.advance()
}

// overruleShutdown lets the outcome that a function has chosen replace a halt that only releases the job for a shutdown.
func (e *execution) overruleShutdown(chosen *outcome) {
	isCutOff := e.job.endedBy(Shutdown)
	e.mu.Lock()
	defer e.mu.Unlock()
	if o := e.outcome; o != nil && ((o.kind == outcomeFail && isCutOff) || (o.kind == outcomeRelease && errors.Is(o.cause, Shutdown))) {
		e.outcome = chosen
	}
}

var errReturned = errors.New("corvo: the handler has returned, so its steps cannot continue")

// haltedWith returns the error that steps return after a halt, and nil before.
func (e *execution) haltedWith() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.outcome == nil:
		return nil
	case e.outcome == completed:
		return errReturned
	case e.outcome.suspension != nil:
		return ErrSuspended
	}
	return e.outcome
}
