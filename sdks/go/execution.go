package corvo

// This file runs a handler that uses durable steps. An execution is one run of the handler from the top. It knows which
// steps are busy and which are waiting, and it decides when the job has to suspend.
//
// Go cannot unwind a handler, so an execution halts instead: it remembers the attempt's outcome, every later step
// returns that outcome without running, and whatever the handler returns is ignored. A step reports the halt only once no
// other step is busy, because an errgroup would otherwise cancel functions whose work could still be recorded.
//
// Go also cannot tell whether a goroutine is about to start a step. A job therefore suspends once no step has been busy for
// a short time. If a goroutine turns out to have been slower than that, the handler runs again and waits longer.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	// How long a job must be idle before it suspends, depending on whether its handler calls steps from other goroutines.
	sequentialIdleTime = time.Millisecond
	parallelIdleTime   = 100 * time.Millisecond
	// refreshIntervalMin is the shortest time between two reads for one deadline.
	refreshIntervalMin = 25 * time.Millisecond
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
	writes batcher[[]*corvov1.StepWrite, *corvov1.StepUpdateResult]
	// reporting is held while failures are reported, so that parallel steps do not each report all of them.
	reporting sync.Mutex
	// drained is closed when the execution has halted and no step is busy.
	drained chan struct{}

	mu           sync.Mutex
	records      *stepRecords
	attemptsLeft int
	used         map[string]bool // the names that the handler has reached
	unreached    int             // stored records that it has not reached
	failures     []string        // the failed steps whose errors the handler has received
	hasNewStep   bool
	busy         int // steps that run their function or talk to the server
	waiters      map[*stepWaiter]bool
	finishes     map[string]chan struct{} // each is closed when its step finishes
	timer        *time.Timer              // suspends an idle job, or abandons a halted handler
	idleTime     time.Duration
	idleSince    time.Time
	isParallel   bool
	isReading    bool     // a read for the waiting calls is in flight
	outcome      *outcome // is set when the execution halts
	// lateness is how long the job would have had to wait for a step that was called after its suspension.
	lateness time.Duration
}

// stepWaiter is a call that continues when all these steps have finished.
type stepWaiter struct{ names []string }

func newExecution(d *Delivery, records *stepRecords) *execution {
	e := &execution{
		job: d, records: records, unreached: len(records.byName), attemptsLeft: d.MaxAttempts - d.Attempt + d.attemptsBefore,
		drained: make(chan struct{}), used: make(map[string]bool), waiters: make(map[*stepWaiter]bool),
		finishes: make(map[string]chan struct{}), idleTime: sequentialIdleTime,
	}
	e.lease, e.endLease = context.WithCancelCause(d.worker.over)
	e.writes.send, e.writes.inFlightMax = e.send, 1
	return e
}

// execute calls a job's handler, and returns the attempt's outcome once the job's steps have been recorded.
func (w *Worker) execute(ctx context.Context, d *Delivery) error {
	if d.stepsCursor != "" {
		e := newExecution(d, w.stepCache.take(d.ID))
		d.setExecution(e)
		if err := e.load(); err != nil {
			e.endLease(nil)
			return fmt.Errorf("cannot read the job's steps: %w", err)
		}
	}
	for reached := 0; ; {
		e, err := w.executeOnce(ctx, d)
		if e == nil {
			return err
		}
		if len(e.used) > reached && e.prepareRerun() { // only while that gets the handler further
			reached = len(e.used)
			continue
		}
		if kind := e.outcome.kind; kind != outcomeComplete && kind != outcomeContinue && e.records.bytes > 0 {
			w.stepCache.put(e.records)
		}
		return err
	}
}

