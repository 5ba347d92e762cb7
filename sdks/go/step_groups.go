package corvo

// This file notices when an errgroup may have kept a goroutine from undoing its work. The group cancels its context with the
// first error as the cause, and no step runs on that context afterwards. See "Abandoned branches" in conformance/sdks/STEPS.md.

import (
	"context"
	"fmt"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// groups is a part of an execution, whose mutex guards it.
type groups struct {
	setbacks  map[uint64]setback // by goroutine
	abandoned *stepCall          // the first cancelled call that may have been part of an undo
}

// setback says which errors a goroutine may be reacting to.
type setback struct {
	ctx          context.Context // of its latest call that has returned a step's error or a group's cancellation
	wasCancelled bool            // that call has returned the cancellation
	isInChild    bool            // a goroutine that it has started has made such a call
}

// hasFailedGroup reports whether a context was cancelled because of a step's error.
func hasFailedGroup(ctx context.Context) bool {
	return ctx != nil && isRecordedFailure(context.Cause(ctx))
}

// followsError reports whether a new call comes after an error in a goroutine that its caller has started. The handler's own
// goroutine outlives its groups, so only the error counts that has cancelled the call. The caller holds e.mu.
func (e *execution) followsError(c *stepCall) bool {
	return e.setbacks[c.goroutine].isInChild || (c.goroutine == 0 && c.isCancelled())
}

// noteSetback runs on the goroutine of a call that is about to return a step's error, or else its group's cancellation. The
// caller holds e.mu.
func (e *execution) noteSetback(c *stepCall, isCancelled bool) {
	parent := parentGoroutineID()
	if isCancelled && e.abandoned == nil && e.mayBeUndo(c, parent) {
		e.abandoned = c
	}
	if e.setbacks == nil {
		e.setbacks = make(map[uint64]setback)
	}
	ofParent := e.setbacks[parent]
	ofParent.isInChild = true
	e.setbacks[parent], e.setbacks[c.goroutine] = ofParent, setback{ctx: c.ctx, wasCancelled: isCancelled}
}

// mayBeUndo reports whether an error had reached a call's branch before the call. The caller holds e.mu.
func (e *execution) mayBeUndo(c *stepCall, parent uint64) bool {
	own := e.setbacks[c.goroutine]
	if c.goroutine == 0 {
		return c.followsError || hasFailedGroup(own.ctx)
	}
	return own.ctx != nil || c.followsError || hasFailedGroup(e.setbacks[parent].ctx)
}

// abandonment returns the outcome that replaces the handler's own if an undo may be missing, and otherwise nil. A handler that
// is only pausing comes here again in its next execution. The caller holds e.mu.
func (e *execution) abandonment(own *outcome) *outcome {
	isPausing := own.kind == outcomeSnooze || own.kind == outcomeRelease || e.job.handlerContext.Err() != nil
	if e.abandoned == nil || e.outcome != nil || isPausing {
		return nil
	}
	const problem = "was cancelled through its context after an error in another goroutine, so some work may not have been undone; " +
		"pass context.WithoutCancel(ctx) to steps that undo work, or undo it after Wait with the handler's context; the error was: %v"
	return misuse(BranchAbandoned, e.abandoned.name, fmt.Sprintf(problem, context.Cause(e.abandoned.ctx)))
}

// recordAbandonment stores a failed step, which the server treats like any undo that did not complete.
func (e *execution) recordAbandonment(o *outcome) {
	name := e.abandoned.name
	if e.record(name) != nil {
		name = fmt.Sprintf("after-%.60s", name)
	}
	if e.record(name) == nil && !e.job.isAcknowledged() {
		run := &corvov1.StepOutcome{Error: fit(o.Error()), ErrorReason: string(BranchAbandoned)}
		_ = e.tryWrite(&corvov1.StepWrite{Name: name, Inserted: true, Uncancellable: true, Run: run}) // the attempt fails in any case
	}
}
