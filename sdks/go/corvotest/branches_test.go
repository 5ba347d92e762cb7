package corvotest_test

// These tests cover steps in goroutines, contexts that the handler cancels, and the scripts for cancellations and retries.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
)

func stateOf(done corvotest.Done, name string) string {
	if i := slices.IndexFunc(done.Steps, func(step corvo.StepInfo) bool { return step.Name == name }); i >= 0 {
		return done.Steps[i].State
	}
	return "missing"
}

func TestAGoroutineThatMissesTheSuspensionStillRunsItsStep(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		suspended, suspend := context.WithCancel(t.Context())
		defer suspend()
		expectRun(t, play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			asked := make(chan error)
			go func() { <-suspended.Done(); asked <- step(ctx, "ask", succeed) }()
			err := corvo.Sleep(ctx, "reply", time.Hour)
			suspend()
			return errors.Join(err, <-asked)
		}), "complete: reply=completed ask=completed")
	})
}

func TestASuspensionDoesNotCancelASlowReadInAnErrgroup(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		expectRun(t, play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			return group(ctx,
				func(ctx context.Context) error { return corvo.Sleep(ctx, "reply", corvo.MaxWait) },
				func(ctx context.Context) error {
					select {
					case <-time.After(300 * time.Millisecond):
						return step(ctx, "ask", succeed)
					case <-ctx.Done():
						return ctx.Err()
					}
				})
		}), "suspend: reply=open ask=completed")
	})
}

func TestAReplayGivesGoroutinesTheirResultsInTheSameOrder(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		var orders []string
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			var mu sync.Mutex
			var order []string
			var branches []func(context.Context) error
			for i := range 20 {
				branches = append(branches, func(ctx context.Context) error {
					if err := step(ctx, fmt.Sprint("read-", i), succeed); err != nil {
						return err
					}
					mu.Lock()
					order = append(order, fmt.Sprint(i))
					name := fmt.Sprint("mail-", len(order))
					mu.Unlock()
					// No goroutine ends before all have read, because the SDK stops pausing between results once three have ended.
					return step(ctx, name, func(context.Context) error { time.Sleep(time.Second); return nil })
				})
			}
			err := group(ctx, branches...)
			orders = append(orders, strings.Join(order, " "))
			return errors.Join(err, corvo.Sleep(ctx, "a", time.Hour), corvo.Sleep(ctx, "b", time.Hour))
		})
		if done.Outcome != "complete" || len(orders) != 3 || len(slices.Compact(slices.Clone(orders))) != 1 {
			t.Fatalf("%v: %q", done.Err, orders)
		}
	})
}

func TestTheCallOfAnotherGoroutineDoesNotOvertakeAResult(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		received, order := make(chan struct{}), make(chan string, 2)
		play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			return group(ctx, func(ctx context.Context) error {
				err := step(ctx, "a", succeed)
				close(received)
				time.Sleep(time.Microsecond) // as if the goroutine had lost its core
				order <- "a"
				return err
			}, func(ctx context.Context) error {
				<-received
				err := step(ctx, "b", succeed)
				order <- "b"
				return err
			})
		})
		if first := <-order; first != "a" {
			t.Fatalf("the handler saw %s first", first)
		}
	})
}

// The clock is real, because a virtual one stands still while a goroutine computes. A slow machine cannot make the test fail.
func TestAResultDoesNotOvertakeAGoroutineThatIsStillComputing(t *testing.T) {
	for _, how := range []string{"alone", "after another call", "after three have ended", "in a new goroutine"} {
		t.Run(how, func(t *testing.T) {
			started, received, order := make(chan struct{}), make(chan struct{}), make(chan string, 2)
			compute := func(context.Context) error {
				close(received)
				for start := time.Now(); len(order) == 0 && time.Since(start) < 200*time.Millisecond; {
				}
				order <- "a"
				return nil
			}
			var called, ended sync.WaitGroup
			called.Add(1)
			branches := []func(context.Context) error{func(ctx context.Context) error {
				<-started
				err := step(ctx, "a", func(context.Context) error { called.Done(); ended.Wait(); return nil })
				if how == "in a new goroutine" {
					return errors.Join(err, group(ctx, compute))
				}
				return errors.Join(err, compute(ctx))
			}, func(ctx context.Context) error {
				start := sync.OnceFunc(func() { close(started) })
				if how == "after another call" {
					start()
					<-received
				}
				err := step(ctx, "b", func(context.Context) error { start(); <-received; return nil })
				order <- "b"
				return err
			}}
			for i := 0; i < 3 && how == "after three have ended"; i++ {
				called.Add(1)
				ended.Add(1)
				branches = append(branches, func(ctx context.Context) error {
					defer ended.Done()
					return step(ctx, fmt.Sprint(i), func(context.Context) error { called.Done(); called.Wait(); return nil })
				})
			}
			done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error { return group(ctx, branches...) })
			if first := <-order; first != "a" || done.Err != nil {
				t.Fatalf("the handler saw %s first, and returned %v", first, done.Err)
			}
		})
	}
}

