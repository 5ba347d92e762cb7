package corvo

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Search finds jobs and acts on many of them.
type Search struct{ c *Client }

// JobFilter selects the jobs that meet all conditions. Zero values are no conditions.
type JobFilter struct {
	Queue       string
	QueuePrefix string
	// States: any of these.
	States   []JobState
	Priority Priority
	// Tags that the job has, with their values.
	Tags map[string]string
	// PayloadContains is text in the payload. Upper and lower case of ASCII letters are equal.
	PayloadContains string
	// PayloadJQ is one condition on the payload, for example `.user.id == 42` or `.items | length > 2`.
	PayloadJQ string
	// Agent selects only agent jobs.
	Agent bool
	// HasErrors: at least one attempt has failed.
	HasErrors     bool
	ErrorContains string
	// ErrorGroup is the group of the last error: ErrorGroup.ID.
	ErrorGroup  string
	UniqueKey   string
	BatchID     string
	ChainID     string
	ParentID    string
	WorkerID    string
	JobIDPrefix string
	// AttemptMin and AttemptMax limit the attempts so far. nil: no limit.
	AttemptMin, AttemptMax *int

	CreatedAfter, CreatedBefore time.Time
	// ScheduledAfter and ScheduledBefore are for the scheduled time or the next attempt.
	ScheduledAfter, ScheduledBefore time.Time
	// StartedAfter and StartedBefore are for the last fetch.
	StartedAfter, StartedBefore     time.Time
	CompletedAfter, CompletedBefore time.Time
	ExpireAfter, ExpireBefore       time.Time
}

func (f JobFilter) wire() *corvov1.SearchFilter {
	at := func(t time.Time) *timestamppb.Timestamp {
		if t.IsZero() {
			return nil
		}
		return timestamppb.New(t)
	}
	number := func(n *int) *int32 {
		if n == nil {
			return nil
		}
		small := int32(*n)
		return &small
	}
	return &corvov1.SearchFilter{
		Queue: f.Queue, QueuePrefix: f.QueuePrefix, Priority: string(f.Priority), Tags: f.Tags,
		State:           convert(f.States, func(s JobState) string { return string(s) }),
		PayloadContains: f.PayloadContains, PayloadJq: f.PayloadJQ, HasErrors: f.HasErrors, Agent: f.Agent,
		ErrorContains: f.ErrorContains, ErrorGroup: f.ErrorGroup, UniqueKey: f.UniqueKey, BatchId: f.BatchID,
		ChainId: f.ChainID, ParentId: f.ParentID, WorkerId: f.WorkerID, JobIdPrefix: f.JobIDPrefix,
		AttemptMin: number(f.AttemptMin), AttemptMax: number(f.AttemptMax),
		CreatedAfter: at(f.CreatedAfter), CreatedBefore: at(f.CreatedBefore),
		ScheduledAfter: at(f.ScheduledAfter), ScheduledBefore: at(f.ScheduledBefore),
		StartedAfter: at(f.StartedAfter), StartedBefore: at(f.StartedBefore),
		CompletedAfter: at(f.CompletedAfter), CompletedBefore: at(f.CompletedBefore),
		ExpireAfter: at(f.ExpireAfter), ExpireBefore: at(f.ExpireBefore),
	}
}

// FoundJob is a job in a list. [Client.Job] has everything about it.
type FoundJob struct {
	ID          string
	Queue       string
	State       JobState
	Priority    Priority
	Payload     json.RawMessage
	Tags        json.RawMessage
	Attempt     int
	MaxAttempts int
	UniqueKey   string
	BatchID     string
	ParentID    string
	ChainID     string
	ChainStep   int
	WorkerID    string
	ErrorGroup  string

	CreatedAt      time.Time
	StartedAt      time.Time
	CompletedAt    time.Time
	FailedAt       time.Time
	ScheduledAt    time.Time
	LeaseExpiresAt time.Time
}

func foundJob(j *corvov1.JobSummary) FoundJob {
	return FoundJob{
		ID: j.Id, Queue: j.Queue, State: stateOf(j.State), Priority: priorityOf(j.Priority),
		Payload: rawJSON(j.PayloadJson), Tags: rawJSON(j.TagsJson), Attempt: int(j.Attempt),
		MaxAttempts: int(j.MaxRetries), UniqueKey: j.UniqueKey, BatchID: j.BatchId, ParentID: j.ParentId,
		ChainID: j.ChainId, ChainStep: int(j.GetChainStep()), WorkerID: j.WorkerId, ErrorGroup: j.ErrorGroup,
		CreatedAt: timeOf(j.CreatedAt), StartedAt: timeOf(j.StartedAt), CompletedAt: timeOf(j.CompletedAt),
		FailedAt: timeOf(j.FailedAt), ScheduledAt: timeOf(j.ScheduledAt), LeaseExpiresAt: timeOf(j.LeaseExpiresAt),
	}
}

// Jobs returns all jobs that match, newest first. It asks for the next page when the loop needs it.
func (s *Search) Jobs(ctx context.Context, filter JobFilter) iter.Seq2[FoundJob, error] {
	return pages(func(cursor string) ([]FoundJob, string, error) {
		page, err := s.Page(ctx, filter, PageOptions{Cursor: cursor, Limit: 200})
		return page.Jobs, page.Cursor, err
	})
}

