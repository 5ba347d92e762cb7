package corvotest_test

// These tests cover what is particular to Go about undos: types, contexts, panics and goroutines.

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
)

var errSoldOut = errors.New("sold out")

var liveUndo = corvo.WithUndo(func(ctx context.Context, _ *corvo.UndoRun[int]) error { return ctx.Err() })

func TestAnUndoOfTheWrongTypeFailsBeforeItsStep(t *testing.T) {
	done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
		_ = step(ctx, "a", succeed, liveUndo)
		_, err := corvo.Call[string](ctx, "b", corvo.To("b", nil), liveUndo)
		return err
	})
	expectRun(t, done, "discard: a=completed ~rollback=completed a~undo=completed")
	if !errors.Is(done.Err, corvo.InvalidArgument) || !strings.Contains(done.Err.Error(), "UndoRun[string]") || done.Steps[1].Kind != "rollback" {
		t.Fatalf("%+v", done)
	}
}

func TestARollbackWaitsForASlowGoroutineWithACancelledContext(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		runs := 0
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			delay := time.Duration(runs) * 3 * time.Second
			runs++
			go func() {
				if time.Sleep(delay); step(ctx, "a", succeed, liveUndo) == nil {
					_ = step(ctx, "b", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, liveUndo)
				}
			}()
			time.Sleep(time.Second)
			return errSoldOut
		}, corvo.WithMaxAttempts(1))
		expectRun(t, done, "fail: a=completed b=cancelled ~rollback=completed b~undo=completed a~undo=completed")
		if !errors.Is(done.Err, errSoldOut) {
			t.Fatal(done.Err)
		}
	})
}

func TestAnUndoIsRetriedAfterAPanicAndCannotCallSteps(t *testing.T) {
	cancelWith := func(undo func(context.Context, *corvo.UndoRun[int]) error) corvotest.Done {
		return play(t, corvotest.Script{CancelAt: "b", Retry: true}, func(ctx context.Context, _ *anyJob) error {
			return errors.Join(step(ctx, "a", succeed, corvo.WithUndo(undo)), step(ctx, "b", succeed, liveUndo))
		})
	}
	runs := 0
	expectRun(t, cancelWith(func(_ context.Context, undo *corvo.UndoRun[int]) error {
		if runs++; runs < 3 || undo.Result != 1 {
			panic("a bug")
		}
		return nil
	}), "cancel: a=completed b=cancelled ~rollback=completed a~undo=completed")
	done := cancelWith(func(ctx context.Context, _ *corvo.UndoRun[int]) error { _ = step(ctx, "inner", succeed); return nil })
	if done.Outcome != "discard" || !errors.Is(done.Err, corvo.NestedStep) {
		t.Fatalf("%+v", done)
	}
}

// A replay cancels the loser during its read, so a rollback could never collect the undo of a step that starts this late.
func TestALoserStartsNoStepWithAnUndoOnceTheWinnerHasItsResult(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			err := race(ctx, winAfterAMillisecond, afterRead(1200*time.Microsecond, func(ctx context.Context) error {
				return step(ctx, "loser", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, liveUndo)
			}))
			return errors.Join(err, step(ctx, "next", succeed, liveUndo), errSoldOut)
		}, corvo.WithMaxAttempts(1))
		expectRun(t, done, "fail: winner=completed loser=cancelled next=completed ~rollback=completed next~undo=completed")
		if !errors.Is(done.Err, errSoldOut) {
			t.Fatal(done.Err)
		}
	})
}
