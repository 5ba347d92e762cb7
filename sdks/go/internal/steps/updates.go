package steps

// This file tells the server what has happened in an execution, applies its replies, and launches the functions that they allow.
// Only the loop sends, so a job has one update in flight. Unexported methods expect the caller to hold e.mu.

import (
	"context"
	"fmt"
	"slices"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

// chargedItemsMax is how many steps of one update the server can charge to a job and all its ancestors.
const chargedItemsMax = 100

// itemsMax limits each list of an update, because the server applies it in one piece, and its other callers wait meanwhile.
const itemsMax = 500

// outbox is the part of an execution that the server has yet to hear of.
type outbox struct {
	finishes []*corvov1.StepFinish
	starts   []*Start
	sending  *corvov1.StepUpdate // is in flight
	// hasNews is false if starts has only functions that the server has already told to wait.
	hasNews bool
	// hasUndelivered is true if the handler has not seen one of the finishes.
	hasUndelivered bool
	hasRun         bool   // a function has ended
	hasCosts       bool   // a step has reserved money or reported usage
	noticed        string // the cursor in a heartbeat since the last update
}

// Notice takes the cursor from the response to a heartbeat.
func (e *Execution) Notice(cursor string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.noticed = cursor
	e.changed.Broadcast()
}

// IsEndingLease reports whether the execution may have ended its own lease. A heartbeat or the job's next delivery can show
// that before the reply to the update does.
func (e *Execution) IsEndingLease() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.isSuspended || e.mistake != nil || e.sending.GetSuspend() != nil
}

// needsStart reports whether a step has no record, or is a function without an outcome.
func (e *Execution) needsStart(start *Start) bool {
	record := e.history.byName[start.Name]
	return record == nil || (start.Kind == corvov1.StepKind_STEP_KIND_RUN && !hasOutcome(record))
}

func (e *Execution) queueStart(start *Start) {
	if e.needsStart(start) {
		e.starts, e.hasNews = append(e.starts, start), true
		e.hasCosts = e.hasCosts || start.ReserveUsd > 0
	}
}

func (e *Execution) needsUpdate() bool {
	return e.running == 0 || e.hasNews || len(e.finishes) > 0 || (e.noticed != "" && e.noticed != e.history.cursor)
}

// update sends the outcomes and the starts, in several parts if they are many, and offers to suspend the job.
func (e *Execution) update() {
	starts := slices.DeleteFunc(e.starts, func(start *Start) bool { return !e.needsStart(start) })
	e.starts, e.hasNews = nil, false
	for e.halt == nil && fitting(e, e.finishes) < len(e.finishes) {
		e.send(new(corvov1.StepUpdate))
	}
	for e.halt == nil {
		update := &corvov1.StepUpdate{Start: starts[:fitting(e, starts)]}
		starts = starts[len(update.Start):]
		for _, start := range starts {
			if start.Child != nil {
				update.FurtherSteps++
			}
		}
		if len(starts) == 0 {
			update.Suspend = e.suspension()
		}
		if e.launch(update.Start, e.send(update)); len(starts) == 0 {
			return
		}
	}
}

// fitting returns how many messages at the start of a list fit into one update.
func fitting[Message proto.Message](e *Execution, messages []Message) int {
	messages = messages[:min(len(messages), itemsMax)]
	if e.hasCosts {
		messages = messages[:min(len(messages), chargedItemsMax/2)] // an update has two lists
	}
	count, _ := core.BatchPrefix(messages, func(message Message) int { return proto.Size(message) + core.BytesPerElement })
	return count
}

// isIdle reports whether nothing but the server can move the job on.
func (e *Execution) isIdle() bool {
	return e.running == 0 && !e.hasUndelivered && len(e.ready)+len(e.due) == 0 && !e.Root.hasEnded
}

// suspension returns nil unless the job can only wait, and has stayed long enough.
func (e *Execution) suspension() *corvov1.Suspension {
	if !e.isIdle() || e.stay.pause(e.turnAt) > 0 {
		return nil
	}
	suspension := &corvov1.Suspension{Count: 1, Limits: e.job.LimitReports()}
	for _, c := range e.blocked {
		if len(c.starts)-len(c.outcomes) == len(e.blocked) { // one call has all the open steps
			suspension.Count = uint32(len(e.blocked))
		}
		break
	}
	return suspension
}

