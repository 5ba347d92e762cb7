package client

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
)

// EnqueueOption is an option of a job.
type EnqueueOption = corvo.EnqueueOption

// Agent limits an agent job.
type Agent = corvo.Agent

// ChainStep is a step of a chain.
type ChainStep struct {
	Queue   string
	Payload any
}

// WithPriority sets the priority: "critical", "high", "normal" or "low". Anything else is normal.
func WithPriority(priority string) EnqueueOption {
	if p := corvo.Priority(priority); p == corvo.Critical || p == corvo.High || p == corvo.Low {
		return corvo.WithPriority(p)
	}
	return corvo.WithPriority(corvo.Normal)
}

// WithUniqueKey makes the job unique in its queue, for so many seconds after its end.
func WithUniqueKey(key string, period int) EnqueueOption {
	if key == "" { // In Corvo 0.3, an empty key means that the job is not unique.
		return corvo.WithOptions()
	}
	return all{corvo.WithUniqueKey(key), corvo.WithUniquePeriod(time.Duration(period) * time.Second)}.option()
}

// WithMaxRetries sets the number of attempts in total.
func WithMaxRetries(n int) EnqueueOption { return corvo.WithMaxAttempts(n) }

// WithScheduledAt sets the earliest time at which the job runs.
func WithScheduledAt(t time.Time) EnqueueOption { return corvo.WithScheduledAt(t) }

// WithTags labels the job.
func WithTags(tags map[string]string) EnqueueOption {
	labels := make(map[string]any, len(tags))
	for key, value := range tags {
		labels[key] = value
	}
	return corvo.WithTags(labels)
}

// WithExpireAfter sets the time within which a worker must have fetched the job. With 0, the job never expires.
func WithExpireAfter(d time.Duration) EnqueueOption {
	if d == 0 {
		return all{}.option()
	}
	return corvo.WithExpireAfter(d)
}

// WithRetryBackoff sets strategy, first and longest delay between attempts, for example "exponential", "5s", "10m". Empty
// texts keep the defaults. Delays that are not durations are ignored, as an unknown strategy is.
func WithRetryBackoff(strategy, base, longest string) EnqueueOption {
	options := all{corvo.WithBackoff(corvo.Backoff(strings.ToLower(strategy)))}
	if d, err := time.ParseDuration(base); err == nil {
		options = append(options, corvo.WithBackoffBase(d))
		if d > 10*time.Minute { // In Corvo 0.3, the default maximum also shortens the first delay.
			options = append(options, corvo.WithBackoffMax(10*time.Minute))
		}
	}
	if d, err := time.ParseDuration(longest); err == nil {
		options = append(options, corvo.WithBackoffMax(d))
	}
	return options.option()
}

// WithAgent makes the job an agent job.
func WithAgent(agent Agent) EnqueueOption { return corvo.WithAgent(agent) }

// WithChain makes the job the first of these steps. onFailure names the queue of the job that is added if a step dies, and
// onExit that of the end of the chain; "": none.
func WithChain(steps []ChainStep, onFailure, onExit string) EnqueueOption {
	steps = slices.Clone(steps)
	return core.Reveal(corvo.NewJob{}).Option(func(job *corvov1.EnqueueRequest) error { return setChain(job, steps, onFailure, onExit) })
}

func setChain(job *corvov1.EnqueueRequest, steps []ChainStep, onFailure, onExit string) error {
	if len(steps) < 2 || len(steps) > 1000 {
		return core.Invalid("chain.steps", fmt.Sprintf("must have 2 to 1000 steps, not %d", len(steps)))
	}
	check := new(convert.Check)
	later := func(queue string, payload any) *corvov1.ChainStep {
		text := check.JSON("chain.steps.payload", core.Lenient(payload))
		if text != "" && text != "null" && !core.IsObject(text) {
			check.Report(core.Invalid("chain.steps.payload", "must be a JSON object, because the server adds fields to it; use a struct or a map"))
		}
		options := &corvov1.JobOptions{RetryBackoff: jobs.DefaultBackoff}
		return &corvov1.ChainStep{Queue: check.Queue(queue), PayloadJson: text, Options: options}
	}
	job.Chain = &corvov1.Chain{Steps: []*corvov1.ChainStep{{Queue: job.Queue}}} // the first is the job itself
	for _, step := range steps[1:] {
		job.Chain.Steps = append(job.Chain.Steps, later(step.Queue, step.Payload))
	}
	if onFailure != "" {
		job.Chain.OnFailure = later(onFailure, nil)
	}
	if onExit != "" {
		job.Chain.OnExit = later(onExit, nil)
	}
	return check.Err
}

// all is several options in one.
type all []corvo.EnqueueOption

func (a all) option() EnqueueOption { return corvo.WithOptions(a...) }
