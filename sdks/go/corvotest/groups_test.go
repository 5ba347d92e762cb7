package corvotest_test

// These tests cover the steps that undo work in or after a failed errgroup.

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
)

func decline(context.Context) error { return corvo.Discard(errors.New("declined")) }

func TestAnUndoInAFailedGroupRunsOrFailsByName(t *testing.T) {
	type branch = func(context.Context) error
	wait := func(ctx context.Context) error { return corvo.Sleep(ctx, "wait", corvo.MaxWait) }
	fail := func(ctx context.Context) error { return step(ctx, "hotel", decline) }
	free := func(ctx context.Context) error { return step(ctx, "free", succeed) }
	both := func(a, b branch) branch {
		return func(ctx context.Context) error { return errors.Join(a(ctx), b(ctx)) }
	}
	nested := func(a branch) branch { return func(ctx context.Context) error { return group(ctx, a) } }
	freeAnyway := func(ctx context.Context) error { return free(context.WithoutCancel(ctx)) }
	for name, test := range map[string]struct {
		branch branch
		want   string
	}{
		"no undo":                {nested(wait), "complete flight=failed undo=completed"},
		"without cancel":         {both(wait, freeAnyway), "complete flight=failed free=completed undo=completed"},
		"skipped":                {both(wait, free), "discard flight=failed undo=completed free=failed"},
		"after an inner group":   {both(nested(wait), free), "discard flight=failed free=cancelled undo=completed after-free=failed"},
		"cut short":              {both(fail, wait), "discard hotel=failed flight=failed undo=completed after-wait=failed"},
		"cut short in its group": {both(fail, nested(wait)), "discard hotel=failed flight=failed undo=completed after-wait=failed"},
	} {
		t.Run(name, func(t *testing.T) {
			withVirtualClock(t, func(t *testing.T) {
				done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
					_ = group(ctx, test.branch, func(ctx context.Context) error {
						return errors.Join(corvo.Sleep(ctx, "pause", time.Second), step(ctx, "flight", decline))
					})
					return errors.Join(step(ctx, "undo", succeed), corvo.Sleep(ctx, "replay", time.Hour))
				})
				got := done.Outcome
				for _, step := range done.Steps {
					if step.Kind == "run" {
						got += " " + step.Name + "=" + step.State
					}
				}
				if got != test.want || (done.Outcome == "discard" && !strings.Contains(done.Err.Error(), "context.WithoutCancel")) {
					t.Fatalf("got %q with the error %v, want %q", got, done.Err, test.want)
				}
			})
		})
	}
}

func TestAnUndoAfterWaitFailsByNameIfItUsesTheContextOfTheGroup(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		expectRun(t, play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			err := group(ctx, func(inner context.Context) error { ctx = inner; return step(ctx, "ship", decline) })
			return errors.Join(err, step(ctx, "refund", succeed))
		}), "discard: ship=failed refund=failed")
	})
}
