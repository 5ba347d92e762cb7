package steps

// This file has the calls that a branch makes. A call checks the rules, gives up the turn, and blocks until the loop resumes it.
// Every error that a call returns is ErrInterrupted. A failed step is a record like any other.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

// refusalsMax is how often a handler can ignore ErrInterrupted before its goroutine is ended.
const refusalsMax = 10_000

// ErrGoexit is the error of code that has neither returned nor panicked.
var ErrGoexit = errors.New("the code called runtime.Goexit instead of returning")

// Start describes a call. Its name is a full name, as [Branch.Name] returns it.
type Start = corvov1.StepStart

// Function runs one attempt of a step. An error is a mistake, and not a failure of the attempt.
type Function func(context.Context, *Record) (*corvov1.StepFinish, error)

// Branch is the handler, or one function in a group.
type Branch struct {
	e        *Execution
	path     string
	open     *call
	hasEnded bool
}

// call is an open call.
type call struct {
	branch   *Branch
	ctx      context.Context
	name     string
	starts   []*Start // are several for CallAll, and none for a group
	function Function
	group    *group

	outcomes      map[string]*Record
	version       uint32 // the highest number among the outcomes
	resumed       chan struct{}
	isInterrupted bool
}

// group is the state of a call that has branches.
type group struct {
	keys         []string
	code         func(index int, b *Branch) error
	concurrency  int
	begun, ended int
	errors       []error
}

func (e *Execution) newBranch(path string) *Branch {
	b := &Branch{e: e, path: path}
	e.branches = append(e.branches, b)
	return b
}

var escaper = strings.NewReplacer("%", "%25", "/", "%2F")

// A patch and a step can have the same name. The patch's marker gives way to the step, unless it is already stored.
const markerSuffix, stepSuffix = "%patch", "%step"

// Name returns the full name of one of the branch's calls.
func (b *Branch) Name(name string, kind corvov1.StepKind) string {
	full := b.path + escaper.Replace(name)
	if kind != corvov1.StepKind_STEP_KIND_PATCH && isMarker(b.Record(full)) {
		return full + stepSuffix
	}
	return full
}

// Record returns the record with this full name, or nil.
func (b *Branch) Record(name string) *Record {
	b.e.mu.Lock()
	defer b.e.mu.Unlock()
	return b.e.history.byName[name]
}

func isMarker(record *Record) bool { return record.GetKind() == corvov1.StepKind_STEP_KIND_PATCH }

// Call waits for the outcome of a step, which has a function only if its kind is "run".
func (b *Branch) Call(ctx context.Context, start *Start, function Function) (*Record, error) {
	c := &call{ctx: ctx, name: start.Name, starts: []*Start{start}, function: function}
	if err := b.block(c, func() { b.e.await(c) }); err != nil {
		return nil, err
	}
	return c.outcomes[start.Name], nil
}

// CallAll records a group, and waits for the outcomes of all its calls, which it returns by name.
func (b *Branch) CallAll(ctx context.Context, group *Start, starts []*Start) (map[string]*Record, error) {
	c := &call{ctx: ctx, name: group.Name, starts: starts}
	if err := b.block(c, func() {
		if b.reach(group) {
			b.e.await(c)
		}
	}); err != nil {
		return nil, err
	}
	return c.outcomes, nil
}

// Group runs a branch for each key, and returns their errors in the order in which they have ended. The code must not panic.
func (b *Branch) Group(ctx context.Context, start *Start, keys []string, code func(index int, b *Branch) error) ([]error, error) {
	g := &group{keys: keys, code: code, concurrency: int(start.Concurrency)}
	c := &call{ctx: ctx, name: start.Name}
	if err := b.block(c, func() {
		if record := b.e.history.byName[start.Name]; record != nil {
			g.concurrency = int(record.Concurrency)
		}
		if b.reach(start) {
			c.group = g
			c.advanceGroup()
		}
	}); err != nil {
		return nil, err
	}
	return g.errors, nil
}

// Patched reports whether the job takes the new path. It keeps the turn.
func (b *Branch) Patched(ctx context.Context, name string) (bool, error) {
	e := b.e
	e.mu.Lock()
	defer e.mu.Unlock()
	if !b.mayCall(ctx, name) {
		return false, e.refuse()
	}
	isPatched, isKnown := e.patches[name]
	if !isKnown {
		isRecorded := isMarker(e.history.byName[name]) || isMarker(e.history.byName[name+markerSuffix])
		isPatched = isRecorded || len(e.unreached) == 0
		marker := &Start{Name: name, Kind: corvov1.StepKind_STEP_KIND_PATCH}
		if e.used[name] {
			marker.Name += markerSuffix
		}
		if isPatched && !isRecorded {
			if !b.reach(marker) {
				return false, e.refuse()
			}
			e.markers[marker.Name], e.used[marker.Name] = marker, false
		}
		e.patches[name] = isPatched
	}
	return isPatched, nil
}

