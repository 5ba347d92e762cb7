package corvo

// This file defines the options of a job, except for those in flow.go. A new option needs only a new function here.

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// EnqueueOption is an option of a job. If its value is invalid, the call fails with [InvalidArgument] and sends
// nothing.
type EnqueueOption interface {
	applyToJob(*corvov1.EnqueueRequest) error
}

type jobOption func(*corvov1.EnqueueRequest) error

func (set jobOption) applyToJob(job *corvov1.EnqueueRequest) error { return set(job) }

// WithOptions combines several options into one. If an option appears twice, the later value is used.
func WithOptions(options ...EnqueueOption) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) (err error) {
		for _, option := range options {
			err = cmp.Or(err, option.applyToJob(job)) // definitionOf needs the options after an invalid one too
		}
		return err
	})
}

func (id RequestIDOption) applyToJob(job *corvov1.EnqueueRequest) error {
	job.RequestId = string(id)
	return atMost("request_id", string(id), 128)
}

// Priority orders the pending jobs of a queue.
type Priority string

// The named priorities. A steady stream of higher-priority jobs can keep the other jobs in the same queue from ever
// running.
const (
	Low      Priority = "low" // The same as LowPriority(5).
	Normal   Priority = "normal"
	High     Priority = "high"
	Critical Priority = "critical"
)

// LowPriority returns one of the priorities below [Normal]. The level is 3 to 9, and 9 is the lowest.
func LowPriority(level int) Priority { return Priority(strconv.Itoa(level)) }

// WithPriority sets the job's priority. Jobs with a higher priority are fetched before other jobs in the same queue.
// Default: [Normal], or the parent's priority for a child that a step or a commit adds.
func WithPriority(p Priority) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.Priority = string(p)
		return core.CheckPriority(job.Priority)
	})
}

// WithMaxAttempts sets how many times the job is tried, including the first attempt, before it is dead. The maximum is
// 1,000,000, and 0 means the same as 1. Default: 3.
func WithMaxAttempts(n int) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		if n < 0 || n > 1_000_000 {
			return invalid("max_attempts", fmt.Sprintf("must be 0 to 1000000, not %d", n))
		}
		attempts := int32(n)
		job.MaxRetries = &attempts
		return nil
	})
}

// Backoff is how the delay between attempts grows.
type Backoff string

// The backoff strategies. [WithBackoffBase] sets the delay that they start from.
const (
	EqualJitter Backoff = "equal_jitter" // a random time between half and all of Exponential
	FullJitter  Backoff = "full_jitter"  // a random time between 0 and all of Exponential
	Exponential Backoff = "exponential"  // doubles each time
	Linear      Backoff = "linear"       // grows by the base each time
	Fixed       Backoff = "fixed"        // always the base
	NoBackoff   Backoff = "none"         // the next attempt starts at once
)

// WithBackoff sets how the delay between attempts grows. Default: [EqualJitter], so that jobs that failed together are
// not retried together.
func WithBackoff(b Backoff) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.RetryBackoff = string(b)
		switch b {
		case "", EqualJitter, FullJitter, Exponential, Linear, Fixed, NoBackoff:
			return nil
		}
		return invalid("backoff", fmt.Sprintf("cannot be %.64q; use one of the constants of its type", b))
	})
}

// WithBackoffBase sets the delay after the first failed attempt, before jitter, from 0 to 366 days. Default: 5s.
// Above 10 minutes, the delays have no limit unless you set [WithBackoffMax].
func WithBackoffBase(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.RetryBaseDelay = durationText(d) // the number in milliseconds knows no 0
		return span("backoff_base", d)
	})
}

// WithBackoffMax sets the longest delay between attempts, up to 366 days. Use 0 for no limit. Default: 10m.
func WithBackoffMax(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.RetryMaxDelay = durationText(d)
		return span("backoff_max", d)
	})
}

