package corvo

// This file tracks how far a handler has come in the records of its earlier executions. That decides what Patched returns,
// and which log lines are new.

import (
	"cmp"
	"context"
	"slices"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// replay is a part of an execution, whose mutex guards it. Its methods expect the caller to hold that mutex.
type replay struct {
	used map[string]bool // the names that the handler has reached
	// lastRecord is the name of the step that ends the replay. It is empty once the handler has reached that step.
	lastRecord string
	// expected has the records that the handler may still be on its way to, in the order in which their steps started.
	expected []*corvov1.StepRecord
	// received has the versions of results that an earlier execution is known to have received.
	received map[uint32]bool
	// loadedVersion is the highest place of an outcome that was recorded before this execution.
	loadedVersion uint32
	// patches record that Patched has returned false. They wait until the handler reaches a recorded step.
	patches []*corvov1.StepWrite
	// caughtUp is closed when the goroutines that wait for the replay may start their steps. It is nil if none is waiting.
	caughtUp chan struct{}
	// isStalled is true if the handler has not reached a record for so long that its new steps no longer wait for that.
	isStalled bool
	keptLogs  []*corvov1.OutputEntry
}

func (e *execution) beginReplay() {
	var lastVersion uint32
	e.received, e.keys = make(map[uint32]bool), e.records.keys
	e.rollback = e.findRollback()
	for _, r := range e.records.byName {
		if e.rollback.hides(r.CreatedVersion) {
			continue
		}
		e.received[r.AfterVersion], e.received[r.ReceivedVersion] = true, true
		e.loadedVersion = max(e.loadedVersion, r.CreatedVersion, r.FinishedVersion, r.HandledVersion)
		isNeeded := e.rollback != nil && e.rollback.missing[r.Name]
		if (isWithdrawn(r) && !isNeeded) || Reason(r.ErrorReason) == BranchAbandoned { // its branch may be cancelled before it gets there
			continue
		}
		e.expected = append(e.expected, r)
		if !r.Inserted && r.CreatedVersion > lastVersion {
			e.lastRecord, lastVersion = r.Name, r.CreatedVersion
		}
	}
	slices.SortFunc(e.expected, func(a, b *corvov1.StepRecord) int { return cmp.Compare(a.AfterVersion, b.AfterVersion) })
}

func (r *replay) wasReceived(record *corvov1.StepRecord) bool {
	return r.received[record.FinishedVersion] || record.HandledVersion > 0
}

func (r *replay) reach(name string) {
	if r.used[name] = true; name == r.lastRecord {
		r.lastRecord = ""
	}
}

// nextExpected returns the earliest record that the handler has not reached, or nil.
func (r *replay) nextExpected() *corvov1.StepRecord {
	for ; len(r.expected) > 0; r.expected = r.expected[1:] {
		if !r.used[r.expected[0].Name] {
			return r.expected[0]
		}
	}
	return nil
}

// reachRecord notes that an earlier execution has come this far. It returns the patches that can now be stored.
func (r *replay) reachRecord() (patches []*corvov1.StepWrite) {
	patches, r.patches, r.keptLogs, r.isStalled = r.patches, nil, nil, false
	return patches
}

func (r *replay) isCatchingUp() bool { return !r.isStalled && r.nextExpected() != nil }

// mayHaveLost reports whether a result is on its way through the handler that must get the chance to cancel a new call.
//
// That is true of a replayed result, because the call may have lost a race without leaving a record. If the call has an undo,
// it is also true of a new result. A rollback's replay would cancel the call's goroutine before it has reached that undo.
func (e *execution) mayHaveLost(c *stepCall) bool {
	if !c.isCancellable {
		return false
	}
	if e.isBatonOut && e.batonHolder != 0 && (c.undo != nil || e.position <= e.loadedVersion) {
		return true
	}
	isReplayed := func(other *stepCall) bool { return other != nil && other.place.version <= e.loadedVersion }
	startsWithReplayed := func(calls []*stepCall) bool { return len(calls) > 0 && isReplayed(calls[0]) }
	return isReplayed(e.offered) || startsWithReplayed(e.ready) || startsWithReplayed(e.readyInserted)
}

// letReplayCatchUp delays a goroutine's new step until other goroutines have reached their records and dealt with their
// results. The step may belong to the loser of a race that they are about to decide. It releases e.mu while it waits.
func (e *execution) letReplayCatchUp(c *stepCall) {
	if c.goroutine == 0 || e.outcome != nil || (!e.isCatchingUp() && !e.mayHaveLost(c)) {
		return
	}
	if e.caughtUp == nil {
		e.caughtUp = make(chan struct{})
	}
	caughtUp := e.caughtUp
	c.isHeldBack = true
	e.advance()
	e.mu.Unlock()
	select {
	case <-caughtUp:
	case <-c.ctx.Done():
	}
	e.mu.Lock()
	c.isHeldBack = c.isCancelled()
}

// releaseNewSteps ends letReplayCatchUp.
func (e *execution) releaseNewSteps() {
	if e.caughtUp != nil {
		close(e.caughtUp)
		e.caughtUp = nil
	}
}

// leaveRecords notes that a call is about to start a step. It returns an outcome if that step must not start.
func (e *execution) leaveRecords(c *stepCall) *outcome {
	if e.outcome != nil || c.isCancelled() || !slices.ContainsFunc(c.names, func(name string) bool { return e.records.byName[name] == nil }) {
		return nil
	}
	e.writeKeptLogs()
	if c.inserted = e.lastRecord != ""; c.inserted {
		e.inserting++
	}
	return e.undecidedPatch()
}

// undecidedPatch returns the outcome for a handler that has left its records after Patched has returned false, or nil.
func (r *replay) undecidedPatch() *outcome {
	if len(r.patches) == 0 {
		return nil
	}
	const problem = "cannot tell whether the job has passed this point, because no recorded step directly follows it; " +
		"if you have added a step after it, put that step behind Patched too, and if you have removed steps, restore them"
	return outcomeOf(stepProblem(StepChanged, r.patches[0].Name, problem))
}

func (e *execution) writeKeptLogs() {
	for _, entry := range e.keptLogs {
		e.job.addOutput(entry, nil)
	}
	e.keptLogs = nil
}

// keepLog holds a log line back, and returns true, if an earlier execution may have written it. It takes e.mu itself.
func (e *execution) keepLog(entry *corvov1.OutputEntry) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.lastRecord == "" && e.nextExpected() == nil {
		e.writeKeptLogs()
		return false
	}
	e.keptLogs = append(e.keptLogs, entry)
	return true
}