// prepareRerun replaces an execution that suspended before one of its goroutines had reached a step, which could be the
// very step that the job is waiting for. It returns false if that has not happened.
func (e *execution) prepareRerun() bool {
	e.mu.Lock()
	isNeeded, lateness := e.isParallel && e.lateness > 0, e.lateness
	e.mu.Unlock()
	if isNeeded {
		next := newExecution(e.job, e.records)
		next.attemptsLeft, next.idleTime = e.attemptsLeft, 2*lateness
		e.job.setExecution(next)
	}
	return isNeeded
}

// executeOnce calls the handler and waits for its steps. It returns the execution if there is one and its records are valid.
func (w *Worker) executeOnce(ctx context.Context, d *Delivery) (e *execution, err error) {
	s := &scope{job: d}
	d.mu.Lock()
	d.scope = s
	d.mu.Unlock()
	defer func() { // also runs after runtime.Goexit
		d.mu.Lock()
		e, d.scope = d.execution, nil
		d.mu.Unlock()
		if e == nil {
			return
		}
		defer e.endLease(nil)
		if err = e.finish(err); e.lease.Err() != nil {
			e = nil // a response may still change the records
		}
	}()
	return nil, w.callHandler(context.WithValue(ctx, scopeKey{}, s), d)
}

func (d *Delivery) setExecution(e *execution) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.execution = e
	d.result, d.artifacts, d.refusals = "", nil, 0 // the handler starts from the top
}

// currentExecution returns nil if the job has no steps so far.
func (d *Delivery) currentExecution() *execution {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.execution
}

// finish halts the execution with what the handler has returned, unless it has already halted, and waits for busy steps.
func (e *execution) finish(returned error) error {
	own := outcomeOf(returned)
	e.halt(own)
	<-e.drained
	e.mu.Lock()
	defer e.mu.Unlock()
	e.timer.Stop()
	if e.outcome == own {
		return returned
	}
	return e.outcome
}

// executionOf returns the execution that a step belongs to. It fails if no step may be called here.
func executionOf(ctx context.Context, name string) (*execution, error) {
	s, ok := ctx.Value(scopeKey{}).(*scope)
	if !ok {
		return nil, stepProblem(InvalidArgument, name, "was called outside of a job; pass the context that your handler received")
	}
	d := s.job
	d.mu.Lock()
	hasReturned := s.step == nil && s != d.scope
	if d.execution == nil && !hasReturned {
		d.execution = newExecution(d, newStepRecords(d.ID))
	}
	e, lostBy := d.execution, d.lostBy
	d.mu.Unlock()
	if (hasReturned || e.haltedWith() != nil) && d.countRefusal() > stepsMax {
		stopEndlessLoop()
	}
	if hasReturned {
		return nil, stepProblem(InvalidArgument, name, "was called after its handler had returned; wait for your goroutines")
	}
	switch caller := stepCaller(); {
	case s.step != nil || caller == callerStep:
		return nil, e.halt(misuse(NestedStep, name, "was called inside the function of another step; call it from the handler"))
	case lostBy != nil:
		return nil, e.halt(outcomeOf(lostBy))
	case caller == callerGoroutine:
		e.mu.Lock()
		defer e.mu.Unlock()
		e.isParallel = true
	}
	return e, nil
}

func (d *Delivery) countRefusal() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refusals++
	return d.refusals
}

// stopEndlessLoop unwinds a goroutine that has ignored more errors than a job can have steps. Its deferred calls run.
func stopEndlessLoop() {
	if stepCaller() == callerGoroutine {
		runtime.Goexit()
	}
	panic(errHaltIgnored) // the worker recovers it, and reports the outcome of the halt
}

type callerKind int

const (
	callerGoroutine callerKind = iota // a goroutine that the handler has started
	callerHandler
	callerStep
)

// stepCaller inspects the stack. The context alone would miss a step's function that passes on the handler's context.
func stepCaller() callerKind {
	var stack [64]uintptr
	for frames := runtime.CallersFrames(stack[:runtime.Callers(3, stack[:])]); ; {
		switch frame, more := frames.Next(); {
		case strings.HasSuffix(frame.Function, "corvo.(*StepRun).callFunction"):
			return callerStep
		case strings.HasSuffix(frame.Function, "corvo.(*Worker).callHandler"):
			return callerHandler
		case !more:
			return callerGoroutine
		}
	}
}

