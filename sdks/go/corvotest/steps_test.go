package corvotest_test

// These tests run durable steps without a server. They cover the helper, and the rules that only the Go runtime needs.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
)

type anyJob = corvo.Job[any]

func play(t *testing.T, script corvotest.Script, handler func(context.Context, *anyJob) error, options ...corvo.EnqueueOption) corvotest.Done {
	t.Helper()
	worker := corvo.NewWorker(corvotest.Recorder(t))
	corvo.HandleQueue(worker, "flow", handler)
	return corvotest.WorkWith(t, worker, corvo.To("flow", nil), script, options...)
}

// expectRun compares the outcome and the steps, written as "complete: a=completed b=open".
func expectRun(t *testing.T, done corvotest.Done, want string) {
	t.Helper()
	got := done.Outcome + ":"
	for _, step := range done.Steps {
		got += " " + step.Name + "=" + step.State
	}
	if got != want {
		t.Fatalf("got %q with the error %v, want %q", got, done.Err, want)
	}
}

func step(ctx context.Context, name string, do func(context.Context) error, options ...corvo.StepOption) error {
	_, err := corvo.Step(ctx, name, func(ctx context.Context, _ *corvo.StepRun) (int, error) { return 1, do(ctx) }, options...)
	return err
}

func succeed(context.Context) error { return nil }

// group works like errgroup.WithContext.
func group(ctx context.Context, branches ...func(context.Context) error) (first error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	errs := make(chan error)
	for _, branch := range branches {
		go func() { errs <- branch(ctx) }()
	}
	for range branches {
		if err := <-errs; err != nil && first == nil {
			first = err
			cancel(err)
		}
	}
	return first
}

func TestAScriptCompletesEveryKindOfWait(t *testing.T) {
	script := corvotest.Script{
		Signals:  map[string][]any{"paid": {12}},
		Answers:  map[string]corvo.Answer{"review": {Approved: true}},
		Children: map[string]any{"part/0": "de", "part/1": "fr", "quote": errors.New("no stock")},
	}
	done := play(t, script, func(ctx context.Context, job *anyJob) error {
		_, _ = corvo.Step(ctx, "draft", func(_ context.Context, step *corvo.StepRun) (int, error) {
			step.Usage(corvo.Usage{CostUSD: 0.02})
			return 1, nil
		}, corvo.WithReserveUSD(1))
		parts, _ := corvo.CallAll[string](ctx, "part", []corvo.Payload{corvo.To("part", 0), corvo.To("part", 1)})
		review, _ := corvo.Approval(ctx, "review", "Publish?", time.Hour)
		paid, _, _ := corvo.WaitFor[int](ctx, "paid", time.Hour)
		_, again, _ := corvo.WaitFor[int](ctx, "again", time.Hour, "paid")
		child, _ := corvo.Start[int](ctx, "quote", corvo.To("quote", nil))
		winner, err := corvo.First(ctx, "race", time.Hour, child, corvo.Signal("stop"))
		_ = corvo.Sleep(ctx, "month", 30*24*time.Hour)
		return job.SetResult([]any{parts, review.Approved, paid, again, winner.Name, errors.Is(err, corvo.StepFailed)})
	})
	if string(done.Result) != `[["de","fr"],true,12,false,"quote",true]` || done.Usage.CostUSD != 0.02 || len(done.Added) != 3 || len(done.Steps) != 9 {
		t.Fatalf("%s %+v", done.Result, done)
	}
}

func TestAHandlerCannotIgnoreAHalt(t *testing.T) {
	var nilError *corvo.StepError
	for _, c := range []struct {
		want, message string
		first         func(context.Context)
	}{
		{"suspend: a=open", "suspended", func(ctx context.Context) { _, _, _ = corvo.WaitFor[int](ctx, "a", corvo.MaxWait) }},
		{"suspend: a=open", "suspended", func(ctx context.Context) { panic(corvo.Sleep(ctx, "a", corvo.MaxWait)) }},
		{"fail: a=open", `"a": broken`, func(ctx context.Context) {
			_ = step(ctx, "a", func(context.Context) error { return errors.New("broken") })
		}},
		{"fail: a=open", `"a": panic: oops`, func(ctx context.Context) { _ = step(ctx, "a", func(context.Context) error { panic("oops") }) }},
		{"fail: a=open", "nil pointer", func(ctx context.Context) { _ = step(ctx, "a", func(context.Context) error { return nilError }) }},
		{"fail: a=open", "Goexit", func(ctx context.Context) {
			exited := make(chan struct{})
			go func() {
				defer close(exited)
				_ = step(ctx, "a", func(context.Context) error { runtime.Goexit(); return nil })
			}()
			<-exited
		}},
		{"snooze: a=open", "snooze", func(ctx context.Context) {
			_ = step(ctx, "a", func(context.Context) error { return corvo.Snooze(time.Hour) })
		}},
		{"discard: a=open", `NESTED_STEP: step "b"`, func(outer context.Context) {
			_ = step(outer, "a", func(context.Context) error { _ = corvo.Sleep(outer, "b", time.Hour); return nil })
		}},
		{"discard:", `TOO_LARGE: step "a"`, func(ctx context.Context) {
			_, _ = corvo.CallAll[int](ctx, "a", slices.Repeat([]corvo.Payload{corvo.To("part", 1)}, 10_001))
		}},
		{"discard:", `"a" must have 1 to 1000 attempts`, func(ctx context.Context) { _ = step(ctx, "a", succeed, corvo.WithStepAttempts(0)) }},
		{"discard:", `"a" needs a positive timeout`, func(ctx context.Context) { _ = step(ctx, "a", succeed, corvo.WithStepTimeout(0)) }},
		{"discard:", `"a" has a context with a deadline`, func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			_, _ = corvo.Call[int](ctx, "a", corvo.To("part", 1))
		}},
		{"discard:", "pass it directly", func(ctx context.Context) {
			_, _ = corvo.Call[int](ctx, "a", corvo.To("part", 1), corvo.WithOptions(corvo.WithPayloadMayVary()))
		}},
		{"discard:", "1 to 255 bytes", func(ctx context.Context) { _ = step(ctx, "", succeed) }},
		{"discard:", `"a" can wait for at most 366 days`, func(ctx context.Context) { _ = corvo.Sleep(ctx, "a", 1<<63-1) }},
		{"discard:", `"a" cannot be recorded`, func(ctx context.Context) { _, _, _ = corvo.WaitFor[int](ctx, "a", 0, "\xff") }},
	} {
		t.Run(c.message, func(t *testing.T) {
			done := play(t, corvotest.Script{}, func(ctx context.Context, job *anyJob) error {
				c.first(ctx)
				_ = step(ctx, "later", func(context.Context) error { t.Error("a later step ran"); return nil })
				_, _ = job.Commit(ctx, corvo.Commit{})
				return nil
			})
			if expectRun(t, done, c.want); !strings.Contains(done.Err.Error(), c.message) {
				t.Fatal(done.Err)
			}
		})
	}
}