// Patched guards a change to a handler that jobs past this point must skip. It returns false for a job that had already
// recorded later steps when it first reached this call, and true for all other jobs. The answer is recorded as a step.
//
// After a false, the handler's next step must be one that the job has recorded. Otherwise nobody can tell whether the job has
// passed this point, and its attempt fails with [StepChanged]. If you add a step right after this call, guard it too.
func Patched(ctx context.Context, name string) (bool, error) {
	c, err := newCall(ctx, kindRun, name)
	if err != nil || c.postponePatch() {
		return false, err
	}
	var isPatched bool
	err = c.start(func() *outcome {
		return c.e.write(name, c.placed(&corvov1.StepWrite{Name: name, Run: &corvov1.StepOutcome{ResultJson: "true"}}))
	})
	if err == nil && !c.skipsTurn {
		err = c.receive(func() error { return c.decode(c.decisive, &isPatched) })
	}
	return isPatched, err
}

// postponePatch returns true if a new patch is called during the replay. It takes the execution's mutex itself.
func (c *stepCall) postponePatch() bool {
	e := c.e
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome != nil {
		return false
	}
	record := e.records.byName[c.name]
	c.skipsTurn = record.GetResultJson() == "false" // the first execution has not waited for it either
	if record != nil || e.lastRecord == "" || e.claim(c, 0, nil) != nil {
		return false
	}
	if e.rollback != nil {
		return true
	}
	e.patches = append(e.patches, &corvov1.StepWrite{
		Name: c.name, AfterVersion: e.position, Inserted: true, Run: &corvov1.StepOutcome{ResultJson: "false"},
	})
	return true
}
