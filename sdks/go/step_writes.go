package corvo

// This file exchanges a running job's step records with the server.

import (
	"context"
	"errors"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

const (
	actionResend    = corvov1.StepAction_STEP_ACTION_RESEND
	actionSnooze    = corvov1.StepAction_STEP_ACTION_SNOOZE
	actionDiscard   = corvov1.StepAction_STEP_ACTION_DISCARD
	actionLeaseLost = corvov1.StepAction_STEP_ACTION_LEASE_LOST
	actionSuspended = corvov1.StepAction_STEP_ACTION_SUSPENDED
	actionFailStep  = corvov1.StepAction_STEP_ACTION_FAIL_STEP
)

// stepWrites is one step's share of an update.
type stepWrites struct {
	writes  []*corvov1.StepWrite
	further int // new steps that follow in later updates
}

// sendStepUpdates sends the updates of many jobs, and keeps retrying during an outage.
func (w *Worker) sendStepUpdates(updates []*corvov1.StepUpdate) ([]*corvov1.StepUpdateResult, *Error) {
	response, err := callUntilDone(w.inner.Over, w.client, w.client.rpc.step.WriteSteps, &corvov1.WriteStepsRequest{Updates: updates})
	if err != nil {
		return nil, transport.ToError(w.inner.Over, err)
	}
	return response.Results, nil
}

// updateSteps sends one job's update, and sends it again for as long as that may help.
func (w *Worker) updateSteps(ctx context.Context, update *corvov1.StepUpdate) (*corvov1.StepUpdateResult, *Error) {
	bytes := proto.Size(update) + core.BytesPerElement*len(update.Steps)
	for failures := 0; ; failures++ {
		result, err := w.stepUpdates.Do(ctx, update, bytes)
		switch {
		case err != nil:
			err = requestRejection(*err, update)
		case result.Error == nil:
			return result, nil
		default:
			err = core.WithStepAction(result.Action, *transport.FrameError(result.Error))
			err.RetryAfter = time.Duration(result.RetryAfterMs) * time.Millisecond
		}
		if core.StepAction(err) != actionResend || w.client.conn.Life.Err() != nil || !w.inner.RetryLater(ctx, "step", err, failures) {
			return nil, err
		}
	}
}

// requestRejection chooses the action for a request that has failed as a whole, so that the server has not named one.
func requestRejection(err Error, update *corvov1.StepUpdate) *Error {
	hasResult := slices.ContainsFunc(update.Steps, func(write *corvov1.StepWrite) bool { return write.Run.GetResultJson() != "" })
	switch {
	case err.Retryable() || err.OutcomeUnknown() || err.Reason == MemoryFull || err.Reason == DiskFull:
		return core.WithStepAction(actionResend, err)
	case hasResult && (err.Reason == TooLarge || err.Reason == PayloadTooLarge):
		return core.WithStepAction(actionFailStep, err)
	case core.RejectsContent(&err):
		return core.WithStepAction(actionDiscard, err)
	}
	return &err
}

// load brings the cached records up to date before the handler starts.
func (e *execution) load() (err *Error) {
	// An empty update shares its request with other jobs, whereas a read would need one request for each job.
	if e.cursor() != e.job.stepsCursor {
		_, err = e.writes.Do(e.lease, stepWrites{}, 0)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.beginReplay()
	return err
}

// refresh reads the records after a heartbeat has shown that they have changed, because a wait may be over or the job may
// have been cancelled.
func (e *execution) refresh(cursor string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outcome == nil && len(e.calls) > 0 && cursor != "" && cursor != e.records.cursor {
		e.startReading()
	}
}

// refreshIfBusy reads the latest records unless the job is about to suspend anyway.
func (e *execution) refreshIfBusy() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.busy > 0 {
		e.startReading()
	}
}

// startReading reads the records that have changed, in the background. The caller holds e.mu.
func (e *execution) startReading() {
	if e.outcome == nil && !e.isReading {
		e.busy, e.isReading = e.busy+1, true
		go func() {
			_, _ = e.writes.Do(e.lease, stepWrites{}, 0) // after an error, the suspension finds the changes
			e.mu.Lock()
			defer e.mu.Unlock()
			e.busy, e.isReading = e.busy-1, false
			e.advance()
		}()
	}
}

// write records the changes of the step with this name. If it fails, it returns the outcome for the attempt.
func (e *execution) write(name string, writes ...*corvov1.StepWrite) *outcome {
	return rejectedStep(name, e.tryWrite(writes...))
}

func (e *execution) tryWrite(writes ...*corvov1.StepWrite) *Error {
	for len(writes) > 0 {
		var invalidText error // would fail a request that other jobs share
		count, bytes := core.BatchPrefix(writes, func(write *corvov1.StepWrite) int {
			encoded, err := proto.Marshal(write)
			invalidText = errors.Join(invalidText, err)
			return len(encoded) + core.BytesPerElement
		})
		if invalidText != nil {
			return core.WithStepAction(actionDiscard, Error{Reason: InvalidArgument, Message: invalidText.Error()})
		}
		part := stepWrites{writes: writes[:count]}
		if writes = writes[count:]; part.writes[0].Call != nil {
			part.further = len(writes)
		}
		if _, err := e.writes.Do(e.lease, part, bytes); err != nil {
			return err
		}
	}
	return nil
}

// rejectedStep returns the outcome that the server has asked for, or nil if there is no error.
func rejectedStep(name string, err *Error) *outcome {
	if err == nil {
		return nil
	}
	problem := stepProblem(err.Reason, name, "cannot be recorded: "+err.Message)
	switch core.StepAction(err) {
	case actionSnooze:
		return &outcome{kind: outcomeSnooze, delay: err.RetryAfter, reason: problem.Message}
	case actionDiscard, actionFailStep:
		return &outcome{kind: outcomeDiscard, cause: problem}
	}
	return &outcome{kind: outcomeFail, cause: problem}
}

// send makes one update from the writes of parallel steps, and applies the response.
func (e *execution) send(parts []stepWrites) ([]struct{}, *Error) {
	d := e.job
	d.leased.FlushOutput(e.lease)
	update := &corvov1.StepUpdate{JobId: d.ID, Fence: d.Fence}
	for _, part := range parts {
		update.Steps, update.FurtherSteps = append(update.Steps, part.writes...), update.FurtherSteps+uint32(part.further)
	}
	e.mu.Lock()
	running := len(e.functions)
	for _, write := range update.Steps {
		if (write.Run != nil || write.Settle != nil) && e.functions[write.Name] != nil {
			running--
		}
	}
	update.Cursor, update.HasRunningSteps = e.records.cursor, running > 0
	e.mu.Unlock()
	e.mayBeSuspended.Store(slices.ContainsFunc(update.Steps, func(write *corvov1.StepWrite) bool { return write.Handled || write.Cancel }))
	result, err := d.worker.updateSteps(e.lease, update)
	isSuspended := result.GetAction() == actionSuspended
	e.mayBeSuspended.Store(isSuspended)
	if why := result.GetStopReason(); why != "" {
		return nil, d.stopForBudget(why)
	}
	if (err != nil && core.StepAction(err) == actionLeaseLost) || result.GetAction() == actionLeaseLost || isSuspended {
		d.worker.lose(d)
		err = leaseLost()
	}
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	e.obey(result)
	e.apply(result.Steps, result.Cursor)
	e.mu.Unlock()
	if result.HasMore {
		// A read may come from a node that is behind, whereas an update always reflects every earlier write.
		if err = e.listChanges(); err == nil {
			_, err = e.send(nil)
		}
	}
	return make([]struct{}, len(parts)), err
}

// obey follows the instructions that come with an accepted update. The caller holds e.mu.
func (e *execution) obey(result *corvov1.StepUpdateResult) {
	e.attemptsLeft, e.records.isCancelling = int(result.AttemptsLeft), result.Cancelling
	e.records.linger = time.Duration(result.LingerMs) * time.Millisecond
	if result.Action == actionSnooze {
		e.haltLocked(&outcome{kind: outcomeSnooze, delay: time.Duration(result.RetryAfterMs) * time.Millisecond, reason: "a step waits for a budget"})
	}
}

// listChanges reads the records that have changed since the cursor. It applies them together, because a parallel step
// would run again if it saw only some of them after a restart.
func (e *execution) listChanges() *Error {
	c := e.job.client
	changes, err := listSteps(e.job.ID, e.cursor(), func(request *corvov1.ListStepsRequest) (*corvov1.ListStepsResponse, error) {
		return callUntilDone(e.lease, c, c.rpc.step.ListSteps, request)
	})
	if err != nil {
		return transport.ToError(e.lease, err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if changes.Restarted {
		e.records.clear()
	}
	if changes.Generations != nil {
		e.records.keys = keyParts{changes.Generations}
		e.records.bytes += 300 * len(changes.Generations)
	}
	e.apply(changes.Steps, changes.Cursor)
	return nil
}

// apply stores changed records, and tells the calls that wait for them. The caller holds e.mu.
func (e *execution) apply(records []*corvov1.StepRecord, cursor string) {
	e.records.cursor = cursor
	for _, record := range records {
		e.records.put(record)
	}
	for _, record := range records {
		e.recordChanged(record.Name)
	}
	e.advance()
}

func (e *execution) cursor() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.records.cursor
}

// record returns a step's record or nil. The caller must be a busy step.
func (e *execution) record(name string) *corvov1.StepRecord {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.records.byName[name]
}
