// Package steps runs a handler that uses durable steps. It has the loop of conformance/sdks/STEPS.md, and knows neither the
// types of results nor what a handler's errors mean.
//
//   - execution.go has the loop, which gives the branches their turns and stops them
//   - branch.go has the calls that a branch makes, and the mistakes that it can make
//   - updates.go turns the calls into updates, and applies the server's replies
//   - stay.go decides how long a job that waits stays on its worker
//   - link.go sends the updates of a worker's jobs
//   - spans.go reports functions, children and waits to tracing middleware
//   - cache.go keeps records between the executions of a job
//
// The handler stays on the worker's goroutine, and the loop has a goroutine of its own. A plain job has no execution at all.
package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	// outcomeDelay is how long an outcome waits for the handler's next call, with which it could share a commit.
	outcomeDelay = 20 * time.Millisecond
	// turnTimeMax is how long a branch of a group may keep the others waiting.
	turnTimeMax = time.Minute
)

// ErrInterrupted is corvo.ErrInterrupted.
var ErrInterrupted = errors.New("corvo: the handler is interrupted and will run again if its job continues; return this error")

// misfitAdvice fits both an old worker during a deploy, and new code that has broken its jobs.
const misfitAdvice = "this is expected while workers of two versions run; " +
	"if no worker can continue the job, deploy code that fits its steps, and guard changes with corvo.Patched"

// Misfit is the error of an execution whose records do not fit the handler's code. Its job is handed back.
type Misfit struct{ error }

// Job is the leased job of an execution.
type Job struct {
	ID    string
	Fence uint64
	// Cursor is empty if the job had no steps when it was fetched.
	Cursor string
	// HasTimeLimit is true if the job or its handler limits how long an attempt may run.
	HasTimeLimit bool
	// Context is the handler's context. Cancelling it aborts the running functions.
	Context context.Context
	Cancel  context.CancelCauseFunc
	Host
}

// Host is what an execution needs from the attempt that it belongs to.
type Host interface {
	// FlushOutput waits until the server has the job's output so far.
	FlushOutput(context.Context)
	// LimitReports returns what a suspension reports to the job's limits.
	LimitReports() []*corvov1.LimitReport
	// Suspended, Parked and Lose say that the lease has ended, so that the attempt has nothing to report.
	Suspended()
	Parked(mistake error)
	Lose()
	// Unwinding says that the handler's calls now return ErrInterrupted, so that it should return soon.
	Unwinding()
	// IsOrdinary reports whether an error is neither a failed step nor a decision, so that it may not come again.
	IsOrdinary(error) bool
}

// Execution is one run of a handler from the top.
type Execution struct {
	// Root is the branch of the handler itself.
	Root *Branch

	job  Job
	link *Link
	// lease is cancelled when the job can no longer record steps. Unlike the handler's context, it outlasts a request to stop.
	lease    context.Context
	endLease context.CancelFunc
	done     chan struct{} // is closed when the loop has ended

	// mu guards the following fields and all branches. The loop releases it only to wait, or to call the server or the host.
	mu      sync.Mutex
	changed sync.Cond
	alarm   *time.Timer // signals changed

	history   *history
	unreached map[string]*Record
	used      map[string]bool   // the names of the calls so far
	patches   map[string]bool   // the answers of Patched
	markers   map[string]*Start // the markers that Patched has queued, by their first names

	branches []*Branch
	turn     *Branch // is running its own code
	turnAt   time.Time
	ready    []func()         // begin a branch or resume one, in order
	due      []*call          // have their outcomes, and are sorted by the number of the last
	blocked  map[string]*call // by the name of each record that has no outcome yet
	running  int              // functions
	stay     stay
	outbox
	tracing

	returned    error // by the handler
	hasFailed   bool  // a branch has returned an ordinary error, which explains unreached records better than other code does
	halt        error // is why the execution stops before the handler has ended
	mistake     error
	isSuspended bool
	isOver      bool // calls return ErrInterrupted at once
	refusals    int  // how often they have done so
}