func TestAFunctionThatHasPassedItsContextsDeadlineDoesNotRunAgain(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		runs, limit := 0, 100*time.Millisecond
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			limited, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			limit = time.Hour // a replay must not wait for it
			err := step(limited, "quote", func(ctx context.Context) error { runs++; <-ctx.Done(); return ctx.Err() })
			if !errors.Is(err, context.DeadlineExceeded) {
				return fmt.Errorf("want the deadline, got %w", err)
			}
			return errors.Join(step(ctx, "fallback", succeed), corvo.Sleep(ctx, "replay", time.Hour))
		})
		if expectRun(t, done, "complete: quote=cancelled fallback=completed replay=completed"); runs != 1 {
			t.Fatalf("the function ran %d times", runs)
		}
	})
}

func TestAnErrorOutsideOfStepsDoesNotCancelParallelStepsForGood(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		script := corvotest.Script{Retry: true}
		expectRun(t, play(t, script, func(ctx context.Context, job *anyJob) error {
			started := make(chan struct{})
			return group(ctx, func(ctx context.Context) error {
				return step(ctx, "a", func(ctx context.Context) error {
					if close(started); job.Attempt == 1 {
						<-ctx.Done()
					}
					return ctx.Err()
				})
			}, func(context.Context) error {
				if <-started; job.Attempt == 1 {
					return errors.New("the read has failed")
				}
				return nil
			})
		}), "complete: a=completed")
	})
}

func TestAReplayFailsIfItHasLeftTheWinnerOfARaceBehind(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		var isReplay atomic.Bool
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			gate, winner, running := make(chan struct{}), make(chan string, 2), make(chan struct{})
			go func() {
				if isReplay.Load() {
					<-gate
				}
				_ = step(ctx, "fast", func(context.Context) error { <-running; return nil })
				winner <- "fast"
			}()
			go func() {
				_ = step(ctx, "slow", func(context.Context) error { close(running); <-gate; return nil })
				winner <- "slow"
			}()
			err := step(ctx, "after-"+<-winner, succeed)
			close(gate)
			<-winner
			isReplay.Store(true)
			return errors.Join(err, corvo.Sleep(ctx, "replay", time.Hour))
		})
		if !errors.Is(done.Err, corvo.StepChanged) || !strings.Contains(done.Err.Error(), `"fast"`) {
			t.Fatalf("%s: %v", done.Outcome, done.Err)
		}
	})
}

func TestAGoroutinesNewStepWaitsForTheReplayOfTheOthers(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		isNewCode := false
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			nap := func(ctx context.Context) error { return corvo.Sleep(ctx, "nap", time.Hour) }
			if !isNewCode {
				isNewCode = true
				return nap(ctx)
			}
			if isPatched, err := corvo.Patched(ctx, "patch"); isPatched || err != nil {
				return fmt.Errorf("patched: %v, %w", isPatched, err)
			}
			calling := make(chan struct{})
			return group(ctx,
				func(ctx context.Context) error { close(calling); return step(ctx, "added", succeed) },
				func(ctx context.Context) error { <-calling; return nap(ctx) })
		})
		if done.Outcome != "complete" {
			t.Fatal(done.Err)
		}
	})
}

// fulfil undoes its charge after a failure or a cancellation.
func fulfil(ship, refund func(context.Context) error, options ...corvo.StepOption) func(context.Context, *anyJob) error {
	return func(ctx context.Context, _ *anyJob) error {
		err := step(ctx, "charge", succeed)
		if err == nil {
			err = corvo.Sleep(ctx, "delay", time.Hour)
		}
		if err == nil {
			_, err = corvo.CallAll[int](ctx, "pack", []corvo.Payload{corvo.To("pack", 1)})
		}
		if err == nil {
			err = step(ctx, "ship", ship, options...)
		}
		if errors.Is(err, corvo.JobCancelled) || errors.Is(err, corvo.StepFailed) {
			return errors.Join(step(ctx, "refund", refund), err)
		}
		return err
	}
}

