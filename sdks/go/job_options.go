package corvo

// This file has the types and the checks of job options. The options are generated, except for those in flow.go.

import (
	"cmp"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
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

func (id requestIDOption) applyToJob(job *corvov1.EnqueueRequest) error {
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

func span(field string, d time.Duration) error { return spanUpTo(field, d, 366*24*time.Hour) }

func spanUpTo(field string, d, longest time.Duration) error {
	const day = 24 * time.Hour
	switch {
	case d >= 0 && d <= longest:
		return nil
	case longest > day && longest%day == 0:
		return invalid(field, fmt.Sprintf("must be 0 to %d days, not %v", longest/day, d))
	}
	return invalid(field, fmt.Sprintf("must be 0 to %v, not %v", longest, d))
}

// timeAllowed rejects 0. The server reads it as no limit, but a caller who has computed it means that no time is left.
func timeAllowed(field string, d time.Duration) error {
	if d <= 0 {
		return invalid(field, "must be more than 0; skip a job that has no time left, or omit the option for no limit")
	}
	return nil
}

func validTime(field string, t time.Time) error {
	if year := t.UTC().Year(); year < 1 || year > 9999 {
		return invalid(field, "must be between the years 1 and 9999")
	}
	return nil
}

func between[N int | float64](field string, n N, least, most float64) error {
	if float64(n) >= least && float64(n) <= most {
		return nil
	}
	return invalid(field, fmt.Sprintf("must be %.16g to %.16g, not %v", least, most, n))
}

func atMostItems(field string, items, most int) error {
	if items > most {
		return invalid(field, fmt.Sprintf("must have at most %d items, not %d", most, items))
	}
	return nil
}

// checkKey rejects an empty key. The server cannot tell it from no key, so it would accept every duplicate.
func checkKey(field, key string, bytes int) error {
	if key == "" {
		return invalid(field, "is empty; pass a key, or omit the option")
	}
	return atMost(field, key, bytes)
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