// NewExecution returns an execution in which the handler has the turn. Call Start, then the handler, and then End.
func (l *Link) NewExecution(job Job) *Execution {
	e := &Execution{
		job: job, link: l, history: newHistory(job.ID), done: make(chan struct{}),
		unreached: make(map[string]*Record), used: make(map[string]bool), patches: make(map[string]bool), blocked: make(map[string]*call),
		markers: make(map[string]*Start),
	}
	if job.Cursor != "" {
		e.history = l.cache.take(job.ID)
	}
	e.lease, e.endLease = context.WithCancel(l.worker.Over)
	e.changed.L = &e.mu
	e.Root = e.newBranch("")
	e.giveTurn(e.Root)
	return e
}

// Start reads the job's records and starts the loop. It returns false if the handler should not be called.
func (e *Execution) Start() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	startedAt := time.Now()
	if e.history.cursor != e.job.Cursor {
		e.send(new(corvov1.StepUpdate)) // unlike a read, an update shares its request with other jobs
	}
	for name, record := range e.history.byName {
		if record.Kind != corvov1.StepKind_STEP_KIND_PATCH {
			e.unreached[name] = record
		}
	}
	go e.run(startedAt)
	return e.halt == nil
}

// End says that the handler has returned, and waits until its outcomes are recorded. Unless [Execution.Halt] then returns an
// error, the handler's own end counts.
func (e *Execution) End(returned error) {
	e.mu.Lock()
	e.returned = returned
	e.Root.end(returned)
	e.mu.Unlock()
	<-e.done
	e.endLease()
}

// Halt returns why the execution has stopped, or nil. ErrInterrupted means that the job itself has not failed. hasRun says
// whether a function has ended in this execution.
func (e *Execution) Halt() (hasRun bool, _ error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.hasRun, cmp.Or(e.mistake, e.halt)
}

// IsReplaying reports whether the handler has yet to reach a record.
func (e *Execution) IsReplaying() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.unreached) > 0
}

// Lose stops an execution whose lease has ended.
func (e *Execution) Lose() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.endLease()
	e.stop(ErrInterrupted)
}

// Skip stops an execution whose handler was not called, so that its records need not be reached. Halt then returns why.
func (e *Execution) Skip(why error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stop(why)
}

// BeforeCommit waits until the outcomes that the handler has seen are recorded. It fails if the handler must not commit.
func (e *Execution) BeforeCommit(endsJob bool) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if endsJob && len(e.unreached) > 0 {
		e.stop(e.historyChanged("has finished the job with a commit"))
	}
	for e.halt == nil && (len(e.finishes) > 0 || e.sending != nil) {
		e.changed.Wait()
	}
	if e.halt != nil {
		return ErrInterrupted
	}
	return nil
}

func (e *Execution) run(startedAt time.Time) {
	defer close(e.done)
	e.mu.Lock()
	defer e.mu.Unlock()
	mayStay := len(e.history.byName) >= stayRecordsMin && !e.job.HasTimeLimit
	e.takeTurns() // the replay
	if mayStay {
		e.stay = newStay(time.Since(startedAt))
	}
	e.loop()
	e.recordLastOutcomes()
	e.isOver = true
	if e.halt != nil || e.returned != nil { // the job may come back
		e.link.cache.put(e.history)
	}
	if e.mistake != nil {
		e.park()
	} else if e.isSuspended {
		e.unlocked(e.job.Suspended)
	}
	e.unwind()
	if e.alarm != nil {
		e.alarm.Stop()
	}
}

// loop runs until the handler has ended or the execution has to stop.
func (e *Execution) loop() {
	for e.takeTurns(); e.halt == nil; e.takeTurns() {
		isAskedToStop := e.job.Context.Err() != nil
		switch {
		case len(e.unreached) > 0 && !isAskedToStop:
			e.stop(e.historyChanged(e.whatHappened()))
		case len(e.unreached) == 0 && e.Root.hasEnded:
			if len(e.starts) > 0 { // a patch or a group has no record yet
				e.update()
			}
			return
		case isAskedToStop || e.link.worker.Stopping.Err() != nil:
			e.stop(ErrInterrupted)
		case e.needsUpdate():
			e.update()
			if pause := e.stay.pause(e.turnAt); pause > 0 && e.halt == nil && e.isIdle() {
				e.waitAtMost(pause)
			}
		default:
			e.changed.Wait()
		}
	}
}