// WithDelay sets how long the job waits before it can run, up to 366 days. A negative delay counts as 0. You cannot
// combine it with [WithScheduledAt]. Default: 0.
func WithDelay(d time.Duration) EnqueueOption {
	d = max(d, 0)
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.DelayMs = core.Milliseconds(d)
		return span("delay", d)
	})
}

// WithScheduledAt sets the earliest time at which the job can run. Default: now.
func WithScheduledAt(t time.Time) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.ScheduledAt = timestamppb.New(t)
		if job.ScheduledAt.CheckValid() != nil {
			return invalid("scheduled_at", "must be between the years 1 and 9999")
		}
		return nil
	})
}

// WithUniqueKey prevents duplicates. While an unfinished job in the same queue has this key (1 to 255 bytes),
// Enqueue creates nothing and returns that job with Duplicate set. Default: none.
func WithUniqueKey(key string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.UniqueKey = key
		return checkKey("unique_key", key)
	})
}

// WithUniquePeriod sets how long [WithUniqueKey] keeps blocking duplicates after the job has completed. It can be up to
// 366 days, and is rounded up to seconds. Default: 0.
func WithUniquePeriod(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.UniquePeriod = int64(math.Ceil(d.Seconds()))
		return span("unique_period", d)
	})
}

// WithIdempotencyKey sets a key of 1 to 255 bytes. While the job is unfinished, and for at least 24 hours,
// another enqueue with this key in any queue of the
// namespace creates nothing and returns this job as a duplicate, even after the job has finished. Default: none.
func WithIdempotencyKey(key string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.IdempotencyKey = key
		return checkKey("idempotency_key", key)
	})
}

// checkKey rejects an empty key. The server cannot tell it from no key, so it would accept every duplicate.
func checkKey(field, key string) error {
	if key == "" {
		return invalid(field, "is empty; pass a key, or omit the option")
	}
	return atMost(field, key, 255)
}

// WithCallbackURL sets an http or https URL of at most 2,048 bytes. It receives a POST, like that of a webhook, when the job
// is completed, dead or cancelled. Default: none.
func WithCallbackURL(url string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.CallbackUrl = url
		return atMost("callback_url", url, 2048)
	})
}

// WithCreator records you as the job's creator. The server accepts only your own ID, which Access.WhoAmI of package admin
// returns as CallerID. Default: none.
func WithCreator(callerID string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.Creator = callerID
		return atMost("creator", callerID, 64)
	})
}

// WithExpireAfter makes the job dead if no worker has fetched it within this time, which can be up to 366 days. The
// time starts after [WithDelay] or [WithScheduledAt]. By default, the job never expires.
func WithExpireAfter(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.ExpireAfterMs = core.Milliseconds(d)
		return cmp.Or(timeAllowed("expire_after", d), span("expire_after", d))
	})
}

// WithTimeLimit sets the longest time that one attempt may run, up to 24h. The handler's context is then cancelled
// with the cause [Timeout]. A result that arrives within [WithStuckGrace] still completes the job. Default: no limit.
func WithTimeLimit(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.TimeLimitMs = core.Milliseconds(d)
		return cmp.Or(timeAllowed("time_limit", d), spanWithinDay("time_limit", d))
	})
}

// timeAllowed rejects 0. The server reads it as no limit, but a caller who has computed it means that no time is left.
func timeAllowed(field string, d time.Duration) error {
	if d <= 0 {
		return invalid(field, "must be more than 0; skip a job that has no time left, or omit the option for no limit")
	}
	return nil
}

// WithTags sets labels that you can search for, at most 16 KiB as JSON. Default: none.
func WithTags(tags map[string]any) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) (err error) {
		job.TagsJson, err = jsonText("tags", tags)
		return err
	})
}

// WithCheckpoint sets the value that [Delivery.LastCheckpoint] returns in the first attempt, at most 4 MB as JSON.
func WithCheckpoint(checkpoint any) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) (err error) {
		job.CheckpointJson, err = jsonText("checkpoint", checkpoint)
		return err
	})
}