// Invalid parks the job because a call has an invalid argument.
func (b *Branch) Invalid(ctx context.Context, name string, problem error) error {
	return b.block(&call{ctx: ctx, name: name}, func() { b.e.mistaken(invalidStep(name, problem)) })
}

// Changed stops the execution because a recorded result does not fit the code.
func (b *Branch) Changed(ctx context.Context, name string, problem error) error {
	return b.block(&call{ctx: ctx, name: name}, func() { b.e.stop(stepChanged(name, problem.Error())) })
}

// Overlaps parks the job because a call was made in a place that has no right to the branch.
func (b *Branch) Overlaps(name, place string) error {
	b.e.mu.Lock()
	defer b.e.mu.Unlock()
	b.e.mistaken(fmt.Errorf("OVERLAPPING_CALLS: %q was called %s", name, place))
	return b.e.refuse()
}

// block opens a call, lets begin arrange for its end, and gives the turn to the loop until then.
func (b *Branch) block(c *call, begin func()) error {
	if err := b.enter(c, begin); err != nil {
		return err
	}
	select {
	case <-c.resumed:
	case <-c.ctx.Done():
		b.e.mu.Lock()
		if b.open == c && !b.e.isOver {
			b.e.checkContext(c.ctx, c.name)
		}
		b.e.mu.Unlock()
		<-c.resumed
	}
	if c.isInterrupted {
		return ErrInterrupted
	}
	return nil
}

func (b *Branch) enter(c *call, begin func()) error {
	e := b.e
	e.mu.Lock()
	defer e.mu.Unlock()
	if !b.mayCall(c.ctx, c.name) {
		return e.refuse()
	}
	c.branch, c.resumed, b.open = b, make(chan struct{}), c
	begin()
	b.endTurn()
	return nil
}

// mayCall checks that the branch makes one call at a time, and that the execution goes on.
func (b *Branch) mayCall(ctx context.Context, name string) bool {
	e := b.e
	switch _, hasDeadline := ctx.Deadline(); {
	case b.hasEnded:
		e.mistaken(fmt.Errorf("OVERLAPPING_CALLS: %q was called after its branch had returned; "+
			"use corvo.All or corvo.Map instead of goroutines", name))
	case b.open != nil:
		e.mistaken(fmt.Errorf("OVERLAPPING_CALLS: %q was called while %q was open; "+
			"use corvo.All or corvo.Map instead of goroutines, and pass each call the context of its own branch", name, b.open.name))
	case e.isOver:
	case hasDeadline:
		e.mistaken(invalidStep(name, errors.New("has a context with a deadline, which cannot apply while the job waits or replays; "+
			"use corvo.WithStepTimeout, the timeout of a wait, or corvo.WithHandlerTimeout")))
	default:
		e.checkContext(ctx, name)
	}
	return !e.isOver && e.mistake == nil
}

// checkContext makes it a mistake if the application has cancelled a call's context. Only the worker may do that.
func (e *Execution) checkContext(ctx context.Context, name string) {
	if ctx.Err() != nil && e.job.Context.Err() == nil {
		e.mistaken(fmt.Errorf("CALL_NOT_AWAITED: the context of %q was cancelled, which a replay cannot repeat; "+
			"use corvo.First or corvo.WithStepTimeout, or derive the context inside the step's function", name))
	}
}

// refuse returns the error for a call that comes when the execution has stopped. The caller has deferred the release of e.mu.
func (e *Execution) refuse() error {
	if e.refusals++; e.refusals > refusalsMax {
		runtime.Goexit() // a loop that ignores every error would spin for ever
	}
	return ErrInterrupted
}

