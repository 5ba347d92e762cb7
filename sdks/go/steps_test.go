package corvo_test

// These tests cover what is special about steps in Go: contexts, goroutines, panics and errors that are ignored or joined.
// The conformance cases cover the rules that all SDKs share.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

type workflow = func(ctx context.Context, job *corvo.Job[any]) error

// runWorkflow runs a job that has a single attempt, and returns it when it has finished or is parked.
func runWorkflow(t *testing.T, client *corvo.Client, handler workflow, middleware ...func(corvo.HandlerFunc) corvo.HandlerFunc) *corvo.JobInfo {
	t.Helper()
	queue, ended := QueueName(t), make(chan bool, 1)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		if e.Type == corvo.EventAcked || e.Type == corvo.EventFailed {
			ended <- true
		}
	}))
	worker.Use(middleware...)
	corvo.HandleQueue(worker, queue, handler)
	added, err := client.Enqueue(Within(t), corvo.To(queue, nil), corvo.WithMaxAttempts(1))
	Must(t, err)
	defer Start(t, worker)()
	Receive(t, ended)
	job, err := client.Job(Within(t), added.ID)
	Must(t, err)
	return job
}

func runStep(ctx context.Context, name string, do func() error, options ...corvo.StepOption) error {
	_, err := corvo.Step(ctx, name, func(context.Context, *corvo.StepRun) (int, error) { return 1, do() }, options...)
	return err
}

func succeed() error { return nil }

func TestHowAWorkflowEnds(t *testing.T) {
	type key struct{}
	broken, undo := errors.New("broken"), corvo.WithUndo(corvo.To("undos-that-nobody-serves", nil))
	inBranch := func(do func() error) workflow {
		return func(ctx context.Context, _ *corvo.Job[any]) error {
			return corvo.All(ctx, "g", corvo.Branches{
				"a": func(ctx context.Context) error { return errors.Join(runStep(ctx, "s", succeed), do()) },
				"b": func(ctx context.Context) error { return runStep(ctx, "s", succeed) },
			})
		}
	}
	inFunction := func(do func() error) workflow {
		return func(ctx context.Context, _ *corvo.Job[any]) error { return runStep(ctx, "s", do) }
	}
	panics, exits := func() error { panic("boom") }, func() error { runtime.Goexit(); return nil }
	for name, c := range map[string]struct {
		state   corvo.JobState
		error   string
		handler workflow
	}{
		"a branch panics":         {corvo.StateParked, "panic: boom", inBranch(panics)},
		"a branch exits":          {corvo.StateParked, "Goexit", inBranch(exits)},
		"a function panics":       {corvo.StateDead, "panic: boom", inFunction(panics)},
		"a function exits":        {corvo.StateDead, "Goexit", inFunction(exits)},
		"a function discards nil": {corvo.StateParked, "INVALID_STEP", inFunction(func() error { return corvo.Discard(nil) })},
		"the context has a value": {corvo.StateCompleted, "", func(ctx context.Context, _ *corvo.Job[any]) error {
			_, err := corvo.Step(context.WithValue(ctx, key{}, 7), "s", func(ctx context.Context, _ *corvo.StepRun) (int, error) {
				return ctx.Value(key{}).(int), nil
			})
			return err
		}},
		"the context has a deadline": {corvo.StateParked, "WithStepTimeout", func(ctx context.Context, _ *corvo.Job[any]) error {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			return runStep(ctx, "s", succeed)
		}},
		"the context is cancelled": {corvo.StateParked, "CALL_NOT_AWAITED", func(ctx context.Context, _ *corvo.Job[any]) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			_, err := corvo.Step(ctx, "s", func(ctx context.Context, _ *corvo.StepRun) (int, error) {
				cancel()
				<-ctx.Done()
				return 0, ctx.Err()
			})
			return err
		}},
		"a mistake is ignored": {corvo.StateParked, "DUPLICATE_STEP", func(ctx context.Context, job *corvo.Job[any]) error {
			_, _ = runStep(ctx, "s", succeed), runStep(ctx, "s", succeed)
			_, _ = job.Commit(context.WithoutCancel(ctx), corvo.Commit{})
			return nil
		}},
		"a loop ignores every error": {corvo.StateParked, "DUPLICATE_STEP", func(ctx context.Context, _ *corvo.Job[any]) error {
			for {
				_ = runStep(ctx, "s", succeed)
			}
		}},
		"a decision is joined with an outage": {corvo.StateRollingBack, "broken", func(ctx context.Context, _ *corvo.Job[any]) error {
			outage := runStep(ctx, "a", func() error { return broken }, undo)
			return errors.Join(outage, runStep(ctx, "b", func() error { return corvo.Discard(broken) }))
		}},
		"a decision is wrapped together with a sentinel": {corvo.StateRollingBack, "unpaid", func(ctx context.Context, _ *corvo.Job[any]) error {
			return fmt.Errorf("%w: %w", errors.New("unpaid"), runStep(ctx, "a", func() error { return corvo.Discard(broken) }, undo))
		}},
		"an outage is given up": {corvo.StateRollingBack, "broken", func(ctx context.Context, _ *corvo.Job[any]) error {
			return corvo.Discard(runStep(ctx, "a", func() error { return broken }, undo))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			client, _ := Connect(t)
			job := runWorkflow(t, client, c.handler)
			if job.State != c.state || !strings.Contains(fmt.Sprint(job.Errors), c.error) {
				t.Errorf("the job is %s with the errors %v", job.State, job.Errors)
			}
		})
	}
}

