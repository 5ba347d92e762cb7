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
// [WaitFor]. The value can be up to 256 KiB as JSON, and nil is sent as true. Signal fails with [WrongState] if the job has
// finished, and with [QuotaExceeded] if it has no room for more unread signals of that name.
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
	Name string
	// Kind is "run", "wait", "question" or "call", or "rollback" for the record that starts a rollback.
	Kind string
	// State is "open", "completed", "failed" or "cancelled".
	State string
	// Result is the function's return value, the signal's value or the child's result, as JSON.
	Result json.RawMessage
	// Error and ErrorReason are the Message and the Reason of a failed step's [StepError]. An open function has the error of
	// its latest attempt here. A cancelled step has the reason [JobCancelled], or STEP_CANCELLED if the handler cancelled it.
	Error       string
	ErrorReason Reason
	// Attempt is the number of the attempt that recorded the step.
	Attempt               int
	StartedAt, FinishedAt time.Time
	// Signals, Steps and Question say what a wait is for, and Deadline is when it times out.
	Signals, Steps []string
	Question       string
	Deadline       time.Time
	// Trigger is what completed a wait: "signal", "step", "answer" or "timeout". TriggerName names the signal or step.
	Trigger, TriggerName string
	// HoldID identifies the question. Pass it to [WithHoldID] to answer.
	HoldID string
	// Approved, Actor and Note are the [Answer] to the question.
	Approved    bool
	Actor, Note string
	// ChildJobID is the ID of the job that a call enqueued. Detached is true if it came from [StartDetached].
	ChildJobID string
	Detached   bool
	// Usage is what has been charged for the step, and ReservedUSD is what is still reserved for it.
	Usage       Usage
	ReservedUSD float64
	// CostEstimated is true if a whole reservation was charged, because the worker did not report the real cost.
	CostEstimated bool
	// Failures is how many attempts of the function have failed. MaxAttempts is its [WithStepAttempts], or 0 if it has none.
	Failures, MaxAttempts int
	// Inserted is true if the step started during a replay, which usually means that newer code has added it.
	Inserted bool
	// Uncancellable is true if the step has [WithUncancellableStep] or [WithUncancellableChild].
	Uncancellable bool
	// ChildUndoUnfinished is true if the call has failed, and its child has not completed a step that may undo earlier work.
	ChildUndoUnfinished bool
	// SkippedSignals is how many signals the wait has skipped because they did not fit its type.
	SkippedSignals int
	// Fingerprint identifies the queue and the payload of a call. It is empty after [WithPayloadMayVary].
	Fingerprint string
	// UndoKey is the step's idempotency key if it has [WithUndo], and is empty otherwise.
	UndoKey string
}

// UnreadSignal is a signal that no step has received yet.
type UnreadSignal struct {
	Name   string
	Value  json.RawMessage
	SentAt time.Time
}

// Steps returns a job's steps and its unread signals. They remain available after the job has finished.
func (c *Client) Steps(ctx context.Context, jobID string) (JobSteps, error) {
	jobID, err := c.idOf(ctx, jobID)
	if err != nil {
		return JobSteps{}, err
	}
	all, err := listSteps(jobID, "", func(request *corvov1.ListStepsRequest) (*corvov1.ListStepsResponse, error) {
		return call(ctx, c, c.rpc.step.ListSteps, request)
	})
	return JobSteps{convert.MapList(all.GetSteps(), stepInfoOf), convert.MapList(all.GetUnreadSignals(), func(s *corvov1.UnreadSignal) UnreadSignal {
		return UnreadSignal{s.Name, convert.RawJSON(s.ValueJson), convert.TimeOf(s.SentAt)}
	})}, err
}

// listSteps reads all pages after a cursor, and merges them into one response with the steps in the order of their creation.
func listSteps(
	jobID, cursor string, read func(*corvov1.ListStepsRequest) (*corvov1.ListStepsResponse, error),
) (*corvov1.ListStepsResponse, error) {
	records, restarted := make(map[string]*corvov1.StepRecord), false
	var keys keyParts // only a first page has them
	for {
		page, err := read(&corvov1.ListStepsRequest{JobId: jobID, Cursor: cursor})
		if err != nil {
			return nil, err
		}
		if page.Restarted {
			clear(records)
			restarted = true
		}
		if page.Restarted || cursor == "" {
			keys = keyParts{page.Generations}
		}
		for _, record := range page.Steps {
			records[record.Name] = record
		}
		if cursor = page.Cursor; !page.HasMore {
			page.Generations = keys.generations
			page.Restarted, page.Steps = restarted, slices.SortedFunc(maps.Values(records), func(a, b *corvov1.StepRecord) int {
				return cmp.Compare(a.CreatedVersion, b.CreatedVersion)
			})
			return page, nil
		}
	}
}

func stepInfoOf(r *corvov1.StepRecord) StepInfo {
	info := StepInfo{
		Name: r.Name, Kind: convert.EnumWord("STEP_KIND_", r.Kind), State: convert.EnumWord("STEP_STATE_", r.State), Result: convert.RawJSON(r.ResultJson),
		Error: r.Error, ErrorReason: Reason(r.ErrorReason), Attempt: int(r.Attempt), StartedAt: convert.TimeOf(r.StartedAt),
		FinishedAt: convert.TimeOf(r.FinishedAt), Signals: r.Signals, Steps: r.Steps, Question: r.Question, Deadline: convert.TimeOf(r.Deadline),
		TriggerName: r.TriggerName, Approved: r.Approved, Actor: r.Actor, Note: r.Note, ChildJobID: r.ChildJobId,
		Detached: r.Detached, ReservedUSD: r.ReservedUsd, CostEstimated: r.CostEstimated, HoldID: r.HoldId,
		Failures: int(r.Failures), MaxAttempts: int(r.MaxAttempts), Inserted: r.Inserted, SkippedSignals: int(r.SkippedSignals),
		Uncancellable: r.Uncancellable, ChildUndoUnfinished: r.ChildUndoUnfinished, Fingerprint: r.Fingerprint, UndoKey: r.UndoKey,
	}
	if r.Trigger != corvov1.WaitTrigger_WAIT_TRIGGER_UNSPECIFIED {
		info.Trigger = convert.EnumWord("WAIT_TRIGGER_", r.Trigger)
	}
	if u := r.Usage; u != nil {
		info.Usage = Usage{u.InputTokens, u.OutputTokens, u.CacheCreationTokens, u.CacheReadTokens, u.Model, u.Provider, u.CostUsd}
	}
	return info
}
