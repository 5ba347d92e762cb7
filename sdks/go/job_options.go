package corvo

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// EnqueueOption is an option of a new job. A value out of range makes the call fail with the reason [InvalidArgument]
// before anything is sent.
type EnqueueOption interface {
	applyToJob(*corvov1.EnqueueRequest) error
}

type jobOption func(*corvov1.EnqueueRequest) error

func (set jobOption) applyToJob(job *corvov1.EnqueueRequest) error { return set(job) }

// WithOptions makes one option of several. The last one of a kind counts.
func WithOptions(options ...EnqueueOption) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		for _, option := range options {
			if err := option.applyToJob(job); err != nil {
				return err
			}
		}
		return nil
	})
}

func (id RequestIDOption) applyToJob(job *corvov1.EnqueueRequest) error {
	job.RequestId = string(id)
	return atMost("request_id", string(id), 128)
}

// Priority orders the pending jobs of a queue.
type Priority string

// Priorities. A steady stream of urgent jobs keeps the others of the same queue waiting.
const (
	Normal   Priority = "normal"
	High     Priority = "high"
	Critical Priority = "critical"
)

// LowPriority returns one of the priorities below [Normal]. The level is 3 to 9, and 9 is the lowest.
func LowPriority(level int) Priority { return Priority(strconv.Itoa(level)) }

func (p Priority) check() error {
	if p == "" || p == Normal || p == High || p == Critical || (len(p) == 1 && p >= "3" && p <= "9") {
		return nil
	}
	return invalid("priority", fmt.Sprintf(`must be "critical", "high", "normal" or "3" to "9", not %q`, p))
}

// WithPriority sets the priority. Default: [Normal].
func WithPriority(p Priority) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.Priority = string(p)
		return p.check()
	})
}

// WithMaxAttempts sets the number of attempts in total, at most 1,000,000. 0 and 1 both mean one attempt. Default: 3.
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

// Kinds of back-off. The first delay is the base of [WithBackoff].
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
		return nil
	})
}

// WithBackoffBase sets the first delay between attempts, 0 to 366 days. Default: 5s.
func WithBackoffBase(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.RetryBaseDelay = durationText(d) // the number in milliseconds knows no 0
		return span("backoff_base", d)
	})
}

// WithBackoffMax sets the longest delay between attempts, 0 to 366 days. 0: no maximum. Default: 10m.
func WithBackoffMax(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.RetryMaxDelay = durationText(d)
		return span("backoff_max", d)
	})
}

// WithDelay sets how long the job waits before a worker can have it, 0 to 366 days, by the server's clock. Not together
// with [WithScheduledAt]. Default: 0.
func WithDelay(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.DelayMs = milliseconds(d)
		return span("delay", d)
	})
}

// WithScheduledAt sets the earliest time at which a worker can have the job. Default: now.
func WithScheduledAt(t time.Time) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.ScheduledAt = timestamppb.New(t)
		if job.ScheduledAt.CheckValid() != nil {
			return invalid("scheduled_at", "must be between the years 1 and 9999")
		}
		return nil
	})
}

// WithUniqueKey sets a key, at most 255 bytes, that at most one live job of the queue holds: from its enqueue until it is
// completed, dead, cancelled or deleted. Adding another job returns the holder with Duplicate. Default and "": not unique.
func WithUniqueKey(key string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.UniqueKey = key
		return atMost("unique_key", key, 255)
	})
}

// WithUniquePeriod sets how long the job holds its unique key after it was completed, 0 to 366 days, rounded up to
// seconds. Default: 0.
func WithUniquePeriod(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.UniquePeriod = int64(math.Ceil(d.Seconds()))
		return span("unique_period", d)
	})
}

// WithIdempotencyKey sets a key of at most 255 bytes that is unique in the namespace. For 24 hours, another job with the same
// key is not added, and its result has the ID of this job, even if this job has finished. Default: none.
func WithIdempotencyKey(key string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.IdempotencyKey = key
		return atMost("idempotency_key", key, 255)
	})
}

// WithCallbackURL sets an http or https URL of at most 2,048 bytes. It receives a POST, like that of a webhook, when the job
// is completed, dead or cancelled. Default: none.
func WithCallbackURL(url string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.CallbackUrl = url
		return atMost("callback_url", url, 2048)
	})
}

// WithExpireAfter sets the time within which a worker must have fetched the job; otherwise it is dead. At most
// 366 days, counted from [WithDelay] or [WithScheduledAt] if they are given. Default and 0: never.
func WithExpireAfter(d time.Duration) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.ExpireAfterMs = milliseconds(d)
		return span("expire_after", d)
	})
}

// WithTags labels the job, at most 16 KiB as JSON. Searches find jobs by their tags. Default: none.
func WithTags(tags map[string]any) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) (err error) {
		job.TagsJson, err = jsonText("tags", tags)
		return err
	})
}

// WithCheckpoint sets what the first attempt finds as its checkpoint, at most 256 KiB as JSON. Default: none.
func WithCheckpoint(checkpoint any) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) (err error) {
		job.CheckpointJson, err = jsonText("checkpoint", checkpoint)
		return err
	})
}