func TestAnAnswerAppliesOnlyToTheRecordedQuestion(t *testing.T) {
	ask := func(question, inReplay string) corvotest.Done {
		script := corvotest.Script{Answers: map[string]corvo.Answer{"a": {Approved: true}}}
		return play(t, script, func(ctx context.Context, _ *anyJob) error {
			_, err := corvo.Approval(ctx, "a", question, time.Hour)
			question = inReplay
			return err
		})
	}
	if done := ask("Refund $5?", "Refund $5000?"); !errors.Is(done.Err, corvo.StepChanged) {
		t.Fatalf("%+v", done)
	}
	expectRun(t, ask("Refund \xff?", "Refund \xff?"), "complete: a=completed")
}

func TestStepsNeedARunningHandler(t *testing.T) {
	var leaked context.Context
	expectRun(t, play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error { leaked = ctx; return corvo.ErrSuspended }), "fail:")
	for _, ctx := range []context.Context{t.Context(), leaked} {
		if err := step(ctx, "a", succeed); !errors.Is(err, corvo.InvalidArgument) {
			t.Error(err)
		}
	}
}

func TestAFailedAttemptDoesNotCancelParallelSteps(t *testing.T) {
	running, started, failed := make(chan struct{}), make(chan struct{}), make(chan struct{})
	expectRun(t, play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
		return group(ctx, func(ctx context.Context) error {
			return step(ctx, "a", func(context.Context) error { close(running); <-started; close(failed); return errors.New("broken") })
		}, func(ctx context.Context) error {
			<-running
			return step(ctx, "b", func(ctx context.Context) error {
				close(started)
				<-failed
				time.Sleep(20 * time.Millisecond) // for a cancellation that must not come
				return ctx.Err()
			})
		})
	}), "fail: a=open b=completed")
}

func TestLogsAndTextReachTheOutputOnce(t *testing.T) {
	var console strings.Builder
	logger := slog.New(corvo.NewLogHandler(slog.NewTextHandler(&console, nil))).With("msg", "own").WithGroup("order")
	long := strings.Repeat("€", 30_000)
	done := play(t, corvotest.Script{}, func(ctx context.Context, job *anyJob) error {
		logger.DebugContext(ctx, "hidden")
		logger.ErrorContext(ctx, "failed", "error", errors.New("why"))
		_, err := corvo.Step(ctx, "a", func(_ context.Context, step *corvo.StepRun) (bool, error) {
			step.Log().Info("plain")
			step.Write(long)
			return step.Data(long) != nil, nil
		})
		if err = errors.Join(err, corvo.Sleep(ctx, "replay", time.Hour)); err != nil {
			return err
		}
		return job.Data(7)
	})
	var got string
	for _, e := range done.Output {
		got += fmt.Sprintf("%s|%s|%s|%d|%s|%v\n", e.Kind, e.Step, e.Level, len(e.Text), e.Data, e.Reset)
	}
	const want = `log||error|6|{"msg":"own","order":{"error":"why"}}|false
log|a|info|5||false
text|a||65535||true
text|a||24465||false
data|||0|7|true
`
	if got != want || string(done.Steps[0].Result) != "true" || !strings.Contains(console.String(), "order.error=why") {
		t.Fatal(got, console.String())
	}
}

func TestOnlyAStepsFirstEmptyTextIsWrittenAsAReset(t *testing.T) {
	done := play(t, corvotest.Script{}, func(ctx context.Context, job *anyJob) error {
		job.Write("")
		_, err := corvo.Step(ctx, "a", func(_ context.Context, step *corvo.StepRun) (bool, error) {
			step.Write("")
			step.Log().Info("between")
			step.Write("")
			return true, nil
		})
		return err
	})
	if len(done.Output) != 2 || !done.Output[0].Reset || done.Output[0].Step != "a" {
		t.Fatal(done.Output)
	}
}

func TestALoopThatIgnoresEveryErrorIsStopped(t *testing.T) {
	loop := func(ctx context.Context, stopped chan struct{}) {
		defer close(stopped)
		for range 20_000 {
			_ = corvo.Sleep(ctx, "a", corvo.MaxWait)
		}
		t.Error("the loop was not stopped")
	}
	for _, isInGoroutine := range []bool{false, true} {
		expectRun(t, play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			stopped := make(chan struct{})
			if isInGoroutine {
				go loop(ctx, stopped)
			} else {
				loop(ctx, stopped)
			}
			<-stopped
			return nil
		}), "suspend: a=open")
	}
}