// perform claims names for steps of one kind, and then calls work while they count as busy. If work returns an outcome, the
// execution halts with it.
func (e *execution) perform(ctx context.Context, kind corvov1.StepKind, names []string, work func() *outcome) error {
	if !e.enter() {
		return e.awaitHalt(ctx)
	}
	o := &outcome{kind: outcomeFail, cause: errGoexit}
	func() {
		defer func() { e.leave(o) }()
		if problem := e.claim(kind, names); problem != nil {
			o = problem
		} else if problem := e.prepareStart(kind, names); problem != nil {
			o = problem
		} else if err := recoverPanic(func() error { o = work(); return nil }); err != nil {
			o = outcomeOf(err)
		}
	}()
	if e.haltedWith() != nil {
		return e.awaitHalt(ctx)
	}
	return nil
}

// prepareStart reports the handler's failures if one of these steps is about to start, as opposed to being replayed.
func (e *execution) prepareStart(kind corvov1.StepKind, names []string) *outcome {
	for _, name := range names {
		if record, _ := e.record(name); record == nil || (kind == corvov1.StepKind_STEP_KIND_RUN && !isFinished(record)) {
			return e.reportFailures(name)
		}
	}
	return nil
}

// enter makes a step busy. It returns false if the execution has halted.
func (e *execution) enter() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome == nil {
		e.busy++
	} else if e.outcome.suspension != nil {
		e.lateness = time.Since(e.idleSince)
	}
	return e.outcome == nil
}

// leave undoes enter, and halts the execution unless the outcome is nil.
func (e *execution) leave(o *outcome) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.busy--; e.outcome == nil {
		e.outcome = o
	}
	e.changed()
}

// claim marks names as reached, and checks them against their records.
func (e *execution) claim(kind corvov1.StepKind, names []string) *outcome {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range names {
		record := e.records.byName[name]
		switch {
		case name == "" || len(name) > 255 || !utf8.ValidString(name):
			return misuse(InvalidArgument, name, "needs a name of 1 to 255 bytes in valid UTF-8")
		case e.used[name]:
			return misuse(DuplicateStep, name, "was already used in this job; in a loop, add the index to the name")
		case record == nil:
			e.hasNewStep = true
		case record.Kind != kind:
			return stepChanged(name, fmt.Sprintf("was recorded as a %s step and is now a %s step",
				enumWord("STEP_KIND_", record.Kind), enumWord("STEP_KIND_", kind)))
		default:
			e.unreached--
		}
		e.used[name] = true
	}
	return nil
}

// await returns the records of steps once all of them have finished.
func (e *execution) await(ctx context.Context, names ...string) ([]*corvov1.StepRecord, error) {
	waiter := &stepWaiter{names}
	if !e.enter() {
		return nil, e.awaitHalt(ctx)
	}
	e.mu.Lock()
	e.waiters[waiter] = true
	e.mu.Unlock()
	e.leave(nil)
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.waiters, waiter)
		e.changed()
	}()
	records := make([]*corvov1.StepRecord, len(names))
	for i := 0; i < len(names); {
		record, finished := e.watch(names[i])
		if record != nil {
			records[i], i = record, i+1
			continue
		}
		select {
		case <-finished:
		case <-e.afterDeadline(names[i]):
			e.refreshIfBusy()
		case <-e.drained:
			return nil, e.haltedWith()
		case <-ctx.Done():
			return nil, e.interrupted(ctx)
		}
	}
	return records, nil
}

// watch returns either the record of a finished step, or a channel that is closed when there is something new.
func (e *execution) watch(name string) (*corvov1.StepRecord, <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome != nil {
		return nil, nil // the records may already belong to another execution
	}
	if record := e.records.byName[name]; isFinished(record) {
		return record, nil
	}
	if e.finishes[name] == nil {
		e.finishes[name] = make(chan struct{})
	}
	return nil, e.finishes[name]
}

