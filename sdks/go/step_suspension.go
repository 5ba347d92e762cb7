package corvo

// This file suspends a job whose handler can only wait.
//
// A goroutine may still be on its way to a step, which could be the very step that the job is waiting for. A handler that
// shows no sign of goroutines is suspended at once, and any other after a short time. If a goroutine then calls a step after
// all, the server wakes the job and makes it linger next time. That does not work if ErrSuspended makes an errgroup cancel
// the goroutine, so a wait with a derived context also waits for its sibling goroutines.

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// branchTimeMax is how long an execution waits for a goroutine that is known to be at work.
const branchTimeMax = 30 * time.Second

// idleState is a part of an execution, whose mutex guards it.
type idleState struct {
	// mayHaveBranches is true once a step was called from another goroutine or with a derived context.
	mayHaveBranches bool
	readAt          time.Time
	// siblings is what the latest look at the goroutines has shown, which was started at lookedAt.
	siblings  siblingState
	lookedAt  time.Time
	isLooking bool

	suspendedAt time.Time
	unwound     map[uint64]bool // the goroutines that have received ErrSuspended
	lateness    time.Duration   // of the first call after the suspension
	isSuspended bool            // the suspension has been sent
}

// idle is called when calls wait, none is busy and none has a result. It returns how soon to call it again, or 0 if it has
// ended the wait. The caller holds e.mu.
func (e *execution) idle(now time.Time) time.Duration {
	waited := now.Sub(e.progressAt)
	if e.mayHaveBranches && waited < branchTime {
		return branchTime - waited
	}
	wait := e.linger() - waited
	var withdrawn, inGroup *stepCall
	for c := range e.calls {
		wait = max(wait, e.timeForExpected(c, lastPlace, now))
		if c.isCancellable && c.goroutine != 0 {
			inGroup = c
		}
		if c.decisive != nil && (withdrawn == nil || byPlace(c, withdrawn) < 0) {
			withdrawn = c
		}
	}
	if withdrawn != nil {
		if wait = e.timeForCancellation(withdrawn, waited); wait == 0 {
			return batonTime
		}
	} else if wait == 0 && inGroup != nil && (e.rollback == nil || e.rollback.lacksUndo()) {
		if wait = e.timeForSiblings(now); wait == 0 && e.siblings == siblingsAtWork && e.lookedAt.After(e.progressAt) {
			const problem = "cannot suspend the job, because that would cancel a goroutine that has been busy outside of steps for %v; " +
				"move its work into a step, or wait for the goroutines with a sync.WaitGroup and the handler's context"
			e.outcome = outcomeOf(stepProblem(CannotSuspend, inGroup.name, fmt.Sprintf(problem, branchTimeMax)))
			return 0
		}
	}
	if wait == 0 {
		e.suspend(now)
		return 0
	}
	// The job keeps its lease for now, so nothing else would tell it that a wait is over.
	interval := min(max(waited/2, branchTime), time.Second)
	if waited > 2*branchTime && now.Sub(e.readAt) >= interval {
		e.readAt = now
		e.startReading()
	}
	return min(wait, interval)
}

// timeForCancellation returns how long the handler still has to cancel a step that it has cancelled in an earlier execution.
// When that time is over, it ends the call or halts the execution. The caller holds e.mu.
func (e *execution) timeForCancellation(c *stepCall, waited time.Duration) time.Duration {
	_, hasDeadline := c.ctx.Deadline()
	switch {
	case hasDeadline: // a replay need not wait for it again
		e.drop(c, context.DeadlineExceeded)
		e.progressAt = time.Now()
	case c.isCancellable && waited < branchTimeMax:
		return branchTimeMax - waited
	case !e.haltForAddedStep(c, time.Now()):
		e.offer(c)
	}
	return 0
}

// timeForSiblings returns how long to wait for goroutines that were started like those that wait, and are still doing
// something else. The caller holds e.mu.
func (e *execution) timeForSiblings(now time.Time) time.Duration {
	waited, isCurrent := now.Sub(e.progressAt), e.lookedAt.After(e.progressAt)
	interval := min(max(waited/2, branchTime), time.Second)
	switch {
	case e.isLooking:
		return interval
	case isCurrent && e.lookedAt.Sub(e.progressAt) >= branchTimeMax:
		return 0
	case isCurrent && (e.siblings == siblingsIdle || (e.siblings == siblingsUnknown && waited >= overdueTime)):
		return 0
	case isCurrent && now.Sub(e.lookedAt) < interval:
		return interval - now.Sub(e.lookedAt)
	}
	var waiting []uint64
	for c := range e.calls {
		waiting = append(waiting, c.goroutine)
	}
	e.isLooking, e.lookedAt = true, now
	go func() {
		state := stateOfSiblings(waiting)
		e.mu.Lock()
		defer e.mu.Unlock()
		e.isLooking, e.siblings = false, state
		e.advance()
	}()
	return interval
}

