// Package jobs has what concerns a single job and needs no public type of package corvo: the rules for its options, and
// references by key.
package jobs

// This file completes the options of a job before they are sent.

import (
	"cmp"
	"encoding/json"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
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

// Finish completes a request to which all options have been applied.
func Finish(job *corvov1.EnqueueRequest) {
	allowLongBackoff(job)
	if flow := job.Flow; flow != nil && flow.Group == "" && len(flow.Limits) == 0 && flow.Sequence == nil {
		job.Flow = nil
	}
}

// MergedTags adds the tags of a call to those of a definition. Each is a JSON object, or empty.
func MergedTags(defaults, given string) string {
	if defaults == "" || given == "" || given == "null" || defaults == given {
		return cmp.Or(defaults, given)
	}
	var tags map[string]json.RawMessage
	_, _ = json.Unmarshal([]byte(defaults), &tags), json.Unmarshal([]byte(given), &tags) // WithTags has encoded both
	merged, _ := json.Marshal(tags)
	return string(merged)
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
