package admin

// This file has the calls of [Search] that are written by hand, because they take a job filter in a form of their own.

import (
	"context"
	"iter"
	"math"
	"time"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

// Jobs iterates over all matching jobs, newest first, and loads them page by page. A search of payloads goes on for as
// long as it takes. If it needs payloads that are damaged on the server's disk, it first yields all other matches, and
// then an error that names those jobs and has the reason DATA_LOST.
func (s *Search) Jobs(ctx context.Context, filter JobFilter) iter.Seq2[FoundJob, error] {
	return func(yield func(FoundJob, error) bool) {
		var damaged []string
		matches := convert.Pages(func(cursor string) ([]FoundJob, string, error) {
			page, err := s.Page(ctx, filter, PageOptions{Cursor: cursor, Limit: 200, AllowPartial: true})
			damaged = append(damaged, page.DamagedJobIDs...)
			return page.Jobs, page.Cursor, err
		})
		for job, err := range matches {
			if !yield(job, err) || err != nil {
				return
			}
		}
		if err := core.DamagedError(damaged); err != nil {
			yield(FoundJob{}, err)
		}
	}
}

// Count returns the number of matching jobs. If atLeast is true, the server stopped counting and total is a lower
// bound.
func (s *Search) Count(ctx context.Context, filter JobFilter) (total int64, atLeast bool, err error) {
	page, err := s.Page(ctx, filter, PageOptions{Limit: 1})
	return page.Total, page.TotalAtLeast, err
}

// PageOptions selects one page of a search.
type PageOptions struct {
	// Sort is "created_at" (default), "priority", "started_at", "completed_at" or "attempt".
	Sort string
	// Ascending sorts the lowest value first. By default, the highest value comes first.
	Ascending bool
	// Limit is the page size, 1 to 1,000. Default: 50.
	Limit int
	// Cursor is the Cursor of the previous page. Leave it empty for the first page.
	Cursor string
	// AllowPartial lets a search that must read many jobs stop early, instead of failing because it takes too long.
	// The page then has Partial set, and its Cursor continues the search even if the page has no jobs.
	AllowPartial bool
}

// Page returns one page of the jobs that match. It fails with [corvo.InvalidArgument] if the limit is out of range.
func (s *Search) Page(ctx context.Context, filter JobFilter, o PageOptions) (FoundJobs, error) {
	// The request has the conditions of a filter as its own fields, under the same numbers.
	check, request := new(convert.Check), new(corvov1.SearchJobsRequest)
	conditions, err := proto.Marshal(encodeJobFilter(check, filter))
	if err == nil {
		err = proto.Unmarshal(conditions, request)
	}
	if err != nil {
		return FoundJobs{}, core.Invalid("filter", "is not valid: "+err.Error())
	}
	request.Cursor, request.Limit, request.Sort = o.Cursor, check.Limit("limit", o.Limit, 1000), o.Sort
	request.AllowPartial = o.AllowPartial
	if o.Ascending {
		request.Order = "asc"
	}
	response, err := checkedCall(ctx, s.c, check, s.c.rpc.search.SearchJobs, request)
	return decodeFoundJobs(response), err
}

// BulkAction is what [Search.Bulk] does to each job.
type BulkAction string

// The actions of [Search.Bulk]. Each action skips the jobs whose state does not allow it.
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

// Selection selects the jobs of a bulk action in exactly one way. It is a [JobFilter] with at least one condition, a
// list of [JobIDs], or the [BulkPreview] from [Search.Preview]. If you have stored only a preview's token, use
// BulkPreview{Token: token}.
type Selection interface {
	addTo(check *convert.Check, request *corvov1.BulkRequest)
}

// JobIDs selects the jobs with these IDs. An empty or nil list selects no jobs.
type JobIDs []string

func (ids JobIDs) addTo(_ *convert.Check, request *corvov1.BulkRequest) { request.JobIds = ids }

func (filter JobFilter) addTo(check *convert.Check, request *corvov1.BulkRequest) {
	request.Filter = encodeJobFilter(check, filter)
}

// requireStates rejects a preview without states, because a slice that was never set looks like an omitted one.
func requireStates(check *convert.Check, filter *corvov1.SearchFilter) *corvov1.SearchFilter {
	if len(filter.State) == 0 {
		check.Report(core.Invalid("states", "is required in a preview; list each state that the action is meant for"))
	}
	return filter
}

func (preview BulkPreview) addTo(check *convert.Check, request *corvov1.BulkRequest) {
	if request.Token = preview.Token; request.Token == "" {
		check.Report(core.Invalid("token", "is empty; pass the result of Search.Preview"))
	}
}

// BulkTarget has the jobs of a bulk action, and the action's options.
type BulkTarget struct {
	// Jobs selects the jobs, and is required.
	Jobs Selection
	// ExpectedCount is the number of jobs that you expect to select, and is required with a [JobFilter]. Set it with
	// new(count). The call fails with [corvo.ScopeChanged] if the number differs.
	ExpectedCount *int64
	// MoveTo is the new queue of [BulkMove].
	MoveTo string
	// Priority is the new priority of [BulkChangePriority].
	Priority corvo.Priority
	// Force makes [BulkCancel] stop jobs with steps at once. Default: their handlers can undo their steps first.
	Force bool
	// Unchanged skips the jobs that have started, finished or changed their state since the preview. Jobs must be a preview.
	// A retry always skips them, and so does a filter with one state.
	Unchanged bool
	// Spread distributes the action evenly over this time, at most 24h, in the background. Default: as fast as possible.
	Spread time.Duration
	// Background runs the action as a background task even if only a few jobs match.
	Background bool
}

// Bulk applies an action to many jobs. More than 10,000 jobs are processed in the background, and [Search.Task] reports
// the progress.
//
// With [corvo.Client.ValidateOnly], the request is only checked, and Affected is always 0. Use [Search.Preview] to count the
// jobs.
func (s *Search) Bulk(
	ctx context.Context, action BulkAction, target BulkTarget, options ...corvo.CallOption,
) (BulkResult, error) {
	if target.Jobs == nil {
		return BulkResult{}, core.Invalid("jobs", "is required; set it to a JobFilter, JobIDs or a BulkPreview")
	}
	request := &corvov1.BulkRequest{
		Action: string(action), MoveToQueue: target.MoveTo, Priority: string(target.Priority), Async: target.Background,
		Unchanged: target.Unchanged, Force: target.Force,
	}
	check := new(convert.Check)
	request.SpreadMs = convert.DurationIn[int64](check, "spread", target.Spread, time.Millisecond)
	target.Jobs.addTo(check, request)
	check.Report(core.CheckPriority(request.Priority))
	if target.ExpectedCount != nil {
		request.ExpectedCount = new(check.Between("expected_count", *target.ExpectedCount, 0, math.MaxInt32))
	}
	response, err := checkedCall(ctx, s.c, check, s.c.rpc.bulk.Bulk, request, options...)
	return decodeBulkResult(response), err
}