// suspend halts the execution until enough steps have finished that one of the waiting calls may be able to continue. The
// caller holds e.mu.
func (e *execution) suspend(now time.Time) {
	if e.rollback != nil {
		e.outcome = replayOver
		return
	}
	open, fewest := make(map[string]bool), math.MaxInt
	for c := range e.calls {
		for _, name := range c.names {
			if !isFinished(e.records.byName[name]) {
				open[name] = true
			}
		}
		if c.open > 0 {
			fewest = min(fewest, c.open)
		}
	}
	update := &corvov1.StepUpdate{
		JobId: e.job.ID, Fence: e.job.Fence, Cursor: e.records.cursor,
		Steps:   slices.DeleteFunc(e.reports, func(write *corvov1.StepWrite) bool { return !write.Cancel }),
		Suspend: &corvov1.Suspension{Steps: slices.Sorted(maps.Keys(open)), Count: uint32(fewest)},
	}
	e.reports, e.suspendedAt = nil, now
	if e.outcome = e.undecidedPatch(); e.outcome == nil {
		e.outcome = &outcome{kind: outcomeSuspend, cause: ErrSuspended, suspension: update}
	}
}

// noteUnwound remembers that a goroutine gets the error of the halt. If it calls another step, it has ignored that error.
func (e *execution) noteUnwound(c *stepCall) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.unwound == nil {
		e.unwound = make(map[uint64]bool)
	}
	e.unwound[c.goroutine] = true
}

// noteLateCall reports the first call that comes too late for a suspension. The caller holds e.mu.
func (e *execution) noteLateCall(c *stepCall) {
	if e.outcome.suspension == nil || e.unwound[c.goroutine] || e.lateness > 0 {
		return
	}
	if e.lateness = max(time.Since(e.suspendedAt), time.Millisecond); e.isSuspended {
		w, update := e.job.worker, &corvov1.StepUpdate{JobId: e.job.ID, Fence: e.job.Fence, LateMs: e.lateMs()}
		go func() {
			e.reporting.Lock()
			defer e.reporting.Unlock()
			_, _ = w.updateSteps(w.inner.Over, update) // it fails if the job has been woken since
		}()
	}
}

func (e *execution) lateMs() uint32 { return uint32(core.Milliseconds(min(e.lateness, time.Hour))) }

// sendSuspension gives up a job's lease until the steps that it waits for have finished.
func (w *Worker) sendSuspension(d *Delivery, o *outcome) *Error {
	e, update := d.currentExecution(), o.suspension
	e.reporting.Lock()
	defer e.reporting.Unlock()
	e.mu.Lock()
	e.isSuspended, update.LateMs = true, e.lateMs()
	e.mu.Unlock()
	limits, _ := encodeLimitReports(d.limitReports(o)) // Charge has checked them
	update.Suspend = &corvov1.Suspension{Steps: update.Suspend.Steps, Count: update.Suspend.Count, Limits: limits}
	if _, err := w.updateSteps(w.inner.Over, update); err != nil && core.StepAction(err) != actionLeaseLost {
		return err // a suspension whose response was lost has already released the lease
	}
	return nil
}

// suspend reports the outcome of a job that has to wait.
func (w *Worker) suspend(d *Delivery, o *outcome) {
	if err := w.sendSuspension(d, o); err != nil {
		w.fail(d, outcomeOf(fmt.Errorf("cannot suspend the job: %w", err)))
		return
	}
	w.inner.Forget(&d.leased)
	w.emit(WorkerEvent{Type: EventSuspended, Job: d})
}

// endContext cancels the context of a handler that has returned. After a suspension, a goroutine that the handler has left
// behind first gets the time to reach its step, because the job may be waiting for just that step.
func (d *Delivery) endContext(o *outcome) {
	if cancel := d.leased.Cancel; o != nil && o.kind == outcomeSuspend {
		time.AfterFunc(branchTimeMax, func() { cancel(nil) })
	} else {
		cancel(nil)
	}
}
