package corvo

import (
	"errors"
	"fmt"
	"time"
)

// outcomeKind is how an attempt ends. The words are those of corvotest.
type outcomeKind string

const (
	outcomeComplete outcomeKind = "complete"
	outcomeFail     outcomeKind = "fail"
	outcomeRetry    outcomeKind = "retry"
	outcomeDiscard  outcomeKind = "discard"
	outcomeSnooze   outcomeKind = "snooze"
	outcomeCancel   outcomeKind = "cancel"
	outcomeRelease  outcomeKind = "release"
	outcomeContinue outcomeKind = "continue"
	outcomeHold     outcomeKind = "hold"
)

// outcome is an end of an attempt that a handler returns as its error.
type outcome struct {
	kind      outcomeKind
	cause     error
	delay     time.Duration
	reason    string
	iteration Iteration
	// isUnstarted marks the release of a job that no handler has seen.
	isUnstarted bool
}

// completed is the outcome of a handler that has returned nil.
var completed = &outcome{kind: outcomeComplete}

// Error implements error. Jobs show it as the error of a failed attempt.
func (o *outcome) Error() string {
	switch {
	case o.cause != nil:
		return o.cause.Error()
	case o.reason != "":
		return o.reason
	case o.delay > 0:
		return fmt.Sprintf("%s for %v", o.kind, o.delay)
	}
	return string(o.kind)
}

func (o *outcome) Unwrap() error { return o.cause }

// RetryAfter fails the attempt and sets the delay before the next one, 0 to 366 days, instead of the job's back-off. The
// job is dead if it was the last attempt.
//
// Return it, and the functions below, from a handler. They can be wrapped by other errors.
func RetryAfter(delay time.Duration, err error) error {
	return &outcome{kind: outcomeRetry, delay: delay, cause: err}
}

// Discard fails the attempt, and the job is dead now, even if it has attempts left. For errors that a retry does not mend.
func Discard(err error) error { return &outcome{kind: outcomeDiscard, cause: err} }

// Snooze puts the job off for 0 to 366 days. The attempt does not count; [Delivery].Releases does.
func Snooze(delay time.Duration) error { return &outcome{kind: outcomeSnooze, delay: delay} }

// Cancel ends the job as cancelled, because it is no longer needed. The reason, at most 4 KiB, is stored with it.
func Cancel(reason string) error { return &outcome{kind: outcomeCancel, reason: reason} }

// Release gives the job to another worker now. The attempt does not count.
func Release() error { return &outcome{kind: outcomeRelease} }

// Iteration is what an iteration of an agent job leaves behind.
type Iteration struct {
	// Checkpoint for the next iteration, at most 256 KiB as JSON. nil: keeps the stored one.
	Checkpoint any
	// Usage since the last report.
	Usage Usage
	// Result of the iteration, at most 256 KiB as JSON. nil: what [Delivery.SetResult] has set.
	Result any
}

// Continue ends an iteration of an agent job. The next one waits at the end of the queue, unless a limit of [Agent] or an
// approval policy holds the job. To complete an agent job, return nil as for every other job.
func Continue(iteration Iteration) error {
	return &outcome{kind: outcomeContinue, iteration: iteration}
}

// Hold ends an iteration of an agent job. The job waits until a person approves it. The reason has at most 4 KiB.
func Hold(reason string, iteration Iteration) error {
	return &outcome{kind: outcomeHold, reason: reason, iteration: iteration}
}

// outcomeOf returns how an attempt ends whose handler has returned err.
func outcomeOf(err error) *outcome {
	if err == nil {
		return completed
	}
	var o *outcome
	if errors.As(err, &o) {
		if o.cause != nil { // with what the handler has wrapped around it
			wrapped := *o
			wrapped.cause = err
			return &wrapped
		}
		return o
	}
	return &outcome{kind: outcomeFail, cause: err}
}

// panicError is the panic of a handler.
type panicError struct {
	value any
	stack string
}

func (p *panicError) Error() string { return fmt.Sprintf("panic: %v", p.value) }

// Unwrap returns the value if the handler panicked with an error.
func (p *panicError) Unwrap() error {
	err, _ := p.value.(error)
	return err
}

func backtrace(err error) string {
	var p *panicError
	if errors.As(err, &p) {
		return p.stack
	}
	return ""
}

// IsFailure reports whether an error that a handler returned fails the attempt. Outcomes like [Snooze] and [Continue] do
// not. For middleware.
func IsFailure(err error) bool { return outcomeOf(err).isFailure() }

func (o *outcome) isFailure() bool {
	return o.kind == outcomeFail || o.kind == outcomeRetry || o.kind == outcomeDiscard
}