// WithParentID makes the job a child of another job, so that Batches.Children of package admin lists it. Jobs that are
// enqueued by [Delivery.Commit] have the running job as their parent by default.
func WithParentID(id string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.ParentId = id
		return atMost("parent_id", id, 64)
	})
}

// WithBatchID adds the job to an open batch from [Batches.Create].
func WithBatchID(id string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.BatchId = id
		return atMost("batch_id", id, 64)
	})
}

// WithDependsOn lists up to 1,000 jobs that must complete before this job can run. If one of them does not exist, the
// call fails with [NotFound].
func WithDependsOn(ids ...string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.DependsOn = append([]string(nil), ids...)
		if len(ids) > 1000 {
			return invalid("depends_on", fmt.Sprintf("must have at most 1000 jobs, not %d", len(ids)))
		}
		return nil
	})
}

// WithIgnoreMissingDependencies treats a job in [WithDependsOn] as completed if it has already been deleted or purged.
func WithIgnoreMissingDependencies() EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.IgnoreMissingDependencies = true
		return nil
	})
}

// WithTraceparent sets the W3C trace context that the worker's span continues. By default, it comes from the client's
// [WithTraceContext].
func WithTraceparent(traceparent string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.Traceparent = traceparent
		return atMost("traceparent", traceparent, 64)
	})
}

// WithTracestate sets the W3C tracestate that belongs to [WithTraceparent]. By default, it comes from the client's
// [WithTracestateFrom].
func WithTracestate(tracestate string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.CodeqTraceState = tracestate
		return atMost("tracestate", tracestate, tracestateBytesMax)
	})
}

// Agent holds the limits of an agent job, which runs in iterations (see [Continue]). A zero field means no limit.
type Agent struct {
	// MaxIterations is how many iterations the job may run before it is held for approval.
	MaxIterations int
	// MaxCostUSD is how much all iterations together may cost, in US dollars, before the job is held for approval.
	MaxCostUSD float64
	// IterationTimeout is the time limit for one iteration. An iteration that takes longer counts as a failed attempt.
	IterationTimeout time.Duration
}

// WithAgent makes the job an agent job. Agent{} has no limits.
func WithAgent(limits Agent) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		if limits.MaxIterations < 0 || limits.MaxIterations > math.MaxInt32 {
			return invalid("agent.max_iterations", fmt.Sprintf("must be 0 or more, not %d", limits.MaxIterations))
		}
		if !(limits.MaxCostUSD >= 0) {
			return invalid("agent.max_cost_usd", fmt.Sprintf("must be 0 or more, not %v", limits.MaxCostUSD))
		}
		job.Agent = &corvov1.AgentConfig{MaxIterations: int32(limits.MaxIterations), MaxCostUsd: limits.MaxCostUSD}
		if limits.IterationTimeout != 0 {
			job.Agent.IterationTimeout = durationText(limits.IterationTimeout)
		}
		return span("agent.iteration_timeout", limits.IterationTimeout)
	})
}

const longest = 366 * 24 * time.Hour

func span(field string, d time.Duration) error {
	if d < 0 || d > longest {
		return invalid(field, fmt.Sprintf("must be 0 to 366 days, not %v", d))
	}
	return nil
}

func spanWithinDay(field string, d time.Duration) error {
	if d < 0 || d > 24*time.Hour {
		return invalid(field, fmt.Sprintf("must be 0 to 24h, not %v", d))
	}
	return nil
}

func atMost(field, text string, bytes int) error {
	if len(text) > bytes {
		return invalid(field, fmt.Sprintf("must have at most %d bytes, not %d", bytes, len(text)))
	}
	if !utf8.ValidString(text) {
		return invalid(field, fmt.Sprintf("must be valid UTF-8, not %q", text))
	}
	return nil
}

func durationText(d time.Duration) string { return fmt.Sprintf("%dms", core.Milliseconds(d)) }
