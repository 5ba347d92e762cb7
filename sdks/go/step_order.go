package corvo

// This file decides which waiting call gets its result next. Every execution uses the same order, so a replay sees the same
// winners of races and the same errors as the first execution.
//
// Results are delivered one at a time. Go has no event loop that would say when a goroutine has dealt with its result, so a
// delivery comes with a baton. Its next step call hands it back. The goroutine may also just end, so the baton returns by
// itself after a short time, once a look at the goroutines shows that none of them is computing or waiting for a core.
// A handler with one call at a time never waits for it.
//
// All methods expect the caller to hold the execution's mutex, except for accept.

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

const (
	// batonTime is how long a holder may block before its next call. Most holders call sooner, which saves a look at the goroutines.
	batonTime = 20 * time.Millisecond
	// handoverTime is what remains of that time once another goroutine has called a step. That goroutine may have taken over
	// the holder's work, or may belong to a branch that has nothing to do with it.
	handoverTime = time.Millisecond
	// After this many holders have used up that time, the handler is taken to run a pool, which must not pause at every result.
	handoversMax = 50
	// After this many batons have not come back, the goroutines are taken to just end, and a baton lasts only for handoverTime.
	batonsLostMax = 3
	// If more than this many calls are waiting at that point, a look after each result would be too slow. They still get their
	// results in order, but without a baton.
	narrowFanOutMax = 16
	// branchTime is how long a goroutine gets to reach its next step if nothing says that it has one.
	branchTime = 20 * time.Millisecond
	// schedulingTime is how long a goroutine gets to reach a recorded step that may as well come before or after the others.
	schedulingTime = 100 * time.Millisecond
	// overdueTime is how long a goroutine gets to reach a recorded step, before the code counts as changed.
	overdueTime = time.Second
)

// deliveryOrder is a part of an execution.
type deliveryOrder struct {
	// position is the highest version that the handler has received, and handled the highest that a report has confirmed.
	position, handled uint32
	watchers          map[string][]*stepCall // the calls that wait for an unfinished step, by its name
	// ready has the calls whose steps have finished, sorted by place. The results of inserted steps have a list of their own,
	// because recorded steps may lie behind them.
	ready, readyInserted []*stepCall
	inserting            int             // inserted steps that are busy
	unawaited            map[string]bool // children that the handler has started, and is not waiting for
	offered              *stepCall       // has its turn, and has not yet returned
	batonDueAt           time.Time       // is zero unless a goroutine has the baton
	isBatonOut           bool            // no call has handed the baton back, although its time may be over
	isWideFanOut         bool
	rest                 *restCheck // is nil until the latest delivery needs one
	handlerGoroutine     uint64     // is 0 until that goroutine has called a step
	batonHolder          uint64
	isHandingOver        bool // another goroutine has called a step since the holder got the baton
	handovers            int
	batonsLost           int
	resultAt             time.Time // when the handler last received a result
	progressAt           time.Time // when a call last came, ended its busy time or returned
	ownCalls             int       // the calls from the handler's own goroutine
	// skipped has the overdue steps that a goroutine has stopped waiting for, with the value of ownCalls at that time.
	skipped map[string]int
	// hasWaitedInVain is true once an inserted result or a new step has given up waiting for a busy goroutine.
	hasWaitedInVain bool
}

// restCheck finds out whether the handler's goroutines have come to rest since a delivery.
type restCheck struct {
	startedAt, nextLookAt time.Time
	isLooking, isAtRest   bool
}

// place is where an outcome stands in the order of deliveries.
type place struct{ version, behind uint32 }

// lastPlace is behind every outcome.
var lastPlace = place{math.MaxUint32, math.MaxUint32}

func placeOf(r *corvov1.StepRecord) place {
	switch {
	case isCompleted(r):
		return place{r.FinishedVersion, 0}
	case r.HandledVersion > 0:
		return place{r.ReceivedVersion, r.HandledVersion}
	}
	return place{lastPlace.version, r.FinishedVersion}
}

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.version, other.version), cmp.Compare(p.behind, other.behind))
}

