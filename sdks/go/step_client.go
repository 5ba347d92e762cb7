package corvo

// This file has the client's calls for jobs with durable steps: sending signals and listing the steps.

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

// Signal sends a signal to an unfinished job. If the job is not waiting for it yet, the server keeps it for the job's next
// [WaitFor]. The value can be up to 4 MB as JSON, and nil is sent as true. Signal fails with [WrongState] if the job has
// finished or is rolling back, and with [QuotaExceeded] if it has no room for more unread signals of that name.
func (c *Client) Signal(ctx context.Context, jobID, name string, value any, options ...CallOption) error {
	check := new(convert.Check)
	request := &corvov1.SignalJobRequest{JobId: jobID, Name: name, ValueJson: check.JSON("value", value)}
	_, err := checkedCall(ctx, c, check, c.rpc.step.SignalJob, request, options...)
	return err
}

// JobSteps is the result of [Client.Steps].
type JobSteps struct {
	// Steps lists the job's steps in the order of their creation.
	Steps []StepInfo
	// UnreadSignals lists the signals that no step has received, oldest first.
	UnreadSignals []UnreadSignal
}

// StepInfo is the record of one step.
type StepInfo struct {
	// Name is the step's full name. It begins with Branch, such as "prepare/money/", which is empty outside of groups.
	Name, Branch string
	Kind         StepKind
	State        StepState
	// Result is the function's return value, the signal's value or the child's result, as JSON.
	Result json.RawMessage
	// Error and Reason say why the step has failed. An open function has the error of its latest attempt.
	Error  string
	Reason FailureReason
	// Key is the idempotency key of a function.
	Key                   string
	StartedAt, FinishedAt time.Time
	// Signals, Children and Question say what a wait is for. Deadline is when it ends, or when a function's next attempt is due.
	Signals, Children []string
	Question          string
	Deadline          time.Time
	// Signal or Child names what has ended a wait.
	Signal, Child string
	// SkipReason says why the handler has skipped the signal that this wait received.
	SkipReason string
	// HoldID identifies the question. Pass it to [WithHoldID] to answer. Actor and Note come from the answer.
	HoldID, Actor, Note string
	// ChildJobID is the ID of the job that the step enqueued. Detached is true if it no longer depends on its parent.
	ChildJobID string
	Detached   bool
	// Usage is what has been charged for the step, and ReservedUSD is what is still reserved for it.
	Usage       Usage
	ReservedUSD float64
	// CostEstimated is true if a whole reservation was charged, because the worker did not report the real cost.
	CostEstimated bool
	// Failures is how many attempts of the function have failed. MaxAttempts is its [WithStepAttempts], or 0 if it has none.
	Failures, MaxAttempts int
	// Irreversible is true if the step is a point of no return.
	Irreversible bool
	// Undos has the step's own undo, or those that its completed child has handed over.
	Undos []StepUndo
}

// StepUndo is a job that reverses a step if its workflow rolls back.
type StepUndo struct {
	// Step is the full name of the step, in the job that ran it.
	Step, Queue string
	// State is "recorded", "started", "completed", "failed" or "skipped".
	State string
	// JobID is set once the undo job has been enqueued.
	JobID string
	// Undecided is true if the job is parked because its handler has neither undone nor kept the failed step. Kept is true if
	// the handler or a person has kept it.
	Undecided, Kept bool
}

// UnreadSignal is a signal that no step has received yet.
type UnreadSignal struct {
	Name   string
	Value  json.RawMessage
	SentAt time.Time
}

// Steps returns a job's steps and its unread signals. They remain available after the job has finished.
func (c *Client) Steps(ctx context.Context, jobID string) (JobSteps, error) {
	var err error
	records := make(map[string]*corvov1.StepRecord)
	page := &corvov1.ListStepsResponse{HasMore: true}
	for page.HasMore {
		if page, err = call(ctx, c, c.rpc.step.ListSteps, &corvov1.ListStepsRequest{JobId: jobID, Cursor: page.Cursor}); err != nil {
			return JobSteps{}, err
		}
		if page.Restarted {
			clear(records)
		}
		for _, record := range page.Steps {
			records[record.Name] = record
		}
	}
	sorted := slices.SortedFunc(maps.Values(records), func(a, b *corvov1.StepRecord) int { return cmp.Compare(a.CreatedVersion, b.CreatedVersion) })
	return JobSteps{convert.MapList(sorted, stepInfoOf), convert.MapList(page.UnreadSignals, func(s *corvov1.UnreadSignal) UnreadSignal {
		return UnreadSignal{s.Name, convert.RawJSON(s.ValueJson), convert.TimeOf(s.SentAt)}
	})}, nil
}

func stepInfoOf(r *corvov1.StepRecord) StepInfo {
	info := StepInfo{
		Name: r.Name, Branch: r.Branch, Result: convert.RawJSON(r.ResultJson), Error: r.Error, Key: r.Key,
		Kind: StepKind(convert.EnumWord("STEP_KIND_", r.Kind)), State: StepState(convert.EnumWord("STEP_STATE_", r.State)),
		StartedAt: convert.TimeOf(r.StartedAt), FinishedAt: convert.TimeOf(r.FinishedAt), Deadline: convert.TimeOf(r.Deadline),
		Signals: r.Signals, Children: r.Children, Question: r.Question, Signal: r.Signal, Child: r.Child, SkipReason: r.SkipReason,
		HoldID: r.HoldId, Actor: r.Actor, Note: r.Note, ChildJobID: r.ChildJobId, Detached: r.Detached,
		ReservedUSD: r.ReservedUsd, CostEstimated: r.CostEstimated,
		Failures: int(r.Failures), MaxAttempts: int(r.MaxAttempts), Irreversible: r.Irreversible,
		Reason: FailureReason(convert.EnumWord("FAILURE_REASON_", r.Reason)),
	}
	for _, undo := range r.Undos {
		state := convert.EnumWord("UNDO_STATE_", undo.State)
		info.Undos = append(info.Undos, StepUndo{undo.Step, undo.Queue, state, undo.JobId, undo.Undecided, undo.Kept})
	}
	if u := r.Usage; u != nil {
		info.Usage = Usage{u.InputTokens, u.OutputTokens, u.CacheCreationTokens, u.CacheReadTokens, u.Model, u.Provider, u.CostUsd, false}
	}
	return info
}
