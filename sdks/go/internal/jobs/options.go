// Package jobs has what concerns a single job and needs no public type of package corvo: the rules for its options, and
// references by key.
package jobs

// This file checks that the options of a job fit together.

import (
	"fmt"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

// DefaultBackoff means equal_jitter unless the worker's definition has another. The server's own default has no jitter.
const DefaultBackoff = "auto"

// Defaults returns the options of a definition that a worker states in its fetches, or nil if it has none of them.
func Defaults(job *corvov1.EnqueueRequest) *corvov1.JobDefaults {
	allowLongBackoff(job)
	defaults := &corvov1.JobDefaults{
		MaxRetries: job.MaxRetries, RetryBackoff: job.RetryBackoff, RetryBaseDelay: job.RetryBaseDelay,
		RetryMaxDelay: job.RetryMaxDelay, TimeLimitMs: job.TimeLimitMs,
	}
	if proto.Size(defaults) == 0 {
		return nil
	}
	return defaults
}

// Finish completes a request to which all options have been applied, and rejects those that cannot be combined.
func Finish(job *corvov1.EnqueueRequest) error {
	allowLongBackoff(job)
	if job.Flow == nil {
		return nil
	}
	return finishFlow(job)
}

// allowLongBackoff turns off the server's default maximum if it would shorten even the first delay.
func allowLongBackoff(job *corvov1.EnqueueRequest) {
	if job.RetryBaseDelay == "" || job.RetryMaxDelay != "" {
		return
	}
	if base, err := time.ParseDuration(job.RetryBaseDelay); err == nil && base > 10*time.Minute {
		job.RetryMaxDelay = "0s"
	}
}

// finishFlow runs after all options of a job with a flow. It removes an empty flow, and rejects what the sequence modes
// replace and collect do not allow.
func finishFlow(job *corvov1.EnqueueRequest) error {
	if job.Flow.Group == "" && len(job.Flow.Limits) == 0 && job.Flow.Sequence == nil {
		job.Flow = nil
	}
	mode := MergingMode(job.Flow)
	if mode == "" {
		return nil
	}
	for _, option := range []struct {
		field string
		isSet bool
	}{
		{"unique_key", job.UniqueKey != ""}, {"depends_on", len(job.DependsOn) > 0}, {"batch_id", job.BatchId != ""},
		{"chain", job.Chain != nil}, {"agent", job.Agent != nil}, {"scheduled_at", job.ScheduledAt != nil},
		{"callback_url", job.CallbackUrl != ""},
		{"creator", job.Creator != ""},
	} {
		if option.isSet {
			return core.Invalid(option.field, fmt.Sprintf("cannot be combined with the sequence mode %s; remove it, or use the mode append", mode))
		}
	}
	if mode == "collect" && !strings.HasPrefix(strings.TrimSpace(job.PayloadJson), "[") {
		return core.Invalid("payload", "must be a JSON array for the sequence mode collect; pass a slice, or use a corvo.Collector")
	}
	return nil
}

// MergingMode returns the sequence mode if it can merge a job into another job, and otherwise an empty string.
func MergingMode(flow *corvov1.Flow) string {
	switch flow.GetSequence().GetMode() {
	case corvov1.SequenceMode_SEQUENCE_MODE_REPLACE:
		return "replace"
	case corvov1.SequenceMode_SEQUENCE_MODE_COLLECT:
		return "collect"
	}
	return ""
}
