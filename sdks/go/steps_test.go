package corvo_test

// These tests cover what durable steps do when a worker stops or loses its job. The conformance cases cover the main paths.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// startFlow runs a worker for one job that has a single attempt, and returns the job's ID and the worker's events.
func startFlow(
	t *testing.T, client *corvo.Client, handler func(context.Context) error, options ...corvo.WorkerOption,
) (id string, events chan corvo.WorkerEventType, stop func()) {
	queue := QueueName(t)
	events = make(chan corvo.WorkerEventType, 100)
	worker := corvo.NewWorker(client, append(options, corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		if e.Type != corvo.EventStarted && e.Type != corvo.EventConnectionLost {
			events <- e.Type
		}
	}))...)
	corvo.HandleQueue(worker, queue, func(ctx context.Context, _ *corvo.Job[any]) error { return handler(ctx) })
	job, err := client.Enqueue(Within(t), corvo.To(queue, nil), corvo.WithMaxAttempts(1))
	Must(t, err)
	return job.ID, events, Start(t, worker)
}

func runStep(ctx context.Context, name string, do func(context.Context) error) error {
	_, err := corvo.Step(ctx, name, func(ctx context.Context, _ *corvo.StepRun) (int, error) { return 1, do(ctx) })
	return err
}

func expectJob(t *testing.T, client *corvo.Client, id string, state corvo.JobState, steps int) {
	t.Helper()
	if job, err := client.Job(Within(t), id); err != nil || job.State != state || job.StepCount != steps {
		t.Fatalf("want a %s job with %d steps, got %+v, %v", state, steps, job, err)
	}
}