func byPlace(a, b *stepCall) int { return a.place.compare(b.place) }

// arrive notes that the handler has made its next call, which returns the baton or shortens its time.
func (e *execution) arrive(c *stepCall) {
	c.calledAt, c.after = time.Now(), e.position
	e.progressAt = c.calledAt
	if c.goroutine == e.batonHolder || c.goroutine == 0 || e.handovers >= handoversMax {
		e.batonDueAt, e.isBatonOut = time.Time{}, false
	} else if !e.batonDueAt.IsZero() && !e.isHandingOver {
		e.batonDueAt, e.isHandingOver = c.calledAt.Add(handoverTime), true
	}
	if c.goroutine == 0 {
		if e.ownCalls++; e.handlerGoroutine == 0 {
			e.handlerGoroutine = goroutineID()
		}
	}
	if c.goroutine == 0 || len(e.ready) == 0 {
		e.batonsLost, e.isWideFanOut = 0, false
	}
	e.mayHaveBranches = e.mayHaveBranches || c.goroutine != 0 || c.isCancellable
}

// watch makes a call wait for its steps. It starts before they are written, so that no later result can overtake them.
func (e *execution) watch(c *stepCall) {
	e.calls[c], c.decisive = true, nil
	for _, name := range c.names {
		if delete(e.unawaited, name); !c.hasOutcome(e.records.byName[name]) {
			e.watchers[name] = append(e.watchers[name], c)
			c.open++
		}
	}
	if c.open == 0 {
		e.enqueue(c)
	}
}

func (c *stepCall) hasOutcome(r *corvov1.StepRecord) bool {
	return (isFinished(r) && !c.e.rollback.hides(r.FinishedVersion)) || (c.isStart && r != nil)
}

// hasSucceeded reports whether a call that has its outcome returns a result.
func (c *stepCall) hasSucceeded() bool {
	return isCompleted(c.decisive) || (c.isStart && c.decisive.ChildJobId != "")
}

// recordChanged tells the calls that wait for a step if it has the outcome that they need.
func (e *execution) recordChanged(name string) {
	if calls := e.watchers[name]; len(calls) == 0 || !calls[0].hasOutcome(e.records.byName[name]) {
		return
	}
	for _, c := range e.watchers[name] {
		if c.open--; c.open == 0 && e.calls[c] {
			e.enqueue(c)
		}
	}
	delete(e.watchers, name)
}

// enqueue gives a call its place once all of its steps have finished. A step that the handler has cancelled gets none,
// because it waits to be cancelled again.
func (e *execution) enqueue(c *stepCall) {
	c.records = convert.MapList(c.names, func(name string) *corvov1.StepRecord { return e.records.byName[name] })
	c.decisive = slices.MaxFunc(c.records, func(a, b *corvov1.StepRecord) int { return cmp.Compare(weightOf(a), weightOf(b)) })
	if c.place = placeOf(c.decisive); c.isStart && c.hasSucceeded() {
		c.place = place{c.decisive.CreatedVersion, 0}
	}
	switch {
	case c.hasSucceeded() && c.isInserted():
		e.readyInserted = insertByPlace(e.readyInserted, c)
	case c.hasSucceeded() || !isWithdrawn(c.decisive):
		e.ready = insertByPlace(e.ready, c)
	}
}

// weightOf says which record of several decides what a call returns. Among equals, it is the first in the list.
func weightOf(r *corvov1.StepRecord) int64 {
	switch {
	case isCompleted(r):
		return int64(r.FinishedVersion)
	case r.HandledVersion > 0:
		return math.MaxInt64
	case isWithdrawn(r):
		return math.MaxInt64 - 1
	case Reason(r.ErrorReason) == JobCancelled:
		return math.MaxInt64 - 2
	}
	return math.MaxInt64 - 3
}

func insertByPlace(calls []*stepCall, c *stepCall) []*stepCall {
	i, _ := slices.BinarySearchFunc(calls, c, byPlace)
	return slices.Insert(calls, i, c)
}

func (c *stepCall) isInserted() bool { return c.inserted || c.decisive.GetInserted() }

