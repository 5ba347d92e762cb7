package corvo_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

type resize struct {
	Image string `json:"image"`
	Width int    `json:"width"`
}

func (resize) Queue() string { return "resize" }

func TestCallReturnsTheResult(t *testing.T) {
	client, _ := Connect(t)
	worker := corvo.NewWorker(client)
	corvo.Handle(worker, func(_ context.Context, job *corvo.Job[resize]) error {
		return job.SetResult(fmt.Sprintf("%d-%s", job.Payload.Width, job.Payload.Image))
	})
	Start(t, worker)
	var file string
	Must(t, client.Call(Within(t), resize{"cat.png", 64}, &file))
	if file != "64-cat.png" {
		t.Fatal(file)
	}
}

func TestAHandlerEndsAJob(t *testing.T) {
	client, queue := Connect(t)
	boom := errors.New("boom")
	cases := []struct {
		name     string
		returns  func() error
		state    corvo.JobState
		attempts int
		message  string
	}{
		{"nil completes it", func() error { return nil }, corvo.StateCompleted, 1, ""},
		{"an error is retried until attempts are used up", func() error { return boom }, corvo.StateDead, 2, "boom"},
		{"a panic fails with its stack", func() error { panic("ouch") }, corvo.StateDead, 2, "panic: ouch"},
		{"Goexit is no success", func() error { runtime.Goexit(); return nil }, corvo.StateDead, 2, "the code called runtime.Goexit instead of returning"},
		{"a nil pointer is an error", func() error { return (*os.PathError)(nil) }, corvo.StateDead, 2,
			"the Error method of the returned *fs.PathError panicked; check whether it is a nil pointer"},
		{"RetryAfter", func() error { return fmt.Errorf("limit: %w", corvo.RetryAfter(0, boom)) }, corvo.StateDead, 2, "limit: boom"},
		{"Discard", func() error { return corvo.Discard(boom) }, corvo.StateDead, 1, "boom"},
		{"Cancel", func() error { return corvo.Cancel("not needed") }, corvo.StateCancelled, 1, ""},
	}
	worker := corvo.NewWorker(client, corvo.WithOnEvent(nil))
	for i, c := range cases {
		corvo.HandleQueue(worker, fmt.Sprint(queue, i), func(context.Context, *corvo.Job[any]) error { return c.returns() })
	}
	Start(t, worker)
	for i, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			added, err := client.Enqueue(Within(t), corvo.To(fmt.Sprint(queue, i), nil), corvo.WithMaxAttempts(2), corvo.WithBackoff(corvo.NoBackoff))
			Must(t, err)
			job, err := client.Finished(Within(t), added.ID)
			Must(t, err)
			if job.State != c.state || job.Attempt != c.attempts {
				t.Fatalf("%s after %d attempts: %+v", job.State, job.Attempt, job.Errors)
			}
			if c.message != "" && job.Errors[len(job.Errors)-1].Error != c.message {
				t.Fatalf("%+v", job.Errors)
			}
			if strings.HasPrefix(c.message, "panic") && !strings.Contains(job.Errors[0].Backtrace, "worker_test.go") {
				t.Fatal(job.Errors[0].Backtrace)
			}
		})
	}
}

func TestSnoozeAndReleaseCostNoAttempt(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	var releases []int
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[any]) error {
		releases = append(releases, job.Releases)
		switch job.Releases {
		case 0:
			return corvo.Release()
		case 1:
			return corvo.Snooze(20 * time.Millisecond)
		}
		return job.SetResult(job.Attempt)
	})
	stop := Start(t, worker)
	var attempt int
	Must(t, client.Call(Within(t), corvo.To(queue, nil), &attempt))
	stop()
	if attempt != 1 || !slices.Equal(releases, []int{0, 1, 2}) {
		t.Fatal(attempt, releases)
	}
}

func TestErrorsAreMappedToOutcomes(t *testing.T) {
	client, queue := Connect(t)
	declined, broken := errors.New("declined"), errors.New("broken")
	worker := corvo.NewWorker(client, corvo.WithOnEvent(nil), corvo.WithOnError(func(err error) error {
		return corvo.Cancel("by the worker")
	}))
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[string]) error {
		if job.Payload == "declined" {
			return declined
		}
		return broken
	}, corvo.WithOnError(func(err error) error {
		if errors.Is(err, declined) {
			return corvo.Discard(err)
		}
		return nil
	}))
	Start(t, worker)
	for payload, state := range map[string]corvo.JobState{"declined": corvo.StateDead, "broken": corvo.StateCancelled} {
		err := client.Call(Within(t), corvo.To(queue, payload), nil)
		if !errors.Is(err, corvo.JobFailed) || !strings.Contains(err.Error(), string(state)) {
			t.Error(payload, err)
		}
	}
}

