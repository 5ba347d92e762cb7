package corvo

// This file has what all kinds of steps share: the way of one call from the handler to its result. A call is first busy
// while it runs its function or talks to the server, and then waits for its turn, which step_order.go gives to it.

import (
	"context"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

// stepCall is one call of a function such as Step, Sleep or Child.Result.
type stepCall struct {
	e     *execution
	ctx   context.Context
	kind  corvov1.StepKind
	name  string
	names []string // of its records, which are several for CallAll
	// skipsTurn is true if the call has no result that needs a place in the order.
	skipsTurn bool
	// isStart is true if the call returns as soon as its child has been enqueued.
	isStart bool
	// isRepeated is true if an earlier call has started the step, and this call only waits for it.
	isRepeated bool
	// isInstant is true for a wait that cannot suspend the job.
	isInstant bool
	// isCancellable is true if the handler has derived a context that it can cancel.
	isCancellable bool
	// goroutine identifies the caller. It is 0 for the handler's own goroutine.
	goroutine uint64
	// mismatch, if set, says how a record of the right kind differs from the call, or returns an empty string.
	mismatch func(i int, record *corvov1.StepRecord) string
	// undo is nil unless the call has WithUndo.
	undo *declaredUndo
	// turn gets nil when the call may return its result, or else the error with which it was withdrawn.
	turn chan error

	// The execution's mutex guards these fields.
	calledAt time.Time
	after    uint32 // the handler's position when it made the call
	inserted bool   // the call has started a step during the replay
	isBusy   bool
	// isHeldBack is true if the call is busy but has started nothing, because it waits for the replay or was cancelled there.
	isHeldBack bool
	// followsError is what the execution's method of that name said when the call was made.
	followsError bool
	// isOvertaken is true if the handler has cancelled the call and started another step while the call was busy.
	isOvertaken bool
	open        int                   // how many of its steps it still waits for
	records     []*corvov1.StepRecord // are set when all of its steps have finished
	decisive    *corvov1.StepRecord   // the failure among those records, or else the one that finished last
	place       place                 // of that record
}

// placed adds the call's place in the handler to a write for one of its steps.
func (c *stepCall) placed(write *corvov1.StepWrite) *corvov1.StepWrite {
	write.AfterVersion, write.Inserted = c.after, c.inserted
	return write
}

// start claims the call's names. Unless its steps are replayed, it then calls work while the call counts as busy. If work
// returns an outcome, the execution halts with it.
func (c *stepCall) start(work func() *outcome) error {
	e := c.e
	e.mu.Lock()
	if e.outcome != nil {
		e.noteLateCall(c)
		e.mu.Unlock()
		return c.awaitHalt()
	}
	isNew, writes, problem := e.enter(c)
	if problem != nil && e.rollback != nil {
		e.mu.Unlock()
		return c.fail(problem)
	}
	e.busy, c.isBusy = e.busy+1, true
	e.haltLocked(problem)
	if isNew {
		e.letReplayCatchUp(c)
		e.haltLocked(e.leaveRecords(c))
	}
	e.mu.Unlock()
	c.whileBusy(func() *outcome {
		if o := e.write(c.name, writes...); o != nil || !isNew || c.isCancelled() {
			return o
		}
		if o := c.report(); o != nil {
			return o
		}
		return work()
	})
	if e.haltedWith() != nil {
		return c.awaitHalt()
	}
	return nil
}

// whileBusy calls work, which may run the application's MarshalJSON methods, and then ends the call's busy time.
func (c *stepCall) whileBusy(work func() *outcome) {
	e, o := c.e, &outcome{kind: outcomeFail, cause: errGoexit}
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.busy, c.isBusy, e.progressAt = e.busy-1, false, time.Now()
		if c.inserted {
			e.inserting--
		}
		e.haltLocked(o)
	}()
	if err := recoverPanic(func() error { o = work(); return nil }); err != nil {
		o = outcomeOf(err)
	}
	e.mu.Lock()
	isOverdue := o == nil && c.isOvertaken && e.withdraw(c)
	e.mu.Unlock()
	if isOverdue {
		o = c.report()
	}
}

