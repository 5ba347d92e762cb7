package corvo

// This file defines the errors with which a handler chooses what happens to its job.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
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
	// outcomeStepFailed passes on the recorded failure of a step, which another attempt would only get again.
	outcomeStepFailed outcomeKind = "step_failed"
	// outcomeBroken is a final failure that nobody has decided on, so it parks a workflow instead of rolling it back.
	outcomeBroken outcomeKind = "broken"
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
	// failure is set for a discard and for the failure of a step.
	failure FailureReason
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
// If err already decides what happens to the job, as another outcome, [ErrInterrupted] or a [*StepFailed] does,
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
		return &outcome{kind: outcomeBroken, cause: errNilCause}
	}
	givesUp := o.kind == outcomeDiscard && outcomeOf(o.cause).kind == outcomeStepFailed
	if isPlainError(o.cause) || givesUp {
		return o
	}
	return o.cause
}

// Discard returns an outcome that makes the job dead at once, even if it has attempts left. Return it from a handler
// for errors that a retry cannot fix. A job with steps first rolls back, also if err is a [*StepFailed]. Like [RetryAfter], it
// returns err unchanged if that is already an outcome, and err must not be nil.
func Discard(err error) error {
	return unlessDecided(&outcome{kind: outcomeDiscard, cause: err, failure: ReasonDiscarded})
}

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
	// Checkpoint is the state for the next iteration, at most 4 MB as JSON. If it is nil, the previous checkpoint is
	// kept.
	Checkpoint any
	// Usage holds the tokens and cost that were used since the last report.
	Usage Usage
	// Result is the iteration's result, at most 4 MB as JSON. If it is nil, the value from [Delivery.SetResult] is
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
	o := choiceIn(err)
	switch {
	case o == nil:
		return &outcome{kind: outcomeFail, cause: err}
	case o.cause == nil:
		return o
	}
	wrapped := *o // with what the handler has wrapped around it
	wrapped.cause = err
	return &wrapped
}

// choiceIn returns the outermost outcome or failure of a step among an error's causes, or nil. If errors.Join has combined
// several, it chooses by rank. An ordinary error beside them changes nothing, because it may only be a label, as in
// fmt.Errorf("%w: %w", ErrUnpaid, err).
func choiceIn(err error) (chosen *outcome) {
	switch err := err.(type) {
	case *outcome:
		return err
	case *StepFailed:
		return &outcome{kind: outcomeStepFailed, cause: err, failure: err.Reason}
	}
	for _, cause := range causesOf(err) {
		if o := choiceIn(cause); o != nil && (chosen == nil || o.rank() < chosen.rank()) {
			chosen = o
		}
	}
	return chosen
}

func causesOf(err error) []error {
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		return err.Unwrap()
	}
	return nil
}

// rank orders the errors of a group. An ordinary error comes first, so that nothing is undone while the code has a bug.
// The end of an iteration comes last, so that it hides no failure.
func (o *outcome) rank() int {
	switch {
	case o.kind == outcomeContinue || o.kind == outcomeHold:
		return 3
	case o.failure == ReasonExhausted:
		return 2
	case o.failure != "" || o.kind == outcomeCancel:
		return 1
	}
	return 0
}

// groupError is the error that a group has chosen. It stands for the failed steps of all its branches.
type groupError struct {
	error
	all []error
}

func (g *groupError) Unwrap() error { return g.error }

// groupErrorOf chooses among the errors of a group's branches, which are in the order in which they have ended.
func groupErrorOf(all []error) error {
	if len(all) <= 1 {
		return cmp.Or(all...)
	}
	return &groupError{slices.MinFunc(all, func(a, b error) int { return outcomeOf(a).rank() - outcomeOf(b).rank() }), all}
}

// failedStepsIn returns the names of the failed steps that an error stands for.
func failedStepsIn(err error) (names []string) {
	causes := causesOf(err)
	switch err := err.(type) {
	case *StepFailed:
		return []string{err.Step}
	case *groupError:
		causes = err.all
	}
	for _, cause := range causes {
		names = append(names, failedStepsIn(cause)...)
	}
	return names
}

// isPlainError reports whether err is an error that leaves open what happens to the job.
func isPlainError(err error) bool {
	return err != nil && choiceIn(err) == nil && !errors.Is(err, ErrInterrupted)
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
	if p, ok := errors.AsType[*panicError](err); ok {
		return p.stack
	}
	return ""
}

// IsFailure reports whether an error from a handler fails the attempt. Use it in middleware to tell real failures from
// outcomes such as [Snooze] and [Continue], and from [ErrInterrupted].
func IsFailure(err error) bool { return !errors.Is(err, ErrInterrupted) && outcomeOf(err).isFailure() }

func (o *outcome) isFailure() bool {
	return o.kind == outcomeFail || o.kind == outcomeRetry || o.isFinal()
}

func (o *outcome) isFinal() bool {
	return o.kind == outcomeDiscard || o.kind == outcomeStepFailed || o.kind == outcomeBroken
}