// afterDeadline fires at the deadline of an open wait, in case another step keeps the job on this worker until then. If the
// wait is still open after that, the server's clock is behind, and each further call doubles the time since the deadline.
func (e *execution) afterDeadline(name string) <-chan time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome != nil || e.records.byName[name].GetDeadline() == nil {
		return nil
	}
	return time.After(max(time.Until(e.records.byName[name].Deadline.AsTime()).Abs(), refreshIntervalMin))
}

// interrupted returns the error of a wait whose context is done. The handler may continue if it cancelled the wait itself.
func (e *execution) interrupted(ctx context.Context) error {
	if reason := e.job.interruption(); reason != nil {
		e.halt(outcomeOf(reason))
	}
	if halted := e.haltedWith(); halted != nil {
		return halted
	}
	return context.Cause(ctx)
}

// changed starts the right timer if no step is busy. The caller holds e.mu.
func (e *execution) changed() {
	select {
	case <-e.drained:
		return
	default:
	}
	if e.timer != nil {
		e.timer.Stop()
	}
	switch w := e.job.worker; {
	case e.busy > 0:
	case e.outcome != nil:
		e.timer = time.AfterFunc(w.o.stuckGrace, func() { w.abandon(e.job, errHaltIgnored, e.outcome) })
		close(e.drained)
	case len(e.waiters) > 0:
		e.idleSince, e.timer = time.Now(), time.AfterFunc(e.patience(), e.suspendIfIdle)
	}
}

// patience returns how long the job has to be idle before it suspends. The caller holds e.mu.
func (e *execution) patience() time.Duration {
	if e.isParallel || e.unreached > 0 { // a goroutine may be on its way to the unreached records
		return max(e.idleTime, parallelIdleTime)
	}
	return e.idleTime
}

var errHaltIgnored = &Error{Reason: LeaseLost, Code: "aborted", Message: "the handler did not return after a step had returned an error"}

// suspendIfIdle halts the execution until enough steps have finished that one of the waiting calls may be able to continue.
func (e *execution) suspendIfIdle() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome != nil || e.busy > 0 || len(e.waiters) == 0 || time.Since(e.idleSince) < e.patience() {
		return
	}
	open, fewest := make(map[string]bool), stepsMax
	for waiter := range e.waiters {
		count := 0
		for _, name := range waiter.names {
			if !isFinished(e.records.byName[name]) {
				open[name], count = true, count+1
			}
		}
		fewest = min(fewest, count)
	}
	if fewest > 0 { // otherwise a waiting call is about to continue
		until := &corvov1.Suspension{Steps: slices.Sorted(maps.Keys(open)), Count: uint32(fewest)}
		e.outcome = &outcome{kind: outcomeSuspend, cause: ErrSuspended, suspension: until, stepsCursor: e.records.cursor}
		e.changed()
	}
}

// halt fixes the attempt's outcome, unless it is already fixed, and returns the error for the handler.
func (e *execution) halt(o *outcome) error {
	e.mu.Lock()
	if e.outcome == nil {
		e.outcome = o
		e.changed()
	}
	e.mu.Unlock()
	return e.haltedWith()
}

// fail halts the execution from a step that is not busy, and returns the error for the handler once no other step is.
func (e *execution) fail(ctx context.Context, o *outcome) error {
	e.halt(o)
	return e.awaitHalt(ctx)
}

func (e *execution) awaitHalt(ctx context.Context) error {
	select {
	case <-e.drained:
	case <-ctx.Done():
	}
	return e.haltedWith()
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

// isReplaying reports whether the handler is repeating code that an earlier execution has run.
func (e *execution) isReplaying() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.unreached > 0 && !e.hasNewStep
}
