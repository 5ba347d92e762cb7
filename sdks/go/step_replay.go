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
	// patches record that Patched has returned false. They wait until the handler reaches a recorded step.
	patches  []*corvov1.StepWrite
	keptLogs []*corvov1.OutputEntry
}

func (e *execution) beginReplay() {
	var lastVersion uint32
	e.received, e.generations = make(map[uint32]bool), e.records.generations
	for _, r := range e.records.byName {
		e.received[r.AfterVersion], e.received[r.ReceivedVersion] = true, true
		if isWithdrawn(r) { // its branch may be cancelled before it gets there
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
	patches, r.patches, r.keptLogs = r.patches, nil, nil
	return patches
}

// undecidedPatch returns the outcome for a handler that has left its records after Patched has returned false, or nil.
func (r *replay) undecidedPatch() *outcome {
	if len(r.patches) == 0 {
		return nil
	}
	const problem = "cannot tell whether the job has passed this point, because no recorded step follows it; " +
		"restore the steps that were removed after it"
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
// If you have removed all of a job's later steps, nobody can tell whether it has passed this point, and its attempt fails
// with [StepChanged].
func Patched(ctx context.Context, name string) (isPatched bool, err error) {
	c, err := newCall(ctx, kindRun, name)
	if err != nil || c.postponePatch() {
		return false, err
	}
	err = c.start(func() *outcome {
		write := c.write(name)
		write.Run = &corvov1.StepOutcome{ResultJson: "true"}
		return c.e.write(name, write)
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
	e.patches = append(e.patches, &corvov1.StepWrite{
		Name: c.name, AfterVersion: e.position, Inserted: true, Run: &corvov1.StepOutcome{ResultJson: "false"},
	})
	return true
}