// enter registers a call. It returns whether a step has to start, and the writes for the patches and undos that the call
// has decided. The caller holds e.mu.
func (e *execution) enter(c *stepCall) (isNew bool, writes []*corvov1.StepWrite, _ *outcome) {
	e.withdrawCancelledCalls()
	e.arrive(c)
	c.followsError = e.followsError(c)
	if problem := c.checkUndo(); problem != nil {
		return false, nil, problem
	}
	var isReplayed, isMissing, isOpen bool
	for i, name := range c.names {
		record := e.records.byName[name]
		if problem := e.claim(c, i, record); problem != nil {
			return false, nil, problem
		}
		isReplayed, isMissing, isOpen = isReplayed || record != nil, isMissing || record == nil, isOpen || !isFinished(record)
	}
	if _, hasDeadline := c.ctx.Deadline(); hasDeadline && isOpen && !c.isStart && c.kind != kindRun && !c.isInstant {
		const problem = "has a context with a deadline, which cannot apply while the job is suspended; pass a context without one, " +
			"and use the step's own timeout or corvo.First (to limit a whole attempt, use corvo.WithHandlerTimeout)"
		return false, nil, misuse(InvalidArgument, c.name, problem)
	}
	if isReplayed && !c.isRepeated {
		writes = append(e.reachRecord(), e.collectUndos(c)...)
	}
	if !c.skipsTurn {
		e.watch(c)
	}
	return e.rollback == nil && !c.isRepeated && (isMissing || (isOpen && c.kind == kindRun)), writes, nil
}

// claim marks one of a call's names as reached, and checks the call against its record. The caller holds e.mu.
func (e *execution) claim(c *stepCall, i int, record *corvov1.StepRecord) *outcome {
	name := c.names[i]
	switch {
	case c.isRepeated && record == nil:
		return misuse(InvalidArgument, name, "has no child to wait for, because it has not started")
	case c.isRepeated:
		return nil
	case name == "" || len(name) > 255 || !utf8.ValidString(name):
		return misuse(InvalidArgument, name, "needs a name of 1 to 255 bytes in valid UTF-8")
	case e.used[name]:
		return misuse(DuplicateStep, name, "was already used in this job; in a loop, add the index to the name")
	}
	e.reach(name)
	switch {
	case record == nil || (isWithdrawn(record) && record.Kind == kindRun): // a step that was cancelled before it started has no kind
		return nil
	case record.Kind != c.kind:
		return stepChanged(name, fmt.Sprintf("was recorded as a %s step and is now a %s step",
			convert.EnumWord("STEP_KIND_", record.Kind), convert.EnumWord("STEP_KIND_", c.kind)))
	case e.wasLeftBehind(c, name):
		return outcomeOf(stepProblem(StepChanged, name, "was reached so late that the replay may have taken another path; "+
			"move the slow work in front of it into a step"))
	case c.mismatch != nil:
		if problem := c.mismatch(i, record); problem != "" {
			return stepChanged(name, problem)
		}
	}
	return nil
}

