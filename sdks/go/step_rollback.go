package corvo

// This file runs a job that is rolling back. It replays the handler only to collect the undos of its steps, and runs those
// once that execution has halted. The rules are in conformance/sdks/STEPS.md, under "Rollback".

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	rollbackName = "~rollback"
	undoSuffix   = "~undo"
	// missingUndoTime is how much longer a rollback waits for slow goroutines while it lacks an undo.
	missingUndoTime = 5 * time.Second
)

// UndoRun is the argument of an undo. Its Key is the undo's own idempotency key. T is the type of the step's result.
type UndoRun[T any] struct {
	*StepRun
	// OriginalKey is the Key of the step to undo.
	OriginalKey string
	// Completed is false if that step has failed or was interrupted, so that its action may or may not have happened.
	Completed bool
	// Result is the step's result, or the zero value unless the step has completed.
	Result T
	// ChildID and Payload are set if the step has enqueued a child. Payload is the value that the handler has passed.
	ChildID string
	Payload Payload
}

// UndoOption is the option that [WithUndo] returns. It is both a [StepOption] and an [EnqueueOption].
type UndoOption struct {
	accepts reflect.Type
	do      func(context.Context, UndoRun[reflect.Value]) error
}

// WithUndo sets a function that reverses a step if the job fails for good or is cancelled, even if this step is the one that
// has failed. Pass it directly to [Step], [Call], [Start] or [CallAll], where it applies to each child. The step's result must
// be assignable to T. Otherwise the step does not run, and the job fails for good with [InvalidArgument].
//
// The undo of a call does not run for a child that has rolled back with its own undos. If the child's step voids a charge and
// the call's undo refunds it, only one of them runs.
//
// Undos run after the handler has returned and its children have stopped, one at a time and latest first. Use the context that
// the undo receives, and nothing that the handler closes with defer. Each undo is recorded as the step "NAME~undo", has its
// step's timeout and the job's attempts, and cannot call other steps. If one fails for good, the job is dead, and a retry
// continues with that undo.
func WithUndo[T any](undo func(ctx context.Context, undo *UndoRun[T]) error) UndoOption {
	if undo == nil {
		return UndoOption{}
	}
	return UndoOption{reflect.TypeFor[T](), func(ctx context.Context, u UndoRun[reflect.Value]) error {
		typed := &UndoRun[T]{StepRun: u.StepRun, OriginalKey: u.OriginalKey, Completed: u.Completed, ChildID: u.ChildID, Payload: u.Payload}
		if u.Completed {
			reflect.ValueOf(&typed.Result).Elem().Set(u.Result)
		}
		return undo(ctx, typed)
	}}
}

func (o UndoOption) applyToStep(s *StepRun) {
	s.call.undo = &declaredUndo{UndoOption: o, resultType: s.resultType}
}

func (UndoOption) applyToJob(*corvov1.EnqueueRequest) error {
	return invalid("options", "can have WithUndo only if you pass it directly to Step, Call, CallAll or Start")
}

// declaredUndo is the undo of one call, with what it needs to know about that call.
type declaredUndo struct {
	UndoOption
	resultType reflect.Type
	timeout    *time.Duration
	payloads   []Payload // of the children, in the order of the call's names
}

// checkUndo returns an outcome if the call has an undo that could never run.
func (c *stepCall) checkUndo() *outcome {
	switch u := c.undo; {
	case u == nil:
	case u.do == nil:
		return misuse(InvalidArgument, c.name, "has a nil undo; pass a function to WithUndo")
	case !u.resultType.AssignableTo(u.accepts):
		const problem = "has a result of type %v, but its undo expects %v; give the undo a *corvo.UndoRun[%[1]v]"
		return misuse(InvalidArgument, c.name, fmt.Sprintf(problem, u.resultType, u.accepts))
	}
	return nil
}

// undoKey returns the key that declares the undo of one of the call's steps, or an empty string if it has none.
func (c *stepCall) undoKey(name string) string {
	if c.undo == nil {
		return ""
	}
	return c.e.stepKey(name)
}

// collectUndos notes that a call has reached its records. It returns the writes for undos that the server does not know yet.
// The caller holds e.mu.
func (e *execution) collectUndos(c *stepCall) (writes []*corvov1.StepWrite) {
	for _, name := range c.names {
		if e.rollback != nil {
			e.rollback.reached[name] = c
			delete(e.rollback.missing, name)
		}
		if r := e.records.byName[name]; c.undo != nil && r.GetKind() == c.kind && r.UndoKey == "" && (isFinished(r) || c.kind == kindCall) {
			writes = append(writes, &corvov1.StepWrite{Name: name, UndoKey: e.stepKey(name)})
		}
	}
	return writes
}

// rollback is a part of an execution, whose mutex guards it.
type rollback struct {
	start      *corvov1.StepRecord
	reached    map[string]*stepCall
	missing    map[string]bool // the steps to undo that the handler has not reached
	obstacle   error           // the first error that may have kept the handler from reaching a step
	hasStarted atomic.Bool     // the replay is over
}

// replayOver halts the replay of a rollback. It becomes the attempt's outcome only if the handler does not return.
var replayOver = &outcome{kind: outcomeFail, cause: fmt.Errorf("the handler must return so that its undos can run: %w", ErrSuspended)}

// findRollback returns nil unless the job is rolling back. The caller holds e.mu.
func (e *execution) findRollback() *rollback {
	start := e.records.byName[rollbackName]
	if start.GetKind() != corvov1.StepKind_STEP_KIND_ROLLBACK {
		return nil
	}
	r := &rollback{start: start, reached: make(map[string]*stepCall), missing: make(map[string]bool)}
	for _, record := range e.stepsToUndo() {
		r.missing[record.Name] = true
	}
	return r
}