var packed = map[string]any{"pack/0": 1}

func TestAScriptDoesNotCancelARefund(t *testing.T) {
	refund := func(options ...corvo.StepOption) func(context.Context, *anyJob) error {
		return func(ctx context.Context, _ *anyJob) error {
			_, _, err := corvo.WaitFor[bool](ctx, "paid", time.Hour)
			return errors.Join(err, step(ctx, "refund", succeed, options...), corvo.Sleep(ctx, "pause", time.Hour))
		}
	}
	const expected = "cancel: paid=completed refund=completed pause=cancelled"
	expectRun(t, play(t, corvotest.Script{CancelAt: "refund"}, refund()), expected)
	declined := corvotest.Script{CancelAt: "refund", Signals: map[string][]any{"paid": {false}}}
	expectRun(t, play(t, declined, refund(corvo.WithUncancellableStep())), expected)
}

func TestAScriptCancelsAJobAtAStep(t *testing.T) {
	for _, name := range []string{"charge", "delay", "pack", "ship"} {
		done := play(t, corvotest.Script{Children: packed, CancelAt: name}, fulfil(succeed, func(ctx context.Context) error { return ctx.Err() }))
		var cancelled *corvo.CancelledError
		if done.Outcome != "cancel" || stateOf(done, "refund") != "completed" || errors.Is(done.Err, corvo.StepFailed) ||
			!errors.As(done.Err, &cancelled) || !strings.Contains(cancelled.Key, "/1/"+name) {
			t.Errorf("%s: %+v", name, done)
		}
	}
	declined := func(context.Context) error { return corvo.Discard(errors.New("declined")) }
	expectRun(t, play(t, corvotest.Script{CancelAt: "delay"}, fulfil(succeed, declined)), "discard: charge=completed delay=cancelled refund=failed")
}

func TestAScriptRetriesAStepUntilItsAttemptsAreUsedUp(t *testing.T) {
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	done := play(t, corvotest.Script{Children: packed, Retry: true}, fulfil(hang, succeed, corvo.WithStepAttempts(5), corvo.WithStepTimeout(time.Millisecond)))
	expectRun(t, done, "discard: charge=completed delay=completed pack/0=completed ship=failed refund=completed")
	if !errors.Is(done.Err, corvo.StepTimedOut) || done.Steps[3].Failures != 5 {
		t.Fatalf("%+v", done)
	}
}

func TestAWaitSkipsASignalThatDoesNotFit(t *testing.T) {
	done := play(t, corvotest.Script{Signals: map[string][]any{"paid": {"12", 12}}}, func(ctx context.Context, job *anyJob) error {
		amount, _, err := corvo.WaitFor[int](ctx, "paid", time.Hour)
		return errors.Join(err, job.SetResult(amount))
	})
	if string(done.Result) != "12" || done.Steps[0].SkippedSignals != 1 {
		t.Fatalf("%+v", done)
	}
}

func BenchmarkStepsAndTheirReplay(b *testing.B) {
	for _, how := range []string{"sequential", "parallel"} {
		b.Run(how, func(b *testing.B) {
			worker := corvo.NewWorker(corvotest.Recorder(b))
			corvo.HandleQueue(worker, "flow", func(ctx context.Context, _ *anyJob) (err error) {
				var branches []func(context.Context) error
				for i := range 2_000 {
					branch := func(ctx context.Context) error { return step(ctx, fmt.Sprint(i), succeed) }
					if how == "parallel" {
						branches = append(branches, branch)
					} else {
						err = errors.Join(err, branch(ctx))
					}
				}
				return errors.Join(err, group(ctx, branches...), corvo.Sleep(ctx, "replay", time.Hour))
			})
			for b.Loop() {
				if done := corvotest.Work(b, worker, corvo.To("flow", nil)); done.Outcome != "complete" {
					b.Fatal(done.Err)
				}
			}
		})
	}
}