// report tells the server which failures the handler has received and which steps it has cancelled. A new step must not
// start before that is stored.
func (c *stepCall) report() *outcome {
	e := c.e
	e.reporting.Lock()
	defer e.reporting.Unlock()
	e.mu.Lock()
	e.forCancelledCalls(func(other *stepCall) {
		if other.isBusy && !other.isOvertaken && e.functions[other.name] != nil {
			e.reportCancelled(other)
		}
		other.isOvertaken = other.isBusy
	})
	writes := e.reports
	e.reports = nil
	e.mu.Unlock()
	o := e.write(c.name, writes...)
	if o != nil {
		e.halt(o) // before a parallel step finds that nothing is left to report
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, write := range writes {
		e.handled = max(e.handled, e.records.byName[write.Name].GetHandledVersion())
	}
	e.position, c.after = max(e.position, e.handled), max(c.after, e.handled)
	return e.outcome
}

// receive waits for the call's turn. It returns the step's failure, or else what read makes of the records.
func (c *stepCall) receive(read func() error) error {
	if err := c.awaitTurn(); err != nil {
		return err
	}
	defer c.accept()
	if err := c.failure(); err != nil {
		return err
	}
	return read()
}

// deadlineReadIntervalMin is the shortest time between two reads for one deadline.
const deadlineReadIntervalMin = 25 * time.Millisecond

// awaitTurn returns nil once the call may return its result. No other call gets a result until it calls accept.
func (c *stepCall) awaitTurn() error {
	e, done := c.e, c.ctx.Done()
	for {
		select {
		case err := <-c.turn:
			if e.haltedWith() != nil {
				return c.awaitHalt()
			}
			if err != nil && hasFailedGroup(c.ctx) {
				e.mu.Lock()
				e.noteSetback(c, true)
				e.mu.Unlock()
			}
			return err
		case <-c.afterDeadline():
			e.refreshIfBusy()
		case <-e.drained:
			return c.awaitHalt()
		case <-done:
			if e.job.handlerContext.Err() != nil {
				e.halt(outcomeOf(context.Cause(e.job.handlerContext)))
			}
			if done = nil; e.haltedWith() != nil {
				return c.awaitHalt()
			}
			e.mu.Lock()
			e.withdraw(c)
			e.advance()
			e.mu.Unlock()
		}
	}
}

// afterDeadline fires at the deadline of an open wait, in case another step keeps the job on this worker until then. If the
// wait is still open after that, the server's clock is behind, and each further call doubles the time since the deadline.
func (c *stepCall) afterDeadline() <-chan time.Time {
	e := c.e
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome != nil || c.open == 0 || e.records.byName[c.name].GetDeadline() == nil {
		return nil
	}
	return time.After(max(time.Until(e.records.byName[c.name].Deadline.AsTime()).Abs(), deadlineReadIntervalMin))
}

// fail halts the execution from a call that is not busy, and returns the error for the handler.
func (c *stepCall) fail(o *outcome) error {
	if c.e.rollback != nil {
		c.park(o)
	} else {
		c.e.halt(o)
	}
	return c.awaitHalt()
}

// awaitHalt returns the error of a halted execution once no step is busy.
func (c *stepCall) awaitHalt() error {
	select {
	case <-c.e.drained:
	case <-c.ctx.Done():
	}
	c.e.noteUnwound(c)
	return c.e.haltedWith()
}

// isCancelled reports whether the handler has cancelled the call, as opposed to the worker having cancelled the handler.
func (c *stepCall) isCancelled() bool {
	return c.isCancellable && c.ctx.Err() != nil && c.e.job.handlerContext.Err() == nil
}

// scanMax limits the lists that every step may go through, so that wide fan-outs stay fast.
const scanMax = 256

// forCancelledCalls visits the cancelled calls whose goroutines may not have noticed that yet. The caller holds e.mu.
func (e *execution) forCancelledCalls(visit func(*stepCall)) {
	if len(e.calls) > scanMax {
		return
	}
	for c := range e.calls {
		if c.isCancelled() {
			visit(c)
		}
	}
}

func (e *execution) withdrawCancelledCalls() {
	e.forCancelledCalls(func(c *stepCall) {
		if !c.isBusy || c.isHeldBack {
			e.withdraw(c)
		}
	})
}

// withdraw makes a cancelled call return its context's error, and returns true. It leaves a call alone whose function has
// completed, whose Start has happened, or whose result an earlier execution has received, because that outcome counts.
// The caller holds e.mu.
func (e *execution) withdraw(c *stepCall) bool {
	if !e.calls[c] || e.offered == c {
		return false
	}
	if r := c.decisive; r != nil && ((c.hasSucceeded() && (c.kind == kindRun || c.isStart)) || (!isWithdrawn(r) && e.wasReceived(r))) {
		return false
	}
	e.reportCancelled(c)
	e.drop(c, c.ctx.Err())
	return true
}

// reportCancelled prepares the writes that cancel a call's steps, including a failure or a signal that the handler has not
// received. The caller holds e.mu.
func (e *execution) reportCancelled(c *stepCall) {
	if c.isRepeated { // the child goes on, and the handler can wait for it again
		e.unawaited[c.name] = true
		return
	}
	for _, name := range c.names {
		r := e.records.byName[name]
		if r == nil && e.setbacks[c.goroutine].wasCancelled && hasFailedGroup(c.ctx) {
			continue // every replay skips this step too, and corrected code must be able to run it
		}
		if !isFinished(r) || r.State == corvov1.StepState_STEP_STATE_FAILED || r.Trigger == corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL {
			e.reports = append(e.reports, c.placed(&corvov1.StepWrite{Name: name, Cancel: true}))
		}
	}
}

// drop ends a call without a result. The caller holds e.mu.
func (e *execution) drop(c *stepCall, cause error) {
	delete(e.calls, c)
	if c.decisive != nil {
		isCall := func(other *stepCall) bool { return other == c }
		e.ready, e.readyInserted = slices.DeleteFunc(e.ready, isCall), slices.DeleteFunc(e.readyInserted, isCall)
	}
	c.turn <- fmt.Errorf("corvo: step %q was cancelled: %w", c.name, cause)
}