func TestMiddlewareWrapsHandlers(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	var order []string
	for _, name := range []string{"outer", "inner"} {
		worker.Use(func(next corvo.HandlerFunc) corvo.HandlerFunc {
			return func(ctx context.Context, delivery *corvo.Delivery) error {
				order = append(order, name)
				err := next(ctx, delivery)
				order = append(order, name+" "+string(delivery.Result()))
				return err
			}
		})
	}
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[any]) error { return job.SetResult(7) })
	stop := Start(t, worker)
	Must(t, client.Call(Within(t), corvo.To(queue, nil), nil))
	stop()
	if want := []string{"outer", "inner", "inner 7", "outer 7"}; !slices.Equal(order, want) {
		t.Fatal(order)
	}
}

func TestCheckpointAndProgress(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(nil))
	type place struct{ Page int }
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		var last place
		if err := job.LastCheckpoint(&last); err != nil {
			return err
		}
		if last.Page == 0 {
			Must(t, job.Checkpoint(ctx, place{7}))
			Must(t, job.Progress(ctx, map[string]int{"percent": 40}))
			return errors.New("again")
		}
		return job.SetResult(last.Page)
	})
	Start(t, worker)
	added, err := client.Enqueue(Within(t), corvo.To(queue, nil), corvo.WithBackoff(corvo.NoBackoff))
	Must(t, err)
	job, err := client.Finished(Within(t), added.ID)
	Must(t, err)
	if string(job.Result) != "7" || string(job.Progress) != `{"percent":40}` {
		t.Fatalf("%s %s", job.Result, job.Progress)
	}
}

func TestCancellingAJobEndsItsContext(t *testing.T) {
	client, queue := Connect(t)
	var lost atomic.Bool
	worker := corvo.NewWorker(client, corvo.WithLease(3*time.Second),
		corvo.WithOnEvent(func(e corvo.WorkerEvent) {
			if e.Type == corvo.EventAskedToStop {
				lost.Store(true)
			}
		}))
	running, reason := make(chan string), make(chan error, 1)
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		running <- job.ID
		<-ctx.Done()
		reason <- context.Cause(ctx)
		return nil
	})
	stop := Start(t, worker)
	_, err := client.Enqueue(Within(t), corvo.To(queue, nil))
	Must(t, err)
	id := <-running
	status, err := client.Cancel(Within(t), id)
	Must(t, err)
	if err := <-reason; status != "cancelling" || !errors.Is(err, corvo.LeaseLost) {
		t.Fatal(status, err)
	}
	stop()
	if !lost.Load() {
		t.Error("no event asked_to_stop")
	}
	if job, err := client.Job(Within(t), id); err != nil || job.State != corvo.StateCancelled {
		t.Fatal(job, err)
	}
}

func TestOnErrorDecidesAboutAHandlerTimeout(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(nil),
		corvo.WithOnError(func(err error) error {
			if errors.Is(err, corvo.Timeout) {
				return corvo.Cancel("too slow")
			}
			return nil
		}))
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		<-ctx.Done()
		return ctx.Err()
	}, corvo.WithHandlerTimeout(30*time.Millisecond))
	stop := Start(t, worker)
	defer stop()
	added, err := client.Enqueue(Within(t), corvo.To(queue, nil))
	Must(t, err)
	if job, err := client.Finished(Within(t), added.ID); err != nil || job.State != corvo.StateCancelled {
		t.Fatalf("%+v %v", job, err)
	}
}

