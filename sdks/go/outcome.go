package corvo

// This file defines the errors with which a handler chooses what happens to its job.

import (
	"errors"
	"fmt"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// outcomeKind is how an attempt finishes. corvotest reports these values.
type outcomeKind string

const (
	outcomeComplete    outcomeKind = "complete"
	outcomeFail        outcomeKind = "fail"
	outcomeRetry       outcomeKind = "retry"
	outcomeDiscard     outcomeKind = "discard"
	outcomeSnooze      outcomeKind = "snooze"
	outcomeCancel      outcomeKind = "cancel"
	outcomeRelease     outcomeKind = "release"
	outcomeRateLimited outcomeKind = "rate_limited"
	outcomeContinue    outcomeKind = "continue"
	outcomeHold        outcomeKind = "hold"
	outcomeSuspend     outcomeKind = "suspend"
)

// outcome is an error with which a handler chooses what happens to its job.
type outcome struct {
	kind      outcomeKind
	cause     error
	delay     time.Duration
	reason    string
	limit     string // the limit whose key RateLimited pauses
	iteration Iteration
	// isUnstarted marks the release of a job that no handler has seen.
	isUnstarted bool
	// suspension is the update that suspends the job.
	suspension *corvov1.StepUpdate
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
	case o.kind == outcomeRateLimited:
		return fmt.Sprintf("rate limited by %q for %v", o.limit, o.delay)
	case o.delay > 0:
		return fmt.Sprintf("%s for %v", o.kind, o.delay)
	}
	return string(o.kind)
}

func (o *outcome) Unwrap() error { return o.cause }

// RetryAfter returns an outcome that fails the attempt, and retries the job after the delay (up to 366 days) instead of
// its backoff. If this was the last attempt, the job is dead. A negative delay counts as 0.
//
// Return the outcome from a handler. Like all outcomes, it also works when it is wrapped in another error.
//
// If err already decides what happens to the job, as another outcome, [ErrSuspended] or a step's final failure does,
// RetryAfter returns it unchanged. Middleware can therefore pass it every error.
//
// Check that err is not nil. A nil error could mean a success or a failure, so it makes the job dead with a message that says so.
func RetryAfter(delay time.Duration, err error) error {
	return unlessDecided(&outcome{kind: outcomeRetry, delay: max(delay, 0), cause: err})
}

var errNilCause = errors.New("RetryAfter or Discard got a nil error, so the work may have succeeded and is not repeated; " +
	"return nil for a success, or pass an error")

// unlessDecided returns o if its cause is an ordinary error, and that cause if it is an outcome.
func unlessDecided(o *outcome) error {
	if o.cause == nil {
		return &outcome{kind: outcomeDiscard, cause: errNilCause}
	}
	if outcomeOf(o.cause).kind != outcomeFail {
		return o.cause
	}
	return o
}

// Discard returns an outcome that makes the job dead at once, even if it has attempts left. Return it from a handler
// for errors that a retry cannot fix. Like [RetryAfter], it returns err unchanged if that is already an outcome,
// and err must not be nil.
func Discard(err error) error { return unlessDecided(&outcome{kind: outcomeDiscard, cause: err}) }

// Snooze returns an outcome that runs the job again after the delay (up to 366 days) without using up an attempt.
// [Delivery].Releases counts the snoozes. A negative delay counts as 0.
func Snooze(delay time.Duration) error { return &outcome{kind: outcomeSnooze, delay: max(delay, 0)} }

// Cancel returns an outcome that cancels the job because it is no longer needed. The reason is stored with the job, and
// can be up to 4 KiB.
func Cancel(reason string) error { return &outcome{kind: outcomeCancel, reason: reason} }

// Release returns an outcome that puts the job back at the front of its queue without using up an attempt.
func Release() error { return &outcome{kind: outcomeRelease} }

// RateLimited returns an outcome that pauses the job's key of a limit for all workers, for example after an API has
// responded with status 429. The job returns to its queue without using up an attempt, and is the first to start when the
// pause has passed. The attempt costs the limit only what you have reported with [Delivery.Charge].
//
// The attempt fails instead if the job does not use this limit, or if the pause is longer than 24h. A pause of 0
// or less, as from "Retry-After: 0", lasts one second.
func RateLimited(limit string, pause time.Duration) error {
	if pause <= 0 { // Without a pause, the job would call its API in a tight loop.
		pause = time.Second
	}
	return &outcome{kind: outcomeRateLimited, limit: limit, delay: pause}
}

// Iteration holds what to store at the end of a job's iteration.
type Iteration struct {
	// Checkpoint is the state for the next iteration, at most 256 KiB as JSON. If it is nil, the previous checkpoint is
	// kept.
	Checkpoint any
	// Usage holds the tokens and cost that were used since the last report.
	Usage Usage
	// Result is the iteration's result, at most 256 KiB as JSON. If it is nil, the value from [Delivery.SetResult] is
	// used.
	Result any
}

// Continue returns an outcome that puts the job at the back of its queue for another iteration, unless a limit in
// [Agent] or an approval policy holds the job. The next iteration starts without durable steps and keeps the unread
// signals, so any job can use it to loop forever. To complete the job, return nil as usual.
func Continue(iteration Iteration) error {
	return &outcome{kind: outcomeContinue, iteration: iteration}
}

// Hold returns an outcome that holds the job until a person approves, rejects or revises it. That person sees the
// reason, which can be up to 4 KiB.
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
	if errors.Is(err, ErrSuspended) {
		return &outcome{kind: outcomeSuspend, cause: err}
	}
	if isRecordedFailure(err) { // another attempt would get the same recorded failure
		return &outcome{kind: outcomeDiscard, cause: err}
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

// IsFailure reports whether an error from a handler fails the attempt. Use it in middleware to tell real failures from
// outcomes such as [Snooze], [Continue] and [ErrSuspended].
func IsFailure(err error) bool { return outcomeOf(err).isFailure() }

func (o *outcome) isFailure() bool {
	return o.kind == outcomeFail || o.kind == outcomeRetry || o.kind == outcomeDiscard
}
