package corvo

// This file creates schedules, which contain a whole job. The other calls of [Schedules] are generated.

import (
	"context"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

// Schedule holds the options of a schedule.
type Schedule struct {
	// Timezone is the IANA time zone in which the cron expression is evaluated, such as "Europe/Madrid". Default: UTC.
	Timezone string
	// Overlap says what to do if a run is due while the previous job is unfinished. Default: [OverlapAllow].
	Overlap Overlap
	// CatchUp says what to do about runs that were missed while the server was down. Default: [CatchUpLast].
	CatchUp CatchUp
	// Jitter delays each run by up to this duration, at most one hour, to spread the load. Default: none.
	Jitter time.Duration
	// Paused pauses or resumes the schedule. If it is nil, an existing schedule keeps its state and a new schedule is
	// active.
	Paused *bool
	// Description is a note for people, at most 1,024 bytes.
	Description string
	// Job holds the options for each job that the schedule enqueues. They cannot include a time, a delay or a request ID.
	Job []EnqueueOption
}

// Put creates a schedule or replaces the schedule with the same name, and reports whether it replaced one. cron is a
// cron expression with five fields (or six, with seconds first), a shortcut such as "@daily", or an interval such as
// "@every 5m".
func (s *Schedules) Put(
	ctx context.Context, name, cron string, payload Payload, schedule Schedule, options ...CallOption,
) (replaced bool, err error) {
	request, err := scheduleRequest(name, cron, payload, schedule)
	if err != nil {
		return false, err
	}
	answer, err := call(ctx, s.c, s.c.rpc.schedule.PutSchedule, request, options...)
	return answer.GetReplaced(), err
}

func scheduleRequest(name, cron string, payload Payload, schedule Schedule) (*corvov1.PutScheduleRequest, error) {
	// A payload type may have a default delay, but the schedule says when its jobs run.
	job, err := Add(payload, WithDelay(0), WithOptions(schedule.Job...)).request()
	if err == nil && job.DelayMs != 0 {
		err = invalid("job.delay_ms", "cannot be set for a schedule; change its cron expression, or use Jitter")
	}
	if err != nil {
		return nil, err
	}
	check := new(convert.Check)
	request := &corvov1.PutScheduleRequest{
		Name: name, Cron: cron, Timezone: schedule.Timezone, Job: job, Paused: schedule.Paused,
		Description: schedule.Description,
		Overlap:     corvov1.OverlapPolicy(check.Enum("overlap", "OVERLAP_POLICY_", corvov1.OverlapPolicy_value, string(schedule.Overlap))),
		CatchUp:     corvov1.CatchUpPolicy(check.Enum("catch_up", "CATCH_UP_POLICY_", corvov1.CatchUpPolicy_value, string(schedule.CatchUp))),
	}
	if schedule.Jitter != 0 {
		request.Jitter = durationText(schedule.Jitter)
	}
	return request, check.Err
}