// send adds the queued outcomes to an update, and applies the reply. It returns the names of the functions to run.
func (e *Execution) send(update *corvov1.StepUpdate) (run []string) {
	update.JobId, update.Fence, update.Cursor = e.job.ID, e.job.Fence, e.history.cursor
	update.Finish = slices.Clone(e.finishes[:fitting(e, e.finishes)])
	e.finishes = e.finishes[len(update.Finish):]
	e.sending, e.noticed, e.hasUndelivered = update, "", e.hasUndelivered && len(e.finishes) > 0
	if e.spans != nil {
		update.Traceparent = e.spans.NewTraceparent()
	}
	var r reply
	e.unlocked(func() {
		e.job.FlushOutput(e.lease)
		r = e.link.exchange(e.lease, update)
	})
	e.sending = nil
	e.changed.Broadcast()
	switch {
	case r.action == corvov1.StepAction_STEP_ACTION_PARK:
		e.finishes = append(update.Finish, e.finishes...)
		e.mistaken(fmt.Errorf("INVALID_STEP: the server has rejected %s: %s", subject(update), r.err.Message))
	case r.action == corvov1.StepAction_STEP_ACTION_LEASE_LOST:
		e.endLease()
		e.stop(ErrInterrupted)
		e.unlocked(e.job.Lose)
	case r.err != nil:
		e.stop(fmt.Errorf("cannot read or record the job's steps: %w", r.err))
	default:
		e.apply(r)
	}
	return r.run
}

// subject names the calls of an update.
func subject(update *corvov1.StepUpdate) string {
	var names []string
	for _, finish := range update.Finish {
		names = append(names, finish.Name)
	}
	for _, start := range update.Start {
		names = append(names, start.Name)
	}
	return fmt.Sprintf("the update of %q", names[:min(len(names), 5)])
}

func (e *Execution) apply(r reply) {
	if r.isRestarted {
		e.history = newHistory(e.job.ID)
	}
	e.history.cursor = r.cursor
	for _, record := range r.records {
		e.history.put(record)
		e.noteOutcome(record)
	}
	e.traceRecords(r.records, r.tracedVersion)
	e.isSuspended = r.action == corvov1.StepAction_STEP_ACTION_SUSPENDED
	if e.isSuspended || r.action == corvov1.StepAction_STEP_ACTION_STOP {
		e.stop(ErrInterrupted)
	}
}

// launch starts the functions that the server has allowed. The others are offered again with each update.
func (e *Execution) launch(starts []*Start, run []string) {
	for _, start := range starts {
		c := e.blocked[start.Name]
		switch {
		case c == nil || c.function == nil || e.mistake != nil || e.lease.Err() != nil:
		case slices.Contains(run, start.Name):
			e.running++
			go e.runFunction(c, e.history.byName[start.Name])
		default:
			e.starts = append(e.starts, start)
		}
	}
}

// runFunction runs one attempt of a function, whose context has the values of the call's and ends with the handler's.
func (e *Execution) runFunction(c *call, record *Record) {
	ctx, abort := context.WithCancelCause(context.WithoutCancel(c.ctx))
	unwatch := context.AfterFunc(e.job.Context, func() { abort(context.Cause(e.job.Context)) })
	finish, problem := c.function(ctx, record)
	unwatch()
	abort(nil)

	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.changed.Broadcast()
	if e.running--; problem != nil {
		e.mistaken(invalidStep(c.name, problem))
	}
	if e.mistake != nil || e.isOver { // the function may have ignored the error of its own mistake
		return
	}
	finish.Name, finish.Run = c.name, record.Runs
	e.finishes, e.hasRun = append(e.finishes, finish), true
	e.hasCosts = e.hasCosts || finish.Usage != nil
	switch {
	case finish.Error != nil || finish.RetryAfterMs != nil:
		e.hasUndelivered = true
		e.queueStart(c.starts[0])
	case c.branch != e.Root:
		e.hasUndelivered = true
	default: // no other outcome can come first, so the result can share a commit with the next start
		e.noteOutcome(&Record{Name: c.name, State: corvov1.StepState_STEP_STATE_COMPLETED, ResultJson: finish.ResultJson})
	}
}

// park reports the mistake. If the server rejects even that, the attempt fails with it.
func (e *Execution) park() {
	updates := []*corvov1.StepUpdate{e.parking(nil)}
	if len(e.finishes) > 0 {
		updates = slices.Insert(updates, 0, e.parking(e.finishes[:fitting(e, e.finishes)]))
	}
	mistake := e.mistake
	e.unlocked(func() {
		e.job.FlushOutput(e.lease)
		for _, update := range updates {
			if _, err := e.link.update(e.lease, update); err == nil {
				e.job.Parked(mistake)
				return
			}
		}
	})
}

func (e *Execution) parking(finishes []*corvov1.StepFinish) *corvov1.StepUpdate {
	return &corvov1.StepUpdate{
		JobId: e.job.ID, Fence: e.job.Fence, Finish: finishes, Park: core.ValidText(e.mistake.Error()),
	}
}