func TestShutdownReleasesWhatStillRuns(t *testing.T) {
	client, queue := Connect(t)
	var events sync.Map
	worker := corvo.NewWorker(client, corvo.WithShutdownTimeout(50*time.Millisecond),
		corvo.WithOnEvent(func(e corvo.WorkerEvent) { events.Store(e.Type, true) }))
	running := make(chan string, 2)
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[string]) error {
		running <- job.ID
		<-ctx.Done()
		if job.Payload == "stubborn" {
			<-t.Context().Done()
			return nil
		}
		return errors.Join(job.Checkpoint(ctx, map[string]int{"page": 3}), ctx.Err())
	})
	stop := Start(t, worker)
	_, err := client.EnqueueMany(Within(t), corvo.Add(corvo.To(queue, "polite")), corvo.Add(corvo.To(queue, "stubborn")))
	Must(t, err)
	ids := []string{<-running, <-running}
	stop()
	for _, id := range ids {
		job, err := client.Job(Within(t), id)
		Must(t, err)
		if job.State != corvo.StatePending || job.Attempt != 0 || job.Releases != 1 || len(job.Errors) != 0 {
			t.Errorf("%+v", job)
		}
		if string(job.Payload) == `"polite"` && string(job.Checkpoint) != `{"page":3}` {
			t.Errorf("checkpoint %s", job.Checkpoint)
		}
	}
	for _, event := range []corvo.WorkerEventType{corvo.EventGivenUp, corvo.EventReleased} {
		if _, told := events.Load(event); !told {
			t.Error("no event", event)
		}
	}
}

func TestNoGoroutineStaysAfterRun(t *testing.T) {
	_, queue := Connect(t)
	before := runtime.NumGoroutine()
	client, _ := Connect(t)
	worker := corvo.NewWorker(client, corvo.WithHealth("127.0.0.1:0"))
	corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[any]) error { return nil })
	stop := Start(t, worker)
	Must(t, client.Call(Within(t), corvo.To(queue, nil), nil))
	stop()
	client.Close()
	for range 500 {
		if runtime.NumGoroutine() <= before {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	stacks := make([]byte, 1<<20)
	t.Fatalf("%d goroutines, %d before:\n%s", runtime.NumGoroutine(), before, stacks[:runtime.Stack(stacks, true)])
}

func TestStopWaitsForTheRunningJobExceptInItsHandler(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	hasAsked := make(chan error)
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		hasAsked <- worker.Stop(ctx)
		return errors.Join(job.Checkpoint(ctx, 1), job.Checkpoint(ctx, 2), job.Checkpoint(ctx, 3))
	})
	defer Start(t, worker)()
	added, err := client.Enqueue(Within(t), corvo.To(queue, nil))
	Must(t, errors.Join(err, <-hasAsked, worker.Stop(Within(t))))
	if job, err := client.Job(Within(t), added.ID); err != nil || job.State != "completed" {
		t.Error(job, err)
	}
}

func TestRunRefuses(t *testing.T) {
	client, queue := Connect(t)
	if err := corvo.NewWorker(client).Run(Within(t)); err == nil || !strings.Contains(err.Error(), "has no handlers") {
		t.Error(err)
	}
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[any]) error { return nil })
	worker.Stop(t.Context())
	Must(t, worker.Run(Within(t)))
	if err := worker.Run(Within(t)); err == nil || !strings.Contains(err.Error(), "can run only once") {
		t.Error(err)
	}
	for name, call := range map[string]func(){
		"WithConcurrency must be 1 to 10000, not 0": func() { corvo.WithConcurrency(0) },
		"WithLease must be 3s to 24h0m0s, not 1s":   func() { corvo.WithLease(time.Second) },
		"already has a handler": func() {
			corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[any]) error { return nil })
		},
	} {
		func() {
			defer func() {
				if said := fmt.Sprint(recover()); !strings.Contains(said, name) {
					t.Errorf("%s: %s", name, said)
				}
			}()
			call()
		}()
	}
}

type book struct{ Pages int }

func (book) Queue() string { return "books" }

func TestAStepCompletesTheJobAndEnqueuesItsChildren(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[book]) error {
		var pages []corvo.NewJob
		for n := range job.Payload.Pages {
			pages = append(pages, corvo.Add(corvo.To(queue, n)))
		}
		_, err := job.Commit(ctx, corvo.Commit{Result: len(pages), Jobs: pages})
		return err
	})
	Start(t, worker)
	added, err := client.Enqueue(Within(t), book{Pages: 3})
	Must(t, err)
	job, err := client.Finished(Within(t), added.ID)
	Must(t, err)
	children, err := admin.New(CaughtUp(t, client)).Batches.Children(Within(t), added.ID, admin.ChildrenOptions{})
	Must(t, err)
	if string(job.Result) != "3" || children.Total != 3 {
		t.Fatal(job, children)
	}
}