func TestMiddlewareCanSnoozeAWorkflowBeforeItsReplay(t *testing.T) {
	client, _ := Connect(t)
	var runs atomic.Int32
	snoozeOnce := func(next corvo.HandlerFunc) corvo.HandlerFunc {
		return func(ctx context.Context, job *corvo.Delivery) error {
			if runs.Add(1) == 2 {
				return corvo.Snooze(time.Millisecond)
			}
			return next(ctx, job)
		}
	}
	sleep := func(ctx context.Context, _ *corvo.Job[any]) error { return corvo.Sleep(ctx, "wait", time.Millisecond) }
	if job := runWorkflow(t, client, sleep, snoozeOnce); job.State != corvo.StateCompleted || runs.Load() != 3 {
		t.Errorf("the job is %s after %d runs, with the errors %v", job.State, runs.Load(), job.Errors)
	}
}

func TestAHandlerThatIgnoresAnInterruptionDoesNotGetPastItsWait(t *testing.T) {
	client, _ := Connect(t)
	var runs atomic.Int32
	job := runWorkflow(t, client, func(ctx context.Context, job *corvo.Job[any]) error {
		slept := corvo.Sleep(ctx, "wait", 200*time.Millisecond)
		_ = runStep(ctx, "after", func() error { runs.Add(1); return nil })
		return job.SetResult(slept == nil)
	})
	ExpectEqual(t, []any{job.State, string(job.Result), runs.Load()}, []any{corvo.StateCompleted, "true", int32(1)})
}

func TestAJobSuspendsEvenIfItsHandlerNeverReturns(t *testing.T) {
	client, queue := Connect(t)
	var events Counts
	worker := corvo.NewWorker(client, events.Option(), corvo.WithStuckGrace(time.Millisecond))
	corvo.HandleQueue(worker, queue, func(ctx context.Context, _ *corvo.Job[any]) error {
		_ = corvo.Sleep(ctx, "a", time.Hour)
		<-t.Context().Done()
		return nil
	})
	Start(t, worker)
	id := AddJob(t, client, queue)
	events.Reach(t, corvo.EventStuck, 1)
	job, err := client.Job(Within(t), id)
	Must(t, err)
	ExpectEqual(t, job.State, corvo.StateWaiting)
}

