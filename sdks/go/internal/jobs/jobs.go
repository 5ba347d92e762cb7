// Package jobs has what concerns a single job and needs no public type of package corvo: the rules for its options,
// references by key, and the report of a test's attempt.
package jobs

import (
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Editor is a job option that package corvo does not offer, such as the chain of package client. It embeds
// corvo.EnqueueOption to get that type, and works only inside corvo.WithOptions.
type Editor interface {
	EditJob(job *corvov1.EnqueueRequest) error
}

// Trial is the end of an attempt that package corvotest has run.
type Trial struct {
	// Outcome is "complete", "fail", "retry", "discard", "snooze", "cancel", "release", "rate_limited", "continue", "hold" or "suspend".
	Outcome string
	Err     error
	// Delay is that of "snooze", "retry" and "rate_limited".
	Delay time.Duration
	// Limit is the limit that "rate_limited" pauses.
	Limit string
	// Charges has the costs that the attempt reports, by limit.
	Charges map[string]int
	// Ack is what the server would be told of a complete, continued or held job.
	Ack *corvov1.AckBatchItem
}