func TestAStepThatStartedDuringAReplayDoesNotOvertakeASlowGoroutineLater(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		var firsts []string
		done := play(t, corvotest.Script{}, func(ctx context.Context, _ *anyJob) error {
			var count atomic.Int32
			isRetried, slowIsDone := len(firsts) > 0, make(chan struct{})
			mail := func(ctx context.Context, branch string) error {
				n := count.Add(1)
				if n == 1 {
					firsts = append(firsts, branch)
				}
				return step(ctx, fmt.Sprint("mail-", n), succeed)
			}
			err := group(ctx, func(ctx context.Context) error {
				if !isRetried { // the step has no record yet, as after a retry of its failure
					return nil
				}
				if err := step(ctx, "retried", func(context.Context) error { <-slowIsDone; return nil }); err != nil {
					return err
				}
				return mail(ctx, "retried")
			}, func(ctx context.Context) error {
				defer close(slowIsDone)
				time.Sleep(200 * time.Millisecond)
				if err := step(ctx, "slow", succeed); err != nil {
					return err
				}
				return mail(ctx, "slow")
			})
			return errors.Join(err, corvo.Sleep(ctx, "a", time.Hour), corvo.Sleep(ctx, "b", time.Hour))
		})
		if done.Outcome != "complete" || !slices.Equal(firsts, []string{"slow", "slow", "slow"}) {
			t.Fatalf("%v: %q", done.Err, firsts)
		}
	})
}

// race returns the error of the first branch that ends, and cancels the others.
func race(ctx context.Context, branches ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make(chan error, len(branches))
	for _, branch := range branches {
		go func() { errs <- branch(ctx) }()
	}
	return <-errs
}

// afterRead returns a branch that starts with a read outside of steps, which takes this long unless it is cancelled.
func afterRead(d time.Duration, branch func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return branch(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// winAfterAMillisecond is a branch that is a little slow to end after its result, as if it had lost its core.
func winAfterAMillisecond(ctx context.Context) error {
	defer time.Sleep(500 * time.Microsecond)
	return step(ctx, "winner", func(context.Context) error { time.Sleep(time.Millisecond); return nil })
}

func TestAReplayDecidesARaceAgainBeforeItsLoserStartsAStep(t *testing.T) {
	for name, replay := range map[string]struct{ loser, winner, third time.Duration }{
		"before the winner":           {winner: time.Microsecond},
		"while the winner is ending":  {loser: time.Microsecond},
		"while a third branch is due": {third: 700 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withVirtualClock(t, func(t *testing.T) {
				reads, runs := replay, 0
				reads.loser, reads.winner, reads.third = time.Hour, 0, 0 // so the loser gets no record in the first execution
				done := play(t, corvotest.Script{Retry: true}, func(ctx context.Context, _ *anyJob) error {
					branches := []func(context.Context) error{
						afterRead(reads.winner, winAfterAMillisecond),
						afterRead(reads.loser, func(ctx context.Context) error {
							return step(ctx, "loser", func(ctx context.Context) error { runs++; <-ctx.Done(); return ctx.Err() })
						}),
					}
					if replay.third > 0 {
						branches = append(branches, afterRead(reads.third, func(ctx context.Context) error {
							return errors.Join(step(ctx, "third", succeed), afterRead(time.Hour, succeed)(ctx))
						}))
					}
					if err := race(ctx, branches...); err != nil || reads == replay {
						return errors.Join(err, step(ctx, "next", succeed))
					}
					reads = replay
					return errors.New("the attempt fails after the race")
				})
				if done.Outcome != "complete" || runs > 0 || stateOf(done, "loser") != "cancelled" {
					t.Fatalf("the loser's function ran %d times: %+v", runs, done)
				}
			})
		})
	}
}

func TestAStepThatIsCancelledWhileItWaitsForTheReplayIsRecordedBeforeTheNext(t *testing.T) {
	withVirtualClock(t, func(t *testing.T) {
		read := time.Hour
		expectRun(t, play(t, corvotest.Script{Retry: true}, func(ctx context.Context, _ *anyJob) error {
			err := race(ctx, winAfterAMillisecond, afterRead(read, func(ctx context.Context) error { return step(ctx, "loser", succeed) }))
			if read == 0 {
				return errors.Join(err, corvo.Sleep(ctx, "added", corvo.MaxWait))
			}
			read = 0
			return errors.Join(err, step(ctx, "removed", succeed), errors.New("the attempt fails before a deploy"))
		}), "suspend: winner=completed removed=completed loser=cancelled added=open")
	})
}