func TestACommitComesAfterTheResultOfTheStepBeforeIt(t *testing.T) {
	client, _ := Connect(t)
	job := runWorkflow(t, client, func(ctx context.Context, job *corvo.Job[any]) error {
		Must(t, runStep(ctx, "s", succeed))
		_, err := job.Commit(ctx, corvo.Commit{})
		return err
	})
	recorded, err := client.Steps(Within(t), job.ID)
	Must(t, err)
	ExpectEqual(t, recorded.Steps[0].State, corvo.StepStateCompleted)
}

// updateCounter counts the requests to WriteSteps.
type updateCounter struct{ atomic.Int32 }

func (c *updateCounter) RoundTrip(request *http.Request) (*http.Response, error) {
	if strings.HasSuffix(request.URL.Path, "/WriteSteps") {
		c.Add(1)
	}
	return http.DefaultTransport.RoundTrip(request)
}

// A busy machine can make the handler so slow that a result is sent alone, so one of several jobs is enough.
func TestTenStepsCostElevenRoundTrips(t *testing.T) {
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	updates := new(updateCounter)
	client, _ := Connect(t, corvo.WithRoundTripper(updates), corvo.WithTransport(corvo.TransportHTTP1))
	for tries := 0; tries < 5 && updates.Load() != 11; tries++ {
		updates.Store(0)
		runWorkflow(t, client, func(ctx context.Context, _ *corvo.Job[any]) (err error) {
			for i := 0; i < 10 && err == nil; i++ {
				err = runStep(ctx, fmt.Sprint(i), succeed)
			}
			return err
		})
	}
	ExpectEqual(t, updates.Load(), int32(11))
}

// lossyTransport loses every other response to WriteSteps and AppendOutput.
type lossyTransport struct{ writes atomic.Int32 }

func (l *lossyTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(request)
	path := request.URL.Path
	if err == nil && (strings.HasSuffix(path, "/WriteSteps") || strings.HasSuffix(path, "/AppendOutput")) && l.writes.Add(1)%2 == 1 {
		return nil, errors.Join(errors.New("the response was lost"), response.Body.Close())
	}
	return response, err
}

// The steps fill many updates, and their records several pages.
func TestManyParallelStepsCountOnceWhenResponsesAreLost(t *testing.T) {
	const steps = 1_100
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	client, _ := Connect(t, corvo.WithRoundTripper(new(lossyTransport)), corvo.WithTransport(corvo.TransportHTTP1))
	job := runWorkflow(t, client, func(ctx context.Context, job *corvo.Job[any]) error {
		bytes := 0 // has no lock, because the branches take turns
		_, err := corvo.Map(ctx, "all", make([]int, steps), 0, func(ctx context.Context, _ int) (any, error) {
			text, err := corvo.Step(ctx, "s", func(_ context.Context, step *corvo.StepRun) (string, error) {
				step.Write("x")
				step.Usage(corvo.Usage{CostUSD: 1})
				return strings.Repeat("x", 5_000), nil
			})
			bytes += len(text)
			return nil, err
		})
		return errors.Join(err, corvo.Sleep(ctx, "replay", 300*time.Millisecond), job.SetResult(bytes/5_000))
	})
	text := ""
	for entry, err := range client.Output(Within(t), job.ID) {
		Must(t, err)
		text += entry.Text
	}
	ExpectEqual(t, []any{string(job.Result), len(text), job.CostUSD}, []any{fmt.Sprint(steps), steps, float64(steps)})
}

func TestOnlyAStepsFirstEmptyTextIsWrittenAsAReset(t *testing.T) {
	client, _ := Connect(t)
	job := runWorkflow(t, client, func(ctx context.Context, job *corvo.Job[any]) error {
		job.Write("")
		_, err := corvo.Step(ctx, "a", func(_ context.Context, step *corvo.StepRun) (any, error) {
			step.Write("")
			step.Log().Info("between")
			step.Write("")
			return nil, nil
		})
		return err
	})
	got := ""
	for entry, err := range client.Output(Within(t), job.ID) {
		Must(t, err)
		got += fmt.Sprintf("%s|%s|%t ", entry.Kind, entry.Step, entry.Reset)
	}
	ExpectEqual(t, got, "text|a|true log|a|false end||false ")
}
