package corvo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

func TestTheInnerOutcomeWins(t *testing.T) {
	broken := errors.New("broken")
	for _, inner := range []error{
		Discard(broken), Cancel("no"), Snooze(time.Hour), RetryAfter(time.Hour, broken), Release(), ErrInterrupted,
	} {
		wrapped, wanted := fmt.Errorf("handler: %w", inner), outcomeOf(inner)
		for _, outer := range []error{RetryAfter(time.Second, wrapped), Discard(wrapped)} {
			if got := outcomeOf(outer); got.kind != wanted.kind || got.delay != wanted.delay {
				t.Errorf("%s became %s after %v", wanted.kind, got.kind, got.delay)
			}
		}
	}
}

func TestOnlyTheHandlerChoosesAnOutcomeAfterAShutdown(t *testing.T) {
	killed := errors.New("signal: killed")
	for returned, wanted := range map[error]outcomeKind{
		killed:           outcomeRelease,
		context.Canceled: outcomeRelease,
		Discard(fmt.Errorf("may have been charged: %w", context.Canceled)): outcomeDiscard,
		RetryAfter(time.Hour, context.Canceled):                            outcomeRetry,
	} {
		for _, hasMiddleware := range []bool{false, true} {
			w := new(Worker)
			if hasMiddleware {
				w.Use(func(next HandlerFunc) HandlerFunc {
					return func(ctx context.Context, d *Delivery) error { return Discard(next(ctx, d)) }
				})
			}
			d := &Delivery{MaxAttempts: 3, stoppedBy: shuttingDown(), handler: &handler{
				do:      func(context.Context, *Delivery) error { return returned },
				onError: Discard,
			}}
			if _, got := endingOf(d, w.callHandler(t.Context(), d)); got.kind != wanted {
				t.Errorf("%v became %s instead of %s (middleware: %t)", returned, got.kind, wanted, hasMiddleware)
			}
		}
	}
}

func TestANilErrorNeitherRepeatsNorCompletesAJob(t *testing.T) {
	for _, err := range []error{RetryAfter(time.Second, nil), Discard(nil), errors.Join(RetryAfter(0, nil))} {
		if o := outcomeOf(err); o.kind != outcomeBroken || !strings.Contains(o.Error(), "nil error") {
			t.Errorf("the outcome is %s: %v", o.kind, o)
		}
	}
}

func TestOnlyATimeLimitExceedsTheContextsDeadline(t *testing.T) {
	for reason, wanted := range map[*Error]error{
		timeoutError("the handler", time.Second): context.DeadlineExceeded,
		leaseLost():                              context.Canceled,
	} {
		var got, cause error
		w := NewWorker(new(Client))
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
