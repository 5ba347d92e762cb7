package corvo

import (
	"context"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// BulkAction is what [Search.Bulk] does to each job.
type BulkAction string

// Actions of [Search.Bulk]. Each has the conditions of the same action on one job.
const (
	BulkRetry          BulkAction = "retry"
	BulkDelete         BulkAction = "delete"
	BulkCancel         BulkAction = "cancel"
	BulkMove           BulkAction = "move"
	BulkRequeue        BulkAction = "requeue"
	BulkChangePriority BulkAction = "change_priority"
	BulkHold           BulkAction = "hold"
	BulkApprove        BulkAction = "approve"
	BulkReject         BulkAction = "reject"
)

// BulkTarget selects the jobs of a bulk action: by their IDs, by the token of a preview, or by a filter.
type BulkTarget struct {
	// JobIDs win over Token, and Token wins over Filter.
	JobIDs []string
	Token  string
	// Filter selects all matching jobs. It needs at least one condition.
	Filter JobFilter
	// ExpectedCount is the number of jobs. If it is another one, the call fails with [ScopeChanged]. 0: not checked.
	ExpectedCount int64
	// MoveTo is the new queue of [BulkMove].
	MoveTo string
	// Priority is the new priority of [BulkChangePriority].
	Priority Priority
	// Unchanged skips the jobs that have started, finished or changed their state since the preview. It needs Token.
	Unchanged bool
	// Spread distributes the action evenly over this time, at most 24h, in the background. Default: as fast as possible.
	Spread time.Duration
	// Background runs the action as a task, however few jobs there are.
	Background bool
}

// BulkResult is what a bulk action has done, or the task that it has started.
type BulkResult struct {
	// Affected is the number of changed jobs.
	Affected int64
	// Skipped is the number of other jobs by reason.
	Skipped map[string]int64
	// TaskID is the task of an action in the background. "": the action is done.
	TaskID string
}

// Bulk does an action on many jobs. More than 10,000 are processed in the background: see [Search.Task].
func (s *Search) Bulk(
	ctx context.Context, action BulkAction, target BulkTarget, options ...CallOption,
) (BulkResult, error) {
	request := &corvov1.BulkRequest{
		Action: string(action), JobIds: target.JobIDs, Token: target.Token, ExpectedCount: target.ExpectedCount,
		MoveToQueue: target.MoveTo, Priority: string(target.Priority), Async: target.Background,
		Unchanged: target.Unchanged, SpreadMs: milliseconds(target.Spread),
	}
	if len(target.JobIDs) == 0 && target.Token == "" {
		request.Filter = target.Filter.wire()
	}
	answer, err := call(ctx, s.c, s.c.rpc.bulk.Bulk, request, options...)
	return BulkResult{answer.GetAffected(), answer.GetSkipped(), answer.GetBulkOperationId()}, err
}

// BulkPreview is what a bulk action would change.
type BulkPreview struct {
	// Count is the number of matching jobs, Eligible of those whose state allows the action.
	Count, Eligible int64
	// Token selects exactly these jobs, for 15 minutes.
	Token string
	// Sample has the IDs of some of them.
	Sample []string
}

// Preview returns what a bulk action would change.
func (s *Search) Preview(ctx context.Context, action BulkAction, filter JobFilter) (BulkPreview, error) {
	request := &corvov1.PreviewBulkRequest{Action: string(action), Filter: filter.wire()}
	a, err := call(ctx, s.c, s.c.rpc.bulk.PreviewBulk, request)
	return BulkPreview{a.GetCount(), a.GetEligible(), a.GetToken(), a.GetSample()}, err
}

// BulkTask is a bulk action in the background.
type BulkTask struct {
	ID string
	// Status is "running", "completed" or "cancelled".
	Status string
	// Total is the number of jobs, of which so many are processed, and of these so many changed.
	Total, Processed, Affected int64
	// Skipped is the number of other jobs by reason.
	Skipped map[string]int64
}

// Task returns the progress of a bulk action in the background.
func (s *Search) Task(ctx context.Context, id string) (BulkTask, error) {
	answer, err := call(ctx, s.c, s.c.rpc.bulk.GetBulkTask, &corvov1.GetBulkTaskRequest{Id: id})
	t := answer.GetTask()
	return BulkTask{t.GetId(), t.GetStatus(), t.GetTotal(), t.GetProcessed(), t.GetAffected(), t.GetSkipped()}, err
}

// CancelTask stops a bulk action in the background. What it has done stays.
func (s *Search) CancelTask(ctx context.Context, id string, options ...CallOption) error {
	_, err := call(ctx, s.c, s.c.rpc.bulk.CancelBulkTask, &corvov1.CancelBulkTaskRequest{Id: id}, options...)
	return err
}