func TestAStepCancelsItsJobAtAShutdownBesideACutOffStep(t *testing.T) {
	client, _ := Connect(t)
	started, cutOff := make(chan struct{}, 2), make(chan struct{})
	id, _, stop := startFlow(t, client, func(ctx context.Context) error {
		go func() {
			_ = runStep(ctx, "a", func(ctx context.Context) error {
				defer close(cutOff)
				started <- struct{}{}
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		return runStep(ctx, "b", func(context.Context) error {
			started <- struct{}{}
			<-cutOff
			time.Sleep(20 * time.Millisecond) // either order must pass, and this makes the harder one likely
			return corvo.Cancel("no longer needed")
		})
	}, corvo.WithShutdownTimeout(time.Millisecond))
	Receive(t, started)
	Receive(t, started)
	stop()
	expectJob(t, client, id, corvo.StateCancelled, 2)
}

func TestAStepWithOneAttemptSnoozesAfterACancelledStep(t *testing.T) {
	client, _ := Connect(t)
	var starts, charges atomic.Int32
	id, events, _ := startFlow(t, client, func(ctx context.Context) error {
		race, cancel := context.WithCancel(ctx)
		defer cancel()
		if starts.Load() > 0 {
			cancel()
		}
		_ = runStep(race, "slow", func(ctx context.Context) error { starts.Add(1); cancel(); return ctx.Err() })
		return runStep(ctx, "charge", func(context.Context) error {
			if charges.Add(1) == 1 {
				return corvo.Snooze(time.Millisecond)
			}
			return nil
		})
	})
	Receive(t, events)
	Receive(t, events)
	expectJob(t, client, id, corvo.StateCompleted, 2)
	if starts.Load() != 1 {
		t.Fatalf("the cancelled function started %d times", starts.Load())
	}
}

func TestAnInterruptedStepsOwnErrorIsNotRecorded(t *testing.T) {
	for _, state := range []corvo.JobState{corvo.StatePending, corvo.StateCancelled} {
		client, _ := Connect(t)
		started, later := make(chan struct{}), make(chan error, 1)
		id, _, stop := startFlow(t, client, func(ctx context.Context) error {
			_ = runStep(ctx, "a", func(ctx context.Context) error { close(started); <-ctx.Done(); return ctx.Err() })
			later <- runStep(ctx, "b", func(context.Context) error { return nil })
			return nil
		}, corvo.WithShutdownTimeout(time.Millisecond))
		Receive(t, started)
		want := corvo.Shutdown
		if state == corvo.StateCancelled {
			_, err := client.Cancel(Within(t), id, corvo.WithForce())
			Must(t, err)
			want = corvo.LeaseLost
		} else {
			stop()
		}
		if err := Receive(t, later); !errors.Is(err, want) {
			t.Fatal(err)
		}
		expectJob(t, client, id, state, 1)
		// The job has a single attempt, so the server fails the step at a shutdown.
		steps, err := client.Steps(Within(t), id)
		Must(t, err)
		if step := steps.Steps[0]; (step.Failures == 1) != (want == corvo.Shutdown) || (step.ErrorReason == "INTERRUPTED") != (want == corvo.Shutdown) {
			t.Fatalf("%+v", step)
		}
	}
}

func TestAJobSuspendsEvenIfItsHandlerNeverReturns(t *testing.T) {
	client, _ := Connect(t)
	id, events, _ := startFlow(t, client, func(ctx context.Context) error {
		_ = corvo.Sleep(ctx, "a", time.Hour)
		<-ctx.Done()
		return nil
	}, corvo.WithStuckGrace(time.Millisecond))
	for Receive(t, events) != corvo.EventSuspended {
	}
	expectJob(t, client, id, corvo.StateScheduled, 1)
}

func TestAHeartbeatWakesAWaitWhileAnotherStepRuns(t *testing.T) {
	client, _ := Connect(t)
	id, events, _ := startFlow(t, client, func(ctx context.Context) error {
		started, received := make(chan struct{}), make(chan error)
		go func() { <-started; _, _, err := corvo.WaitFor[bool](ctx, "go", time.Hour); received <- err }()
		return runStep(ctx, "long", func(context.Context) error { close(started); return <-received })
	}, corvo.WithLease(6*time.Second))
	for steps := 0; steps < 2; time.Sleep(10 * time.Millisecond) { // the wait is recorded without an event
		job, err := client.Job(Within(t), id)
		Must(t, err)
		steps = job.StepCount
	}
	Must(t, client.Signal(Within(t), id, "go", true))
	Receive(t, events)
	expectJob(t, client, id, corvo.StateCompleted, 2)
}

func TestASleepBesideARunningStepContinuesWithoutAHeartbeat(t *testing.T) {
	client, _ := Connect(t)
	id, events, _ := startFlow(t, client, func(ctx context.Context) error {
		started, slept := make(chan struct{}), make(chan error)
		go func() { <-started; slept <- corvo.Sleep(ctx, "short", 50*time.Millisecond) }()
		return runStep(ctx, "long", func(context.Context) error { close(started); return <-slept })
	}, corvo.WithLease(24*time.Hour))
	Receive(t, events)
	expectJob(t, client, id, corvo.StateCompleted, 2)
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

func TestParallelStepsCountOnceWhenResponsesAreLost(t *testing.T) {
	const steps = 200
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	client, _ := Connect(t, corvo.WithRoundTripper(new(lossyTransport)), corvo.WithTransport(corvo.TransportHTTP1))
	id, _, _ := startFlow(t, client, func(ctx context.Context) (err error) {
		errs := make(chan error)
		for i := range steps {
			go func() {
				_, err := corvo.Step(ctx, fmt.Sprint(i), func(_ context.Context, step *corvo.StepRun) (int, error) {
					step.Write("x")
					step.Usage(corvo.Usage{CostUSD: 1})
					return i, nil
				})
				errs <- err
			}()
		}
		for range steps {
			err = errors.Join(err, <-errs)
		}
		return errors.Join(err, corvo.Sleep(ctx, "replay", 300*time.Millisecond))
	})
	text := ""
	for entry, err := range client.Output(Within(t), id) {
		Must(t, err)
		text += entry.Text
	}
	expectJob(t, client, id, corvo.StateCompleted, steps+1)
	if job, _ := client.Job(Within(t), id); len(text) != steps || job.CostUSD != steps {
		t.Fatalf("the steps wrote %d times and cost $%v", len(text), job.CostUSD)
	}
}

// nameCounter counts how often the requests to WriteSteps contain a step's name.
type nameCounter struct {
	name  string
	count atomic.Int32
}

func (c *nameCounter) RoundTrip(request *http.Request) (*http.Response, error) {
	if strings.HasSuffix(request.URL.Path, "/WriteSteps") {
		body, _ := io.ReadAll(request.Body)
		c.count.Add(int32(bytes.Count(body, []byte(c.name))))
		request.Body = io.NopCloser(bytes.NewReader(body))
	}
	return http.DefaultTransport.RoundTrip(request)
}

func TestParallelStepsReportAHandledFailureOnce(t *testing.T) {
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	counter := &nameCounter{name: "booking"}
	client, _ := Connect(t, corvo.WithRoundTripper(counter), corvo.WithTransport(corvo.TransportHTTP1))
	_, events, _ := startFlow(t, client, func(ctx context.Context) error {
		_ = runStep(ctx, "booking", func(context.Context) error { return errors.New("sold out") })
		var undone sync.WaitGroup
		for i := range 10 {
			undone.Add(1)
			go func() {
				defer undone.Done()
				_ = runStep(ctx, fmt.Sprint(i), func(context.Context) error { return nil })
			}()
		}
		undone.Wait()
		return nil
	})
	if Receive(t, events); counter.count.Load() != 3 {
		t.Fatalf("want one write each for the beginning, the failure and its handling, got %d", counter.count.Load())
	}
}

func TestAGoroutineThatOutlivesASuspendedHandlerWakesTheJob(t *testing.T) {
	client, _ := Connect(t)
	suspended, sent := make(chan struct{}), make(chan struct{})
	_, events, _ := startFlow(t, client, func(ctx context.Context) error {
		go func() {
			select {
			case <-suspended:
				_ = runStep(ctx, "send", func(context.Context) error { close(sent); return nil })
			case <-ctx.Done():
			}
		}()
		return corvo.Sleep(ctx, "reply", time.Hour)
	})
	for Receive(t, events) != corvo.EventSuspended {
	}
	close(suspended)
	Receive(t, sent)
}

func TestAJobThatHasToWaitForItsChildrenCountsAsSuspended(t *testing.T) {
	client, _ := Connect(t)
	child := QueueName(t) + "-child"
	started, cancelled := make(chan struct{}), make(chan struct{})
	id, events, _ := startFlow(t, client, func(ctx context.Context) error {
		_, _ = corvo.Start[any](ctx, "flight", corvo.To(child, nil), corvo.WithUncancellableChild())
		close(started)
		<-cancelled
		_ = corvo.Sleep(ctx, "hold", time.Hour)
		return runStep(ctx, "undo", func(context.Context) error { return nil })
	})
	Receive(t, started)
	_, err := client.Cancel(context.Background(), id)
	close(cancelled)
	if err != nil {
		t.Fatal(err)
	}
	if event := Receive(t, events); event != corvo.EventSuspended {
		t.Fatal(event)
	}
	expectJob(t, client, id, corvo.StateScheduled, 2)
}