// deliverNext gives a call its turn, or suspends the job, if the time has come. It returns how soon to try again, or 0 if only
// another change can help.
func (e *execution) deliverNext(now time.Time) time.Duration {
	if e.offered == nil && len(e.calls) > 0 && !e.batonDueAt.IsZero() {
		if now.Before(e.batonDueAt) {
			return e.batonDueAt.Sub(now)
		}
		if e.batonDueAt = (time.Time{}); e.isHandingOver {
			e.handovers++
		} else {
			e.batonsLost++
		}
	}
	for e.offered == nil && len(e.calls) > 0 {
		if wait := e.timeForRest(now); wait > 0 {
			return wait
		}
		c, wait := e.takeReady(now)
		switch {
		case c == nil && e.caughtUp != nil:
			if left := e.timeForReplay(now, wait > 0); left > 0 {
				return min(left, cmp.Or(wait, left))
			}
			if e.isCatchingUp() { // the missing records may lie behind the new steps, so their time starts again
				e.isStalled, e.progressAt = true, now
			}
			e.releaseNewSteps()
		case c == nil && (wait > 0 || e.busy > 0):
			return wait
		case c == nil:
			return e.idle(now)
		case !c.isCancelled() || !e.withdraw(c):
			e.offer(c)
		}
	}
	if len(e.calls) > 1 { // starting the timer now keeps that work away from the goroutine that gets the baton
		return batonTime
	}
	return 0
}

// timeForRest returns how long to wait for goroutines that are computing or waiting for a core. That time has passed proves
// nothing on a busy machine, so this check comes before a result overtakes a baton or a recorded step.
func (e *execution) timeForRest(now time.Time) time.Duration {
	isOverdue := e.mayHaveBranches && e.nextExpected() != nil && now.Sub(e.progressAt) >= branchTime
	if (!e.isBatonOut && !isOverdue) || (len(e.ready)+len(e.readyInserted) == 0 && e.caughtUp == nil) {
		return 0
	}
	if e.rest == nil {
		e.rest = &restCheck{startedAt: now}
	}
	check, holder := e.rest, e.batonHolder
	switch {
	case check.isAtRest:
		return 0
	case check.isLooking:
		return overdueTime
	case now.Before(check.nextLookAt):
		return check.nextLookAt.Sub(now)
	}
	handler, waiting, name := e.handlerGoroutine, make(map[uint64]bool), ""
	for c := range e.calls {
		waiting[cmp.Or(c.goroutine, handler)], name = true, c.name
	}
	check.isLooking = true
	go func() {
		isRunning, waited := isBranchRunning(handler, holder, waiting), now.Sub(check.startedAt)
		e.mu.Lock()
		defer e.mu.Unlock()
		check.isLooking, check.isAtRest, check.nextLookAt = false, !isRunning, time.Now().Add(min(waited/2, time.Second))
		if isRunning && waited >= branchTimeMax && e.rest == check && e.outcome == nil {
			const problem = "cannot return in an order that a replay would repeat, because another goroutine has been computing " +
				"outside of steps for %v; move that work into a step"
			e.outcome = outcomeOf(stepProblem(StepChanged, name, fmt.Sprintf(problem, branchTimeMax)))
		}
		e.advance()
	}()
	return overdueTime
}