// takeTurns lets one branch run at a time, until none can move or the execution has to stop.
func (e *Execution) takeTurns() {
	for e.halt == nil || e.isOver {
		switch {
		case e.turn != nil:
			e.watchTurn()
		case len(e.ready) > 0:
			next := e.ready[0]
			e.ready = e.ready[1:]
			next()
		case len(e.due) > 0:
			next := e.due[0]
			e.due = e.due[1:]
			next.resume()
		default:
			return
		}
	}
}

func (e *Execution) giveTurn(b *Branch) { e.turn, e.turnAt = b, time.Now() }

// watchTurn waits for a change while a branch runs its own code, or deals with a branch that is slow.
func (e *Execution) watchTurn() {
	held := time.Since(e.turnAt)
	hasOutcomes, isInGroup := len(e.finishes) > 0 && !e.isOver, e.turn != e.Root
	switch {
	case hasOutcomes && held >= outcomeDelay:
		e.send(new(corvov1.StepUpdate))
		e.hasNews = true // the reply may have shown that a function can run again
	case hasOutcomes:
		e.waitAtMost(outcomeDelay - held)
	case isInGroup && held >= turnTimeMax:
		e.stop(fmt.Errorf("BRANCH_BLOCKED: the branch %q has run for %v without making a call, and no other branch can move meanwhile; "+
			"move slow work into a step, and do not wait for a lock or a channel of another branch", e.turn.path, turnTimeMax))
		e.turn = nil // unwinding the others may free it
	case isInGroup:
		e.waitAtMost(turnTimeMax - held)
	default:
		e.changed.Wait()
	}
}

func (e *Execution) waitAtMost(d time.Duration) {
	if e.alarm == nil {
		e.alarm = time.AfterFunc(d, func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.changed.Broadcast()
		})
	}
	e.alarm.Reset(d)
	e.changed.Wait()
}

func (e *Execution) unlocked(do func()) {
	e.mu.Unlock()
	defer e.mu.Lock()
	do()
}

// stop ends the loop. The first reason is kept.
func (e *Execution) stop(why error) {
	e.halt = cmp.Or(e.halt, why)
	e.changed.Broadcast()
}

// recordLastOutcomes lets the running functions end, and sends their outcomes.
func (e *Execution) recordLastOutcomes() {
	for e.mistake == nil && e.lease.Err() == nil && (e.running > 0 || len(e.finishes) > 0) {
		if len(e.finishes) > 0 {
			e.send(new(corvov1.StepUpdate))
		} else {
			e.changed.Wait()
		}
	}
}

// unwind interrupts the blocked branches in turns, so that their deferred calls run, and waits until the handler has returned.
func (e *Execution) unwind() {
	if e.halt == nil {
		return
	}
	e.unlocked(e.job.Unwinding)
	for e.running > 0 { // they have been aborted, and the job keeps its slot for them
		e.changed.Wait()
	}
	for _, b := range e.branches {
		if b.open != nil && b.open.group == nil { // a group ends with its branches
			e.ready = append(e.ready, b.open.resume)
		}
	}
	for e.takeTurns(); !e.Root.hasEnded; e.takeTurns() {
		e.changed.Wait()
	}
}

// whatHappened says what the handler did when no branch could move.
func (e *Execution) whatHappened() string {
	switch {
	case e.returned != nil:
		return fmt.Sprintf("returned %q", e.returned.Error())
	case e.Root.hasEnded:
		return "returned"
	}
	for _, start := range e.starts {
		if e.history.byName[start.Name] == nil {
			return fmt.Sprintf("called %q", start.Name)
		}
	}
	return fmt.Sprintf("is waiting for %q", e.Root.open.name)
}

func (e *Execution) historyChanged(instead string) error {
	first := slices.MinFunc(slices.Collect(maps.Values(e.unreached)), func(a, b *Record) int {
		return cmp.Compare(a.CreatedVersion, b.CreatedVersion)
	})
	err := fmt.Errorf("HISTORY_CHANGED: the job has recorded %q, but the handler %s before it got there; %s",
		first.Name, instead, misfitAdvice)
	if e.hasFailed {
		return err
	}
	return &Misfit{err}
}