// currentRollback returns nil unless the job is rolling back.
func (d *Delivery) currentRollback() *rollback {
	if d.stepsCursor != "" {
		if e := d.currentExecution(); e != nil {
			return e.rollback
		}
	}
	return nil
}

// These three methods can be called on a nil rollback.

func (r *rollback) hides(version uint32) bool { return r != nil && version >= r.start.CreatedVersion }
func (r *rollback) lacksUndo() bool           { return r != nil && len(r.missing) > 0 }
func (r *rollback) isCollecting() bool        { return r != nil && !r.hasStarted.Load() }

// linger returns the extra time for goroutines that are busy outside of steps. The caller holds e.mu.
func (e *execution) linger() time.Duration {
	if e.rollback.lacksUndo() {
		return e.records.linger + missingUndoTime
	}
	return e.records.linger
}

// stepsToUndo returns the records whose undos have not completed, latest first. The caller holds e.mu.
func (e *execution) stepsToUndo() (records []*corvov1.StepRecord) {
	for name, r := range e.records.byName {
		if r.UndoKey != "" && !isCompleted(e.records.byName[name+undoSuffix]) {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b *corvov1.StepRecord) int { return cmp.Compare(b.CreatedVersion, a.CreatedVersion) })
	return records
}

// park turns a call that has failed into a wait that lasts until the replay is over, because other goroutines may still reach
// their undos.
func (c *stepCall) park(problem *outcome) {
	e := c.e
	e.mu.Lock()
	if delete(e.calls, c); e.offered == c {
		e.offered = nil
	}
	e.rollback.obstacle, e.progressAt = cmp.Or(e.rollback.obstacle, error(problem)), time.Now()
	e.calls[&stepCall{e: e, name: c.name, names: []string{c.name}, goroutine: c.goroutine}] = true
	e.advance()
	e.mu.Unlock()
	<-e.drained
}

// withRollback returns a handler that replays do, and then runs the undos.
func withRollback(do HandlerFunc) HandlerFunc {
	return func(ctx context.Context, d *Delivery) error {
		return d.currentExecution().rollBack(ctx, recoverPanic(func() error { return do(ctx, d) }))
	}
}

// rollBack ends the replay of a handler that has returned, runs the undos, and fixes the attempt's outcome.
func (e *execution) rollBack(ctx context.Context, returned error) error {
	e.mu.Lock()
	// The handler may have left goroutines behind that are still on their way to their steps.
	for e.progressAt = time.Now(); e.outcome == nil && ctx.Err() == nil && e.rollback.lacksUndo() && time.Since(e.progressAt) < e.linger(); {
		e.mu.Unlock()
		time.Sleep(branchTime)
		e.mu.Lock()
	}
	e.haltLocked(replayOver)
	e.mu.Unlock()
	<-e.drained

	e.mu.Lock()
	defer e.mu.Unlock()
	e.timer.Stop()
	e.rollback.hasStarted.Store(true)
	if e.rollback.obstacle == nil && !errors.Is(returned, ErrSuspended) {
		e.rollback.obstacle = returned
	}
	for left := e.stepsToUndo(); len(left) > 0 && e.outcome == replayOver; left = left[1:] {
		original, obstacle := e.rollback.reached[left[0].Name], e.rollback.obstacle
		if original == nil || original.undo == nil {
			e.outcome = missingUndo(left[0].Name, obstacle)
			break
		}
		e.mu.Unlock()
		o := original.runUndo(ctx, left[0])
		if e.mu.Lock(); e.outcome == replayOver && o != nil {
			e.outcome = o
		}
	}
	if e.outcome == replayOver {
		message := "the job has undone its steps; the cause was: " + cmp.Or(e.rollback.start.Error, "the job was cancelled")
		e.outcome = &outcome{kind: outcomeDiscard, cause: &Error{Reason: RolledBack, Code: "aborted", Message: message}}
	}
	return e.outcome
}

func missingUndo(name string, obstacle error) *outcome {
	problem := "must be undone, but the handler has not reached it with an undo; " +
		"restore the step and its undo, guard new steps with patched, and read changing data inside steps"
	if obstacle != nil {
		problem += "; the handler's error was: " + obstacle.Error()
	}
	return outcomeOf(stepProblem(StepChanged, name, problem))
}

// runUndo undoes one of the call's steps. It returns an outcome unless the undo has completed.
func (c *stepCall) runUndo(ctx context.Context, r *corvov1.StepRecord) *outcome {
	if ctx.Err() != nil {
		return outcomeOf(context.Cause(ctx))
	}
	e, name, result := c.e, r.Name+undoSuffix, reflect.New(c.undo.resultType)
	own := &stepCall{e: e, ctx: ctx, kind: kindRun, name: name}
	step := &StepRun{Name: name, Key: e.stepKey(name), call: own, timeout: c.undo.timeout, resultType: reflect.TypeFor[any]()}
	run := UndoRun[reflect.Value]{StepRun: step, OriginalKey: r.UndoKey, Completed: isCompleted(r), Result: result.Elem()}
	if c.kind == kindCall {
		run.ChildID, run.Payload = r.ChildJobId, c.undo.payloads[slices.Index(c.names, r.Name)]
	}
	if run.Completed {
		if err := decodeResult(r, result.Interface()); err != nil {
			return outcomeOf(stepProblem(StepChanged, r.Name, "must be undone, but its result "+err.Error()+"; restore the old type"))
		}
	}
	if !isFinished(e.record(name)) {
		if o := step.run(func(ctx context.Context) (any, error) { return nil, c.undo.do(ctx, run) }); o != nil {
			return o
		}
	}
	if own.decisive = e.record(name); !own.hasSucceeded() {
		return outcomeOf(own.failure())
	}
	return nil
}