// takeReady removes and returns the next call that may have its result. If there is none, it says how soon to try again.
func (e *execution) takeReady(now time.Time) (c *stepCall, wait time.Duration) {
	if len(e.ready) > 0 && (len(e.readyInserted) == 0 || byPlace(e.ready[0], e.readyInserted[0]) < 0) {
		c = e.ready[0]
		if c.place.version == lastPlace.version { // a new failure comes last
			if e.busy > 0 {
				return nil, 0
			}
			if c.goroutine != 0 {
				wait = branchTime - now.Sub(e.resultAt)
			}
		}
		if wait = max(wait, e.timeForExpected(c, c.place, now), e.timeForChildren(c, now)); wait == 0 {
			e.ready = e.ready[1:]
			return c, 0
		}
	}
	if len(e.readyInserted) == 0 {
		return nil, wait
	}
	c = e.readyInserted[0]
	if left := schedulingTime - now.Sub(c.calledAt); left > 0 && c.goroutine != 0 && e.isCatchingUp() {
		return nil, min(left, cmp.Or(wait, left)) // other goroutines may be about to take earlier results
	}
	if c.goroutine != 0 { // a step that runs again after a retry is inserted too
		if left := e.timeForSlowBranches(now); left > 0 {
			return nil, min(left, cmp.Or(wait, left))
		}
	}
	// An earlier result is held back. A look at the goroutines can miss its slow branch, so that branch gets its chance first.
	if left := overdueTime/2 - now.Sub(e.progressAt); left > 0 && wait > 0 {
		return nil, min(left, wait)
	}
	e.readyInserted = e.readyInserted[1:]
	return c, 0
}

// timeForReplay returns how long new steps still have to wait although no result can be delivered now. isHeld says that a
// result is waiting for a slower branch.
func (e *execution) timeForReplay(now time.Time, isHeld bool) time.Duration {
	if e.isStalled || (!isHeld && e.nextExpected() == nil) {
		return 0
	}
	patience := schedulingTime
	if isHeld { // a look at the goroutines can miss that branch
		patience = overdueTime / 2
	}
	if left := patience - now.Sub(e.progressAt); left > 0 {
		return left
	}
	return e.timeForSlowBranches(now)
}

// timeForSlowBranches returns how long to wait for goroutines that are busy outside of steps, because they may be on their way
// to results that an earlier execution has received.
func (e *execution) timeForSlowBranches(now time.Time) time.Duration {
	if e.hasWaitedInVain || e.nextExpected() == nil {
		return 0
	}
	left := overdueTime + e.linger() - now.Sub(e.progressAt)
	if e.hasWaitedInVain = left <= 0; e.hasWaitedInVain {
		return 0
	}
	return min(left, e.timeForSiblings(now))
}

// timeForExpected returns how long a call still has to wait for the recorded steps that started before a place.
func (e *execution) timeForExpected(c *stepCall, at place, now time.Time) time.Duration {
	if c.isInserted() {
		return 0
	}
	own, waited := cmp.Or(c.decisive, e.records.byName[c.names[0]]), now.Sub(e.progressAt)
	for r := e.nextExpected(); r != nil && (place{r.AfterVersion, 0}).compare(at) < 0; r = e.nextExpected() {
		wait := overdueTime + e.linger() - waited
		wasEarlier := isFinished(r) && r.FinishedVersion <= own.GetAfterVersion()
		switch {
		case wasEarlier && c.goroutine == 0: // it has been removed or moved
			wait = 0
		case wasEarlier: // or else its goroutine has not been scheduled yet
			wait = schedulingTime - waited
		case e.inserting > 0 || len(e.readyInserted) > 0 || e.caughtUp != nil: // the step may lie behind an inserted one
			wait = overdueTime
		case wait <= 0 && c.goroutine != 0:
			if wait = e.timeForSiblings(now); wait == 0 {
				e.skip(r.Name)
			}
		}
		if wait > 0 {
			return wait
		}
		if !wasEarlier && len(e.ready) > 0 && e.haltForAddedStep(c, now) {
			return overdueTime
		}
		e.expected = e.expected[1:]
	}
	return 0
}

// haltForAddedStep returns true, and halts once no call is busy, if the records that a finished call has waited for in vain
// may lie behind an added wait or call.
func (e *execution) haltForAddedStep(held *stepCall, now time.Time) bool {
	blockers := e.findBlockers(held)
	// The result that is held back may be the only limit of a wait, so the job is suspended only for steps that end by themselves.
	endsByItself := func(r *corvov1.StepRecord) bool { return !isFinished(r) && len(r.Signals) == 0 && r.Question == "" }
	switch {
	case len(blockers) == 0 || e.busy > 0:
	case slices.ContainsFunc(blockers, endsByItself):
		e.suspend(now)
	default:
		const problem = "is new and has not completed, so its branch could lose a race that it had won; " +
			"put it behind Patched, and restore any steps that you have removed or renamed"
		e.outcome = outcomeOf(stepProblem(StepChanged, blockers[0].Name, problem))
	}
	return len(blockers) > 0
}

