package corvo

// This file lets parallel goroutines undo their own work. The first one that passes its error on makes an errgroup cancel
// the context of the others, or makes the handler return. Neither may stop a goroutine that has an error of its own to deal with.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// recoveries is a part of an execution, whose mutex guards it.
type recoveries struct {
	recoveryOf map[uint64]recovery // by goroutine
	// cancelledIn has the Done channels of the contexts whose calls have received the job's cancellation.
	cancelledIn map[<-chan struct{}]bool
	hasReturned bool   // the handler has returned
	interrupted string // the first step that was cancelled although it may belong to an undo
}

// recovery says what a goroutine has received before a call, and therefore whether that call may undo something.
type recovery int

const (
	noRecovery recovery = iota
	afterFailure
	afterFailureAndWait // it may have fallen back to another step, and gone on with its work
	afterCancellation
	inCancelledGroup // the cancellation has arrived through the very context that the call has
)

// recoveryFor returns what a new call follows. The caller holds e.mu.
func (e *execution) recoveryFor(c *stepCall) recovery {
	switch {
	case e.cancelledIn[c.ctx.Done()]:
		return inCancelledGroup
	case len(e.cancelledIn) > 0:
		return afterCancellation
	case c.goroutine == 0 && c.hasFailedSibling(): // the handler still uses the context of a group that has failed
		return afterFailure
	}
	return e.recoveryOf[c.goroutine]
}

// noteDelivery remembers what a goroutine has received. The caller holds e.mu.
func (e *execution) noteDelivery(c *stepCall) {
	switch {
	case !c.hasSucceeded() && Reason(c.decisive.ErrorReason) == JobCancelled:
		e.cancelledIn[c.ctx.Done()] = true
	case !c.hasSucceeded():
		e.recoveryOf[c.goroutine] = afterFailure
	case c.isWait() && c.recovery == afterFailure:
		e.recoveryOf[c.goroutine] = afterFailureAndWait
	}
}

// noteWithdrawal lets a goroutine undo its work after a sibling's error has cancelled its call. The caller holds e.mu.
func (e *execution) noteWithdrawal(c *stepCall) {
	if !c.hasFailedSibling() {
		return
	}
	if e.recoveryOf[c.goroutine] = afterFailure; c.recovery != noRecovery {
		e.interrupted = cmp.Or(e.interrupted, c.name)
	}
}

// nameInterruptedUndo adds to a handler's final error that a goroutine may not have finished undoing its work.
func (e *execution) nameInterruptedUndo(returned error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.interrupted == "" || !isRecordedFailure(returned) {
		return returned
	}
	const problem = "was cancelled in a goroutine that had received an error; if that goroutine undoes its work, " +
		"give those steps the handler's context instead of the group's, and retry the job"
	return fmt.Errorf("%w; the handler's error was: %w", stepProblem(UndoInterrupted, e.interrupted, problem), returned)
}

func (c *stepCall) isWait() bool {
	return c.kind != kindRun && c.kind != corvov1.StepKind_STEP_KIND_CALL
}

// hasFailedSibling reports whether the error of another step has cancelled the call's context.
func (c *stepCall) hasFailedSibling() bool {
	return c.ctx.Err() != nil && isRecordedFailure(context.Cause(c.ctx))
}

// isSpared reports whether a call goes on although its context has been cancelled.
func (c *stepCall) isSpared() bool {
	if c.recovery == inCancelledGroup {
		return errors.Is(c.ctx.Err(), context.Canceled)
	}
	mayUndo := c.recovery == afterCancellation || (c.recovery == afterFailure && !c.isWait()) ||
		(c.recovery == afterFailureAndWait && c.kind == kindRun)
	return mayUndo && c.hasFailedSibling()
}

// staysOpen reports whether a cancelled wait may be a part of an undo. Its open record lets a retry continue it.
func (c *stepCall) staysOpen() bool {
	return c.recovery != noRecovery && c.isWait() && c.hasFailedSibling()
}

// keepsFailure reports whether a cancelled call returns its own step's error. The caller holds e.mu.
func (e *execution) keepsFailure(c *stepCall) bool {
	r := c.decisive
	return r != nil && !c.hasSucceeded() && !isWithdrawn(r) && (c.hasFailedSibling() || e.cancelledIn[c.ctx.Done()])
}

// sparedContext returns a context like the call's, which is not cancelled if the call is spared.
func (c *stepCall) sparedContext() (_ context.Context, release func()) {
	if c.recovery == noRecovery || !c.isCancellable {
		return c.ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(c.ctx))
	handler, stopTimer := c.e.job.handlerContext, func() {}
	if deadline, ok := c.ctx.Deadline(); ok {
		ctx, stopTimer = context.WithDeadline(ctx, deadline)
	}
	stopHandler := context.AfterFunc(handler, func() { cancel(context.Cause(handler)) })
	stopCall := context.AfterFunc(c.ctx, func() {
		if !c.isSpared() && errors.Is(c.ctx.Err(), context.Canceled) {
			cancel(context.Cause(c.ctx))
		}
	})
	return ctx, func() {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			<-c.ctx.Done() // its timer may fire a moment later, and decides whether the call counts as cancelled
		}
		stopHandler()
		stopCall()
		stopTimer()
		cancel(nil)
	}
}

// awaitRecoveries waits for the goroutines that a cancelled job's handler has left behind, but not for their waits, which may
// have lost a race.
func (e *execution) awaitRecoveries() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hasReturned = true
	for e.outcome == nil && e.mayHaveBranches && len(e.cancelledIn) > 0 &&
		(e.hasRecoveringCall() || time.Since(e.progressAt) < schedulingTime) {
		e.mu.Unlock()
		time.Sleep(branchTime)
		e.mu.Lock()
	}
}

// hasRecoveringCall reports whether a call is worth waiting for after the handler has returned. The caller holds e.mu.
func (e *execution) hasRecoveringCall() bool {
	for c := range e.calls {
		if c.isBusy || c.decisive != nil || (c.recovery != noRecovery && !c.isWait()) {
			return true
		}
	}
	return false
}
