package corvo

import (
	"context"
	"encoding/json"
	"iter"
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
		PayloadContains: f.PayloadContains, PayloadJq: f.PayloadJQ, HasErrors: f.HasErrors,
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
		answer, err := s.page(ctx, filter, cursor, 200)
		return convert(answer.GetJobs(), foundJob), answer.GetCursor(), err
	})
}

// Count returns the number of jobs that match. atLeast: the server has stopped counting, and there are more.
func (s *Search) Count(ctx context.Context, filter JobFilter) (total int64, atLeast bool, err error) {
	answer, err := s.page(ctx, filter, "", 1)
	return answer.GetTotal(), answer.GetTotalAtLeast(), err
}

func (s *Search) page(
	ctx context.Context, filter JobFilter, cursor string, limit int32,
) (*corvov1.SearchJobsResponse, error) {
	// The request has the conditions of a filter as its own fields, under the same numbers.
	request := new(corvov1.SearchJobsRequest)
	conditions, err := proto.Marshal(filter.wire())
	if err == nil {
		err = proto.Unmarshal(conditions, request)
	}
	if err != nil {
		return nil, invalid("filter", "is not valid: "+err.Error())
	}
	request.Cursor, request.Limit = cursor, limit
	return call(ctx, s.c, s.c.rpc.search.SearchJobs, request)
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
