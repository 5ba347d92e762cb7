package corvo

import (
	"context"
	"encoding/json"
	"iter"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Schedules adds jobs at given times. Each slot adds exactly one job, however many servers and clients there are.
type Schedules struct{ c *Client }

// Overlap is what happens at a slot while the job of the previous one has not ended.
type Overlap string

// What happens at a slot while the job of the previous one has not ended.
const (
	OverlapSkip           Overlap = "skip"            // the slot passes without a job
	OverlapAllow          Overlap = "allow"           // the job is added anyway
	OverlapBufferOne      Overlap = "buffer_one"      // the job is added when the previous one has ended
	OverlapCancelPrevious Overlap = "cancel_previous" // the previous job is cancelled
)

// CatchUp is what happens to slots that passed while no server was running.
type CatchUp string

// What happens to slots that passed while no server was running.
const (
	CatchUpLast CatchUp = "last" // one job for all of them
	CatchUpNone CatchUp = "none" // no job
	CatchUpAll  CatchUp = "all"  // one job each, for the newest 100
)

// Schedule says when and how to add a job.
type Schedule struct {
	// Timezone of the cron expression, for example "Europe/Madrid". Default: UTC.
	Timezone string
	// Overlap: default [OverlapSkip].
	Overlap Overlap
	// CatchUp: default [CatchUpLast].
	CatchUp CatchUp
	// Jitter delays each slot by a part of it, always the same for the same slot; at most an hour. Default: none.
	Jitter time.Duration
	// Paused: true pauses the schedule, false resumes it. nil: an existing one stays as it is, a new one runs.
	Paused *bool
	// Description for people, at most 1,024 bytes.
	Description string
	// Job has the options of each job. A time, a delay and a request ID are not allowed.
	Job []EnqueueOption
}

// ScheduleInfo is a schedule with its state.
type ScheduleInfo struct {
	Name        string
	ID          string
	Cron        string
	Timezone    string
	Queue       string
	Payload     json.RawMessage
	Overlap     Overlap
	CatchUp     CatchUp
	Jitter      string
	Paused      bool
	Description string
	// Set is the set that declares the schedule in code. It is empty if the schedule was created by hand.
	Set string
	// Runs is the number of added jobs. Skipped slots passed because of the overlap, missed ones without a server.
	Runs, Skipped, Missed int
	LastJobID             string
	// NextRunAt is zero if the schedule is paused or has no further slot.
	NextRunAt  time.Time
	LastSlotAt time.Time
	// BufferedSlotAt is the slot whose job waits for the end of the previous one. Zero: none.
	BufferedSlotAt time.Time
	CreatedAt      time.Time
	UpdatedAt      time.Time
}

// Put creates the schedule of this name or replaces its content. cron has five fields, or six with seconds first, or is
// "@daily" and the like, or "@every 5m". replaced: it existed.
func (s *Schedules) Put(
	ctx context.Context, name, cron string, payload Payload, schedule Schedule, options ...CallOption,
) (replaced bool, err error) {
	request, err := scheduleRequest(name, cron, payload, schedule)
	if err != nil {
		return false, err
	}
	answer, err := call(ctx, s.c, s.c.rpc.schedules.PutSchedule, request, options...)
	return answer.GetReplaced(), err
}

func scheduleRequest(name, cron string, payload Payload, schedule Schedule) (*corvov1.PutScheduleRequest, error) {
	job, err := Add(payload, schedule.Job...).request()
	if err != nil {
		return nil, err
	}
	request := &corvov1.PutScheduleRequest{
		Name: name, Cron: cron, Timezone: schedule.Timezone, Job: job, Paused: schedule.Paused,
		Description: schedule.Description,
		Overlap:     corvov1.OverlapPolicy(corvov1.OverlapPolicy_value[enumName("OVERLAP_POLICY_", string(schedule.Overlap))]),
		CatchUp:     corvov1.CatchUpPolicy(corvov1.CatchUpPolicy_value[enumName("CATCH_UP_POLICY_", string(schedule.CatchUp))]),
	}
	if schedule.Jitter != 0 {
		request.Jitter = durationText(schedule.Jitter)
	}
	return request, nil
}

func enumName(prefix, word string) string { return prefix + strings.ToUpper(word) }
func enumWord(prefix, name string) string { return strings.ToLower(strings.TrimPrefix(name, prefix)) }

func scheduleInfo(s *corvov1.Schedule) ScheduleInfo {
	return ScheduleInfo{
		Name: s.Name, ID: s.Id, Set: s.Set, Cron: s.Cron, Timezone: s.Timezone, Queue: s.GetJob().GetQueue(),
		Payload: rawJSON(s.GetJob().GetPayloadJson()), Jitter: s.Jitter, Paused: s.Paused, Description: s.Description,
		Overlap: Overlap(enumWord("OVERLAP_POLICY_", s.Overlap.String())),
		CatchUp: CatchUp(enumWord("CATCH_UP_POLICY_", s.CatchUp.String())),
		Runs:    int(s.Runs), Skipped: int(s.Skipped), Missed: int(s.Missed), LastJobID: s.LastJobId,
		NextRunAt: timeOf(s.NextRunAt), LastSlotAt: timeOf(s.LastSlotAt),
		BufferedSlotAt: timeOf(s.BufferedSlotAt), CreatedAt: timeOf(s.CreatedAt),
		UpdatedAt: timeOf(s.UpdatedAt),
	}
}

// Get returns a schedule. It fails with [NotFound] if there is none.
func (s *Schedules) Get(ctx context.Context, name string) (ScheduleInfo, error) {
	answer, err := call(ctx, s.c, s.c.rpc.schedules.GetSchedule, &corvov1.GetScheduleRequest{Name: name})
	if err != nil {
		return ScheduleInfo{}, err
	}
	return scheduleInfo(answer.Schedule), nil
}

// List returns all schedules in the order of their creation.
func (s *Schedules) List(ctx context.Context) iter.Seq2[ScheduleInfo, error] {
	return pages(func(token string) ([]ScheduleInfo, string, error) {
		request := &corvov1.ListSchedulesRequest{PageToken: token}
		answer, err := call(ctx, s.c, s.c.rpc.schedules.ListSchedules, request)
		return convert(answer.GetSchedules(), scheduleInfo), answer.GetNextPageToken(), err
	})
}

// Delete deletes a schedule. Its jobs stay.
func (s *Schedules) Delete(ctx context.Context, name string, options ...CallOption) error {
	_, err := call(ctx, s.c, s.c.rpc.schedules.DeleteSchedule, &corvov1.DeleteScheduleRequest{Name: name}, options...)
	return err
}

// Pause lets the slots of a schedule pass without a job.
func (s *Schedules) Pause(ctx context.Context, name string, options ...CallOption) error {
	_, err := call(ctx, s.c, s.c.rpc.schedules.PauseSchedule, &corvov1.PauseScheduleRequest{Name: name}, options...)
	return err
}

// Resume continues a schedule with its next slot.
func (s *Schedules) Resume(ctx context.Context, name string, options ...CallOption) error {
	_, err := call(ctx, s.c, s.c.rpc.schedules.ResumeSchedule, &corvov1.ResumeScheduleRequest{Name: name}, options...)
	return err
}

// Run adds a job of the schedule now, whatever its pause and overlap say. The slots stay as they are.
func (s *Schedules) Run(ctx context.Context, name string, options ...CallOption) (Enqueued, error) {
	answer, err := call(ctx, s.c, s.c.rpc.schedules.RunSchedule, &corvov1.RunScheduleRequest{Name: name}, options...)
	return Enqueued{ID: answer.GetJobId(), Duplicate: answer.GetDuplicate()}, err
}

// Next returns the next slots of a schedule, 1 to 100; 0: 5.
func (s *Schedules) Next(ctx context.Context, name string, count int) ([]time.Time, error) {
	return s.next(ctx, &corvov1.NextRunsRequest{Name: name, Count: int32(count)})
}

// Try returns the next slots of a cron expression, 1 to 100; 0: 5. Timezone "": UTC.
func (s *Schedules) Try(ctx context.Context, cron, timezone string, count int) ([]time.Time, error) {
	return s.next(ctx, &corvov1.NextRunsRequest{Cron: cron, Timezone: timezone, Count: int32(count)})
}

func (s *Schedules) next(ctx context.Context, request *corvov1.NextRunsRequest) ([]time.Time, error) {
	answer, err := call(ctx, s.c, s.c.rpc.schedules.NextRuns, request)
	return convert(answer.GetRuns(), (*timestamppb.Timestamp).AsTime), err
}
