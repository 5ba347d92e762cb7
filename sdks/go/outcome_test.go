package corvo

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

func TestTheInnerOutcomeWins(t *testing.T) {
	broken := errors.New("broken")
	for _, inner := range []error{
		Discard(broken), Cancel("no"), Snooze(time.Hour), RetryAfter(time.Hour, broken), Release(), ErrSuspended, &StepError{},
	} {
		wrapped, wanted := fmt.Errorf("handler: %w", inner), outcomeOf(inner)
		for _, outer := range []error{RetryAfter(time.Second, wrapped), Discard(wrapped)} {
			if got := outcomeOf(outer); got.kind != wanted.kind || got.delay != wanted.delay {
				t.Errorf("%s became %s after %v", wanted.kind, got.kind, got.delay)
			}
		}
	}
}

func TestAWrappedShutdownUsesNoAttempt(t *testing.T) {
	d := &Delivery{MaxAttempts: 3, lostBy: &Error{Reason: Shutdown}}
	for err, wanted := range map[error]outcomeKind{
		RetryAfter(time.Hour, context.Canceled): outcomeRelease,
		Discard(d.lostBy):                       outcomeRelease,
		Discard(errors.New("broken")):           outcomeDiscard,
	} {
		if got := endingOf(d, err).outcome.kind; got != wanted {
			t.Errorf("%v became %s instead of %s", err, got, wanted)
		}
	}
}

func TestOnlyATimeLimitExceedsTheContextsDeadline(t *testing.T) {
	for reason, wanted := range map[*Error]error{
		handlerTimeout(time.Second):                      context.DeadlineExceeded,
		(&Delivery{TimeLimit: time.Second}).lossReason(): context.DeadlineExceeded,
		leaseLost(): context.Canceled,
	} {
		var got, cause error
		w := NewWorker(nil)
		HandleQueue(w, "q", func(ctx context.Context, job *Job[any]) error {
			job.end(reason)
			got, cause = ctx.Err(), context.Cause(ctx)
			return nil
		})
		w.try(context.Background(), &corvov1.FetchBatchJob{Queue: "q", TimeLimitMs: time.Hour.Milliseconds()})
		if got != wanted || cause != reason || errors.Is(cause, context.DeadlineExceeded) != (reason.Reason == Timeout) {
			t.Errorf("after %v, the error is %v with the cause %v", reason, got, cause)
		}
	}
}

func TestOnErrorDoesNotSeeAShutdown(t *testing.T) {
	d := &Delivery{MaxAttempts: 3, lostBy: &Error{Reason: Shutdown}, handler: &handler{
		do:      func(context.Context, *Delivery) error { return context.Canceled },
		onError: func(error) error { return Discard(nil) },
	}}
	if got := endingOf(d, new(Worker).callHandler(t.Context(), d)).outcome.kind; got != outcomeRelease {
		t.Errorf("the shutdown became %s", got)
	}
}