// findBlockers returns the inserted waits and calls that may keep a branch from winning a race against this call again.
func (e *execution) findBlockers(held *stepCall) (blockers []*corvov1.StepRecord) {
	if e.rollback != nil || Reason(held.decisive.GetErrorReason()) == JobCancelled {
		return nil
	}
	for c := range e.calls {
		for _, name := range c.names {
			if r := e.records.byName[name]; c != held && r.GetInserted() && r.Kind != kindRun &&
				!isCompleted(r) && !isWithdrawn(r) && r.HandledVersion == 0 {
				blockers = append(blockers, r)
			}
		}
	}
	if len(blockers) == 0 {
		return nil
	}
	start := held.decisive.GetAfterVersion()
	for _, r := range e.records.byName { // other calls may already have removed them from e.expected
		isMissing := !e.used[r.Name] && !isWithdrawn(r) && Reason(r.ErrorReason) != BranchAbandoned
		if isMissing && r.AfterVersion > start && (place{r.AfterVersion, 0}).compare(held.place) < 0 {
			return blockers
		}
	}
	return nil
}

// timeForChildren returns how long a call still has to wait for a goroutine that may be about to take an earlier result from
// Child.Result. Such a call has no record, which would show that it is coming.
func (e *execution) timeForChildren(c *stepCall, now time.Time) (wait time.Duration) {
	if c.goroutine == 0 || c.isStart || c.isInserted() || len(e.unawaited) > scanMax {
		return 0
	}
	for name := range e.unawaited {
		if r := e.records.byName[name]; isFinished(r) && placeOf(r).compare(c.place) < 0 {
			patience := 2 * batonTime
			if e.wasReceived(r) {
				patience = overdueTime + e.linger()
			}
			if wait = max(wait, patience-now.Sub(c.calledAt)); wait == 0 && e.wasReceived(r) {
				delete(e.unawaited, name)
			}
		}
	}
	return wait
}

func (e *execution) skip(name string) {
	if e.skipped == nil {
		e.skipped = make(map[string]int)
	}
	e.skipped[name] = e.ownCalls
}

// wasLeftBehind reports whether the handler has gone on without a branch that was only slow. The branch had reached this step
// before another one got its result, so a race between the two may now have another winner.
func (e *execution) wasLeftBehind(c *stepCall, name string) bool {
	ownCalls, wasSkipped := e.skipped[name]
	return wasSkipped && c.goroutine != 0 && (e.ownCalls > ownCalls || c.isCancelled())
}

func (e *execution) offer(c *stepCall) {
	e.offered = c
	c.turn <- nil
}

// accept completes a delivery just before the call returns, and starts the baton's time.
func (c *stepCall) accept() {
	e, r := c.e, c.decisive
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.calls, c)
	if !c.hasSucceeded() {
		e.noteSetback(c, false)
	}
	e.offered, e.progressAt = nil, time.Now()
	switch {
	case c.hasSucceeded():
		e.position, e.resultAt = max(e.position, c.place.version), e.progressAt
		if c.isStart {
			e.unawaited[c.name] = true
		}
	case r.HandledVersion > 0:
		e.position = max(e.position, r.HandledVersion)
	default:
		e.reports = append(e.reports, &corvov1.StepWrite{Name: r.Name, AfterVersion: e.position, Handled: true})
	}
	lasts := batonTime
	if e.batonsLost >= batonsLostMax {
		lasts, e.isWideFanOut = handoverTime, e.isWideFanOut || len(e.calls) > narrowFanOutMax
	}
	if e.rest, e.isBatonOut = nil, !e.isWideFanOut; e.isBatonOut {
		e.batonDueAt, e.batonHolder, e.isHandingOver = e.progressAt.Add(lasts), c.goroutine, false
	}
	e.advance()
}
