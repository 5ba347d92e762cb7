package corvo

// This file exchanges a running job's step records with the server.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
)

// sendStepUpdates sends the updates of many jobs, and keeps retrying during an outage.
func (w *Worker) sendStepUpdates(updates []*corvov1.StepUpdate) ([]*corvov1.StepUpdateResult, *Error) {
	response, err := callUntilDone(w.over, w.client, w.client.rpc.step.WriteSteps, &corvov1.WriteStepsRequest{Updates: updates})
	if err != nil {
		return nil, toError(w.over, err)
	}
	return response.Results, nil
}

// updateSteps sends one job's update. The job keeps its lease and tries again while the server has no room for it.
func (w *Worker) updateSteps(ctx context.Context, update *corvov1.StepUpdate) (*corvov1.StepUpdateResult, *Error) {
	bytes := proto.Size(update) + bytesPerElement*len(update.Steps)
	for failures := 0; ; failures++ {
		result, err := w.stepUpdates.do(ctx, update, bytes)
		if err == nil && result.Error == nil {
			return result, nil
		}
		if err == nil {
			err = frameError(result.Error)
		}
		isTemporary := err.Retryable() || err.OutcomeUnknown() || err.Reason == MemoryFull || err.Reason == DiskFull
		if !isTemporary || w.client.life.Err() != nil || !w.retryLater(ctx, "step", err, failures) {
			return nil, err
		}
	}
}

// meansLostLease tells errors about the job itself from those about one of its new children.
func meansLostLease(err *Error) bool {
	return (err.Reason == StaleFence || err.Reason == WrongState || err.Reason == NotFound) && !strings.Contains(err.Field, "call")
}

// suspend gives up a job's lease until the steps that it waits for have finished.
func (w *Worker) suspend(d *Delivery, o *outcome) {
	until := &corvov1.Suspension{Steps: o.suspension.Steps, Count: o.suspension.Count}
	until.Limits, _ = encodeLimitReports(d.limitReports(o)) // Charge has checked them
	_, err := w.updateSteps(w.over, &corvov1.StepUpdate{JobId: d.ID, Fence: d.Fence, Cursor: o.stepsCursor, Suspend: until})
	if err != nil && !meansLostLease(err) { // a suspension whose response was lost has already released the lease
		w.fail(d, outcomeOf(fmt.Errorf("cannot suspend the job: %w", err)))
		return
	}
	w.forget(d)
	w.emit(WorkerEvent{Type: EventSuspended, Job: d})
}

// load brings the cached records up to date before the handler starts.
func (e *execution) load() (err *Error) {
	// An empty update shares its request with other jobs, whereas a read would need one request for each job.
	if e.cursor() != e.job.stepsCursor {
		_, err = e.send(nil)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unreached = len(e.records.byName)
	return err
}

// refresh lets waiting calls continue after a heartbeat has shown that the records have changed.
func (e *execution) refresh(cursor string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.waiters) > 0 && cursor != "" && cursor != e.records.cursor {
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
			_, _ = e.writes.do(e.lease, nil, 0) // after an error, the suspension finds the changes
			e.mu.Lock()
			e.isReading = false
			e.mu.Unlock()
			e.leave(nil)
		}()
	}
}

// write records the changes of the step with this name. If it fails, it returns the outcome for the attempt.
func (e *execution) write(name string, writes ...*corvov1.StepWrite) (result *corvov1.StepUpdateResult, _ *outcome) {
	for len(writes) > 0 {
		var invalidText error // would fail a request that other jobs share
		count, bytes := batchPrefix(writes, func(write *corvov1.StepWrite) int {
			encoded, err := proto.Marshal(write)
			invalidText = errors.Join(invalidText, err)
			return len(encoded) + bytesPerElement
		})
		if invalidText != nil {
			return nil, misuse(InvalidArgument, name, "cannot be encoded: "+invalidText.Error())
		}
		var err *Error
		if result, err = e.writes.do(e.lease, writes[:count], bytes); err != nil {
			return nil, rejectedStep(name, err)
		}
		writes = writes[count:]
	}
	return result, nil
}

// reportFailures tells the server which failures the handler has received. A new step must not start before that is stored.
func (e *execution) reportFailures(name string) *outcome {
	e.reporting.Lock()
	defer e.reporting.Unlock()
	var writes []*corvov1.StepWrite
	e.mu.Lock()
	e.failures = slices.DeleteFunc(e.failures, func(failed string) bool { return e.records.byName[failed].GetHandledVersion() > 0 })
	for _, failed := range e.failures {
		writes = append(writes, &corvov1.StepWrite{Name: failed, Handled: true})
	}
	e.mu.Unlock()
	_, o := e.write(name, writes...)
	return o
}

// rejectedStep makes the job dead if another attempt would be rejected in the same way, and otherwise fails the attempt.
func rejectedStep(name string, err *Error) *outcome {
	problem := stepProblem(err.Reason, name, "cannot be recorded: "+err.Message)
	if (err.rejectsContent() && err.Reason != StepChanged) || err.Reason == PayloadTooLarge {
		return outcomeOf(Discard(problem))
	}
	return outcomeOf(problem)
}

// send makes one update from the writes of parallel steps, and applies the response.
func (e *execution) send(writes [][]*corvov1.StepWrite) ([]*corvov1.StepUpdateResult, *Error) {
	d := e.job
	d.flushOutput(e.lease)
	update := &corvov1.StepUpdate{JobId: d.ID, Fence: d.Fence, Steps: slices.Concat(writes...), Cursor: e.cursor()}
	result, err := d.worker.updateSteps(e.lease, update)
	if (err != nil && meansLostLease(err)) || (err == nil && JobState(result.State) != StateActive) {
		d.worker.lose(d)
		err = leaseLost()
	}
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	e.attemptsLeft = int(result.AttemptsLeft)
	e.apply(result.Steps, result.Cursor, result.Version)
	e.mu.Unlock()
	if result.HasMore {
		// A read may come from a node that is behind, whereas an update always reflects every earlier write.
		if err = e.listChanges(); err == nil {
			_, err = e.send(nil)
		}
	}
	return slices.Repeat([]*corvov1.StepUpdateResult{result}, len(writes)), err
}

// listChanges reads the records that have changed since the cursor. It applies them together, because a parallel step
// would run again if it saw only some of them after a restart.
func (e *execution) listChanges() *Error {
	c := e.job.client
	changes, err := listSteps(e.job.ID, e.cursor(), func(request *corvov1.ListStepsRequest) (*corvov1.ListStepsResponse, error) {
		return callUntilDone(e.lease, c, c.rpc.step.ListSteps, request)
	})
	if err != nil {
		return toError(e.lease, err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if changes.Restarted {
		e.records = newStepRecords(e.job.ID)
	}
	if changes.Generations != nil {
		e.records.generations = changes.Generations
		e.records.bytes += 300 * len(changes.Generations)
	}
	e.apply(changes.Steps, changes.Cursor, changes.Version)
	return nil
}

// apply stores changed records, and wakes the calls that wait for them. The caller holds e.mu.
func (e *execution) apply(records []*corvov1.StepRecord, cursor string, version uint32) {
	e.records.cursor, e.records.version = cursor, version
	for _, record := range records {
		e.records.put(record)
		if finished := e.finishes[record.Name]; finished != nil {
			close(finished)
			delete(e.finishes, record.Name)
		}
	}
}

func (e *execution) cursor() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.records.cursor
}

// record returns a step's record or nil, and the version of the job's records. The caller must be a busy step.
func (e *execution) record(name string) (*corvov1.StepRecord, uint32) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.records.byName[name], e.records.version
}
