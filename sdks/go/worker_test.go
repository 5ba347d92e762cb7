package corvo_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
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

func TestOddEndsOfAHandlerFailItsAttempt(t *testing.T) {
	client, queue := Connect(t)
	boom := errors.New("boom")
	cases := []struct {
		name     string
		returns  func() error
		state    corvo.JobState
		attempts int
		message  string
	}{
		{"a panic fails with its stack", func() error { panic("ouch") }, corvo.StateDead, 2, "panic: ouch"},
		{"Goexit is no success", func() error { runtime.Goexit(); return nil }, corvo.StateDead, 2, "the code called runtime.Goexit instead of returning"},
		{"a nil pointer is an error", func() error { return (*os.PathError)(nil) }, corvo.StateDead, 2,
			"the Error method of the returned *fs.PathError panicked; check whether it is a nil pointer"},
		{"RetryAfter", func() error { return fmt.Errorf("limit: %w", corvo.RetryAfter(0, boom)) }, corvo.StateDead, 2, "limit: boom"},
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