// WithParentID names the job that this one belongs to. See [Batches.Children]. Default: none; in [Delivery.Step], the
// job of the step.
func WithParentID(id string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.ParentId = id
		return atMost("parent_id", id, 64)
	})
}

// WithBatchID adds the job to an open batch of [Batches.Create]. Default: none.
func WithBatchID(id string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.BatchId = id
		return atMost("batch_id", id, 64)
	})
}

// WithDependsOn names up to 1,000 jobs that must be completed before a worker can have this one. A job that does
// not exist is rejected with [NotFound]. Default: none.
func WithDependsOn(ids ...string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.DependsOn = append([]string(nil), ids...)
		if len(ids) > 1000 {
			return invalid("depends_on", fmt.Sprintf("must have at most 1000 jobs, not %d", len(ids)))
		}
		return nil
	})
}

// WithIgnoreMissingDependencies counts a job of [WithDependsOn] as completed if it has already been deleted or purged.
func WithIgnoreMissingDependencies() EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.IgnoreMissingDependencies = true
		return nil
	})
}

// WithTraceparent sets the W3C trace context that the worker continues. Default: that of [WithTraceContext].
func WithTraceparent(traceparent string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		job.Traceparent = traceparent
		return atMost("traceparent", traceparent, 64)
	})
}

// Agent limits an agent job, which workers process in iterations. See [Continue].
type Agent struct {
	// MaxIterations is the number of iterations after which a person has to approve the job. 0: no limit.
	MaxIterations int
	// MaxCostUSD is the cost above which a person has to approve the job. 0: no limit.
	MaxCostUSD float64
	// IterationTimeout ends an iteration as a failed attempt, even if heartbeats arrive. 0: no limit.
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

// Chain names the jobs that follow a job, each added when the one before is completed. The payload of a step must be a
// JSON object; the server adds `previous_job_id` and `previous_result` to it.
type Chain struct {
	// Then has the steps behind the first one, 1 to 999.
	Then []Payload
	// OnFailure is added once if a step dies. Its payload gets `failed_job_id`, `failed_step` and `error`. nil: nothing.
	OnFailure Payload
	// OnExit is added once after the last step, or after the step that ended the chain. nil: nothing.
	OnExit Payload
}

// WithChain makes the job the first step of a chain.
func WithChain(chain Chain) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		if len(chain.Then) == 0 || len(chain.Then) > 999 {
			return invalid("chain.then", fmt.Sprintf("must have 1 to 999 steps, not %d", len(chain.Then)))
		}
		wire := &corvov1.Chain{Steps: []*corvov1.ChainStep{{Queue: job.Queue}}}
		for i, payload := range chain.Then {
			step, err := chainStep(fmt.Sprintf("chain.then[%d]", i), payload)
			if err != nil {
				return err
			}
			wire.Steps = append(wire.Steps, step)
		}
		var err error
		if wire.OnFailure, err = chainStep("chain.on_failure", chain.OnFailure); err != nil {
			return err
		}
		wire.OnExit, err = chainStep("chain.on_exit", chain.OnExit)
		job.Chain = wire
		return err
	})
}

func chainStep(field string, payload Payload) (*corvov1.ChainStep, error) {
	if payload == nil {
		return nil, nil
	}
	job, options, err := followUp(field, payload)
	return &corvov1.ChainStep{Queue: job.GetQueue(), PayloadJson: job.GetPayloadJson(), Options: options}, err
}

// followUp converts a job that the server adds later, as a step of a chain or the callback of a batch. It has the default
// options of its payload type, and it is an error if such a job cannot have one of them.
func followUp(field string, payload Payload) (*corvov1.EnqueueRequest, *corvov1.JobOptions, error) {
	job, err := Add(payload).request()
	if refused, ok := err.(*Error); ok {
		refused.Field, refused.Message = field+"."+refused.Field, field+"."+refused.Message
	}
	if _, hasDefaults := payload.(defaulter); err != nil || !hasDefaults {
		return job, nil, err
	}
	options := new(corvov1.JobOptions)
	target := options.ProtoReflect()
	job.ProtoReflect().Range(func(given protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if option := target.Descriptor().Fields().ByName(given.Name()); option != nil {
			target.Set(option, value)
		} else if given.Number() != queueField && given.Number() != payloadField {
			err = invalid(field+"."+strings.TrimSuffix(string(given.Name()), "_json"), fmt.Sprintf(
				"cannot be set for a chain step or a batch callback; remove it from the Defaults of %T", payload))
		}
		return err == nil
	})
	return job, options, err
}

const longest = 366 * 24 * time.Hour

func span(field string, d time.Duration) error {
	if d < 0 || d > longest {
		return invalid(field, fmt.Sprintf("must be 0 to 366 days, not %v", d))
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

// milliseconds rounds up, so that nothing starts or ends early.
func milliseconds(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}

func durationText(d time.Duration) string { return fmt.Sprintf("%dms", milliseconds(d)) }