// Count returns the number of jobs that match. atLeast: the server has stopped counting, and there are more.
func (s *Search) Count(ctx context.Context, filter JobFilter) (total int64, atLeast bool, err error) {
	page, err := s.Page(ctx, filter, PageOptions{Limit: 1})
	return page.Total, page.TotalAtLeast, err
}

// PageOptions selects one page of a search.
type PageOptions struct {
	// Sort is "created_at" (default), "priority", "started_at", "completed_at" or "attempt".
	Sort string
	// Ascending: the lowest value first. Default: the highest.
	Ascending bool
	// Limit is the largest number of jobs, 1 to 1,000. Default: 50.
	Limit int
	// Cursor is that of the page before. Default: the first page.
	Cursor string
}

// FoundJobs is one page of a search.
type FoundJobs struct {
	Jobs []FoundJob
	// Total is the number of jobs on all pages. TotalAtLeast: the server has stopped counting, and there are more.
	Total        int64
	TotalAtLeast bool
	// Cursor selects the next page. "": this is the last.
	Cursor string
	// LogIndex is the log index that the answer has seen. See [Client.AtLeast].
	LogIndex uint64
}

// Page returns one page of the jobs that match. It fails with [InvalidArgument] if the limit is out of range.
func (s *Search) Page(ctx context.Context, filter JobFilter, o PageOptions) (FoundJobs, error) {
	if err := checkLimit(o.Limit, 1000); err != nil {
		return FoundJobs{}, err
	}
	// The request has the conditions of a filter as its own fields, under the same numbers.
	request := new(corvov1.SearchJobsRequest)
	conditions, err := proto.Marshal(filter.wire())
	if err == nil {
		err = proto.Unmarshal(conditions, request)
	}
	if err != nil {
		return FoundJobs{}, invalid("filter", "is not valid: "+err.Error())
	}
	request.Cursor, request.Limit, request.Sort = o.Cursor, int32(o.Limit), o.Sort
	if o.Ascending {
		request.Order = "asc"
	}
	answer, err := call(ctx, s.c, s.c.rpc.search.SearchJobs, request)
	if err != nil {
		return FoundJobs{}, err
	}
	return FoundJobs{convert(answer.Jobs, foundJob), answer.Total, answer.TotalAtLeast, answer.Cursor, answer.LogIndex}, nil
}

// checkLimit refuses what the server would silently replace by its default. 0 asks for that default.
func checkLimit(limit, most int) error {
	if limit < 0 || limit > most {
		return invalid("limit", fmt.Sprintf("must be 1 to %d, not %d", most, limit))
	}
	return nil
}

// TextMatch is a job that [Search.Fulltext] has found. [Client.Job] has everything about it.
type TextMatch struct {
	ID      string
	Queue   string
	State   JobState
	Payload json.RawMessage
	// Tags as JSON. nil: none.
	Tags      json.RawMessage
	CreatedAt time.Time
}

// Fulltext returns the jobs whose payload or tags have all words of a text, newest first; if there are none, those that
// contain the text anywhere in payload, tags or queue name. The text has 1 to 1,000 characters. The result ends after limit
// jobs (1 to 500; 0: 50) or 1 MiB of payloads. It fails with [Required] for an empty text, and with [InvalidArgument] if the
// limit is out of range.
func (s *Search) Fulltext(ctx context.Context, text string, limit int) ([]TextMatch, error) {
	if err := checkLimit(limit, 500); err != nil {
		return nil, err
	}
	request := &corvov1.SearchFulltextRequest{Q: text, Limit: strconv.Itoa(limit)}
	answer, err := call(ctx, s.c, s.c.rpc.search.SearchFulltext, request)
	return convert(answer.GetResults(), func(r *corvov1.FulltextResult) TextMatch {
		return TextMatch{r.Id, r.Queue, stateOf(r.State), rawJSON(r.Payload), rawJSON(r.Tags), timeOf(r.CreatedAt)}
	}), err
}

// ErrorGroup has similar errors of one queue.
type ErrorGroup struct {
	// ID for JobFilter.ErrorGroup.
	ID    string
	Queue string
	// Words is what the errors have in common.
	Words string
	// Sample is the first of these errors.
	Sample string
	// Failures is the number of failed attempts, Dead the number of jobs that died of it.
	Failures, Dead int64
	LastAt         time.Time
	LastJobID      string
}

// Errors returns why jobs fail, the latest group first. Queue "": of all queues. At most 1,000 groups.
func (s *Search) Errors(ctx context.Context, queue string) ([]ErrorGroup, error) {
	request := &corvov1.ListErrorGroupsRequest{Queue: queue, Limit: 1000}
	answer, err := call(ctx, s.c, s.c.rpc.stats.ListErrorGroups, request)
	return convert(answer.GetGroups(), func(g *corvov1.ErrorGroup) ErrorGroup {
		return ErrorGroup{g.Id, g.Queue, g.Words, g.Sample, g.Failures, g.Dead, timeOf(g.LastAt), g.LastJobId}
	}), err
}