// reach checks a call against its record, and queues its start. It returns false if the execution has to stop.
func (b *Branch) reach(start *Start) bool {
	e, name := b.e, start.Name
	record := e.history.byName[name]
	switch {
	case name == b.path || len(name) > 255 || !utf8.ValidString(name):
		e.mistaken(invalidStep(name, errors.New("needs a name in valid UTF-8, which has at most 255 bytes together with its groups")))
	case e.used[name]:
		e.mistaken(fmt.Errorf("DUPLICATE_STEP: the name %q is used twice in this job; in a loop, add the item's ID to the name", name))
	case record != nil && record.Kind != start.Kind:
		e.stop(stepChanged(name, fmt.Sprintf("was recorded with the kind %q, and now has the kind %q",
			convert.EnumWord("STEP_KIND_", record.Kind), convert.EnumWord("STEP_KIND_", start.Kind))))
	case record != nil && record.Fingerprint != start.Fingerprint:
		e.stop(stepChanged(name, "was recorded with another input, which must come from the payload or from an earlier step "+
			"(generate values such as a random ID or the time in a step)"))
	default:
		start.Branch, e.used[name] = b.path, true
		if marker := e.markers[name]; marker != nil { // it has not been sent, because the name has no record
			marker.Name += markerSuffix
		}
		delete(e.unreached, name)
		e.queueStart(start)
		return true
	}
	return false
}

// await makes a call wait for the outcomes of its steps.
func (e *Execution) await(c *call) {
	c.outcomes = make(map[string]*Record, len(c.starts))
	if len(c.starts) == 0 {
		e.ready = append(e.ready, c.resume)
	}
	for _, start := range c.starts {
		if !c.branch.reach(start) {
			return
		}
		e.blocked[start.Name] = c
		e.noteOutcome(e.history.byName[start.Name])
	}
}

// noteOutcome gives a record to the call that is waiting for it, if it has an outcome.
func (e *Execution) noteOutcome(record *Record) {
	c := e.blocked[record.GetName()]
	if c == nil || !hasOutcome(record) {
		return
	}
	delete(e.blocked, record.Name)
	c.outcomes[record.Name], c.version = record, max(c.version, record.FinishedVersion)
	if len(c.outcomes) == len(c.starts) {
		at, _ := slices.BinarySearchFunc(e.due, c, func(a, b *call) int { return cmp.Compare(a.version, b.version) })
		e.due = slices.Insert(e.due, at, c)
	}
}

// resume ends a call, and gives the turn to its branch.
func (c *call) resume() {
	b := c.branch
	if b.open != c { // the unwinding has queued it a second time
		return
	}
	if b.open = nil; !b.hasEnded {
		b.e.giveTurn(b)
	}
	c.isInterrupted = b.e.isOver
	close(c.resumed)
}

// advanceGroup begins the branches that may run now, or ends the group.
func (c *call) advanceGroup() {
	e, g := c.branch.e, c.group
	for g.begun < len(g.keys) && len(g.errors) == 0 && (g.concurrency == 0 || g.begun-g.ended < g.concurrency) {
		index := g.begun
		g.begun++
		e.ready = append(e.ready, func() {
			b := e.newBranch(c.name + "/" + escaper.Replace(g.keys[index]) + "/")
			e.giveTurn(b)
			go c.runBranch(index, b, e.isOver || len(g.errors) > 0)
		})
	}
	if g.ended == g.begun {
		e.ready = append(e.ready, c.resume)
	}
}

func (c *call) runBranch(index int, b *Branch, isTooLate bool) {
	g, err := c.group, ErrGoexit
	defer func() {
		b.e.mu.Lock()
		defer b.e.mu.Unlock()
		if g.ended++; err != nil {
			g.errors = append(g.errors, err)
		}
		b.end(err)
		c.advanceGroup()
	}()
	if isTooLate {
		err = nil // the group has another branch's error, or is interrupted
	} else {
		err = g.code(index, b)
	}
}

func (b *Branch) end(err error) {
	b.e.hasFailed = b.e.hasFailed || (err != nil && b.e.job.IsOrdinary(err))
	if b.open != nil {
		b.e.mistaken(fmt.Errorf("CALL_NOT_AWAITED: a branch has returned while %q was open; "+
			"use corvo.All or corvo.Start instead of a goroutine", b.open.name))
	}
	b.hasEnded = true
	b.endTurn()
}

func (b *Branch) endTurn() {
	if b.e.turn == b {
		b.e.turn = nil
	}
	b.e.changed.Broadcast()
}

// mistaken aborts the running functions, and has the job parked. Only the first mistake counts.
func (e *Execution) mistaken(mistake error) {
	if e.mistake != nil || (e.isOver && !e.isSuspended) {
		return
	}
	e.mistake = mistake
	e.stop(mistake)
	e.job.Cancel(mistake)
	if e.isOver { // the loop may have ended
		go e.link.update(e.link.worker.Over, e.parking(nil))
	}
}

func invalidStep(name string, problem error) error {
	return fmt.Errorf("INVALID_STEP: %.300q %v", name, problem)
}

func stepChanged(name, problem string) error {
	return &Misfit{fmt.Errorf("STEP_CHANGED: %q %s; %s", name, problem, misfitAdvice)}
}
