package corvotest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/corvotest"
	"corvo.dev/corvo/internal/servertest/sdktest"
)

type order struct{ ID string }

func (order) Queue() string { return "orders" }

func TestWork(t *testing.T) {
	client := corvotest.Recorder(t)
	worker := corvo.NewWorker(client, corvo.WithOnError(corvo.Discard))
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[order]) error {
		switch job.Payload.ID {
		case "panic":
			panic("ouch")
		case "snooze":
			return corvo.Snooze(time.Hour)
		case "loop":
			return corvo.Continue(corvo.Iteration{Checkpoint: 2, Usage: corvo.Usage{CostUSD: 1}})
		case "step":
			_, err := job.Commit(ctx, corvo.Commit{Result: 5, Jobs: []corvo.NewJob{corvo.Add(corvo.To("mail", 1))}})
			return err
		}
		var last map[string]int
		if err := job.LastCheckpoint(&last); err != nil {
			return err
		}
		last["page"]++
		if err := job.Checkpoint(ctx, last); err != nil {
			return err
		}
		if _, err := client.Enqueue(ctx, corvo.To("mail", job.Payload.ID)); err != nil {
			return err
		}
		return job.SetResult(last["page"])
	})
	for id, outcome := range map[string]string{
		"panic": "discard", "snooze": "snooze", "loop": "continue", "step": "complete",
	} {
		if done := corvotest.Work(t, worker, order{id}); done.Outcome != outcome {
			t.Errorf("%s: %+v", id, done)
		} else if (done.Delay == time.Hour) != (id == "snooze") {
			t.Errorf("%s has the delay %v", id, done.Delay)
		}
	}
	done := corvotest.Work(t, worker, order{"a"}, corvo.WithCheckpoint(map[string]int{"page": 6}))
	if done.Outcome != "complete" || string(done.Result) != "7" || string(done.Checkpoints[0]) != `{"page":7}` {
		t.Errorf("%+v", done)
	}
	if len(done.Added) != 1 || done.Added[0].Queue != "mail" || string(done.Added[0].Payload) != `"a"` {
		t.Errorf("%+v", done.Added)
	}
}

func TestWorkTellsHowTheIterationOfAnAgentEnds(t *testing.T) {
	worker := corvo.NewWorker(corvotest.Recorder(t))
	var committed corvo.Committed
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[order]) (err error) {
		if job.Payload.ID == "returned" {
			return corvo.Hold("ask", corvo.Iteration{})
		}
		committed, err = job.Commit(ctx, corvo.Commit{AgentStatus: job.Payload.ID, HoldReason: "ask"})
		return err
	})
	for id, wanted := range map[string]struct {
		outcome, reason string
		state           corvo.JobState
	}{
		"continue": {"continue", "", corvo.StatePending},
		"hold":     {"hold", "ask", corvo.StateHeld},
		"done":     {"complete", "", corvo.StateCompleted},
		"returned": {outcome: "hold"},
	} {
		committed = corvo.Committed{}
		done := corvotest.Work(t, worker, order{id}, corvo.WithAgent(corvo.Agent{MaxIterations: 5}))
		if done.Outcome != wanted.outcome || committed.State != wanted.state || committed.HoldReason != wanted.reason {
			t.Errorf("%s: %+v, %+v", id, done, committed)
		}
	}
}

func TestWorkWithATimeLimit(t *testing.T) {
	worker := corvo.NewWorker(corvotest.Recorder(t))
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[order]) error {
		if <-ctx.Done(); job.Payload.ID == "late" {
			return nil
		}
		return ctx.Err()
	}, corvo.WithHandlerTimeout(time.Millisecond))
	for id, outcome := range map[string]string{"late": "complete", "stopped": "fail"} {
		if done := corvotest.Work(t, worker, order{id}); done.Outcome != outcome {
			t.Errorf("%s: %+v", id, done)
		}
	}
}

func TestMiddlewareCannotDropAnOutcome(t *testing.T) {
	type call = func() error
	for wanted, around := range map[string]func(next call, started <-chan bool) error{
		"snooze after it is ignored":     func(next call, _ <-chan bool) error { _ = next(); return nil },
		"snooze after it is not awaited": func(next call, started <-chan bool) error { go next(); <-started; return nil },
		"cancel in its place":            func(next call, _ <-chan bool) error { _ = next(); return corvo.Cancel("no") },
		"fail without the handler":       func(call, <-chan bool) error { return nil },
	} {
		worker, started := corvo.NewWorker(corvotest.Recorder(t)), make(chan bool, 1)
		worker.Use(func(next corvo.HandlerFunc) corvo.HandlerFunc {
			return func(ctx context.Context, d *corvo.Delivery) error {
				return around(func() error { return next(ctx, d) }, started)
			}
		})
		corvo.Handle(worker, func(context.Context, *corvo.Job[order]) error {
			started <- true
			runtime.Gosched()
			return corvo.Snooze(time.Hour)
		})
		if done := corvotest.Work(t, worker, order{}); !strings.HasPrefix(wanted, done.Outcome) {
			t.Errorf("want %s, got %+v", wanted, done)
		}
	}
}

func TestWorkPassesTheUndoneStepAndShowsTheOutput(t *testing.T) {
	var console strings.Builder
	logger := slog.New(corvo.NewLogHandler(slog.NewTextHandler(&console, nil))).With("msg", "own").WithGroup("order")
	worker := corvo.NewWorker(corvotest.Recorder(t))
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[order]) error {
		logger.DebugContext(ctx, "hidden")
		logger.ErrorContext(ctx, "failed", "key", job.Undoing.Key)
		job.Write(strings.Repeat("€", 30_000))
		return job.Data(7)
	})
	var got string
	for _, e := range corvotest.WorkWith(t, worker, order{}, corvotest.Given{Undoing: &corvo.Undoing{Key: "k"}}).Output {
		got += fmt.Sprintf("%s|%s|%d|%s|%v\n", e.Kind, e.Level, len(e.Text), string(e.Data), e.Reset)
	}
	const want = `log|error|6|{"msg":"own","order":{"key":"k"}}|false
text||65535||true
text||24465||false
data||0|7|false
`
	if got != want || !strings.Contains(console.String(), "order.key=k") {
		t.Fatal(got, console.String())
	}
}

// fatalError remembers why a helper has failed the test.
type fatalError struct {
	testing.TB
	text string
}

func (f *fatalError) Fatal(args ...any) { f.text = fmt.Sprint(args...) }

func TestWorkRejectsAStepEvenIfTheHandlerIgnoresItsError(t *testing.T) {
	worker, test := corvo.NewWorker(corvotest.Recorder(t)), &fatalError{TB: t}
	corvo.Handle(worker, func(ctx context.Context, _ *corvo.Job[order]) error {
		_ = corvo.Sleep(ctx, "nap", time.Hour)
		return nil
	})
	if corvotest.Work(test, worker, order{}); !strings.Contains(test.text, "corvotest.Start") {
		t.Errorf("the test failed with %q", test.text)
	}
}

func TestStartForcesAReplayAfterEachStepByDefault(t *testing.T) {
	for wanted, options := range map[int][]corvotest.Option{3: nil, 1: {corvotest.WithoutForcedReplay()}} {
		client := corvotest.Start(t, options...).Client()
		var runs atomic.Int32
		worker := corvo.NewWorker(client)
		corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[order]) error {
			run := runs.Add(1)
			for _, name := range []string{"a", "b"} {
				if _, err := corvo.Step(ctx, name, func(context.Context, *corvo.StepRun) (int, error) { return 1, nil }); err != nil {
					return err
				}
			}
			return job.SetResult(run)
		})
		stop := sdktest.Start(t, worker)
		var got int
		if err := client.Call(sdktest.Within(t), order{}, &got); err != nil || got != wanted {
			t.Errorf("the handler ran %d times instead of %d: %v", got, wanted, err)
		}
		stop()
	}
}

func TestRecorder(t *testing.T) {
	client := corvotest.Recorder(t)
	ctx := context.Background()
	if _, err := client.EnqueueMany(ctx, corvo.Add(order{"a"}), corvo.Add(order{"b"}, corvo.WithUniqueKey("b"))); err != nil {
		t.Fatal(err)
	}
	added := corvotest.Added(t, client)
	var second order
	if added[1].Read(t, &second); len(added) != 2 || second.ID != "b" || added[1].UniqueKey != "b" {
		t.Fatalf("%+v", added)
	}
	if _, err := client.Job(ctx, added[0].ID); !errors.Is(err, corvo.Unsupported) {
		t.Fatal(err)
	}
}

// awaitMetric waits until the metrics of the server have this line.
func awaitMetric(ctx context.Context, t *testing.T, server *corvotest.Server, line string) {
	t.Helper()
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		answer, err := http.Get(server.URL + "/api/v1/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		if strings.Contains(string(text), "\n"+line+"\n") {
			return
		}
	}
	t.Fatal("no metric", line)
}

func TestStart(t *testing.T) {
	server := corvotest.Start(t)
	client := server.Client()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// The clock waits only 100 ms for a worker that has not asked for jobs. So a fetch waits for each attempt.
	const attempts = 3
	ended := make(chan error, attempts)
	for range attempts {
		worker := corvo.NewWorker(client)
		corvo.Handle(worker, func(_ context.Context, job *corvo.Job[order]) error {
			if job.Attempt < attempts {
				return errors.New("not yet")
			}
			return nil
		})
		go func() { ended <- worker.Run(ctx) }()
	}
	awaitMetric(ctx, t, server, "corvo_fetch_waiters 3")
	added, err := client.Enqueue(ctx, order{"a"}, corvo.WithDelay(24*time.Hour), corvo.WithBackoffBase(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	server.Advance(23 * time.Hour)
	if job, err := client.Job(ctx, added.ID); err != nil || job.State != corvo.StateScheduled {
		t.Fatal(job, err)
	}
	server.Advance(24 * time.Hour)
	if job, err := client.Job(ctx, added.ID); err != nil || job.State != corvo.StateCompleted || job.Attempt != 3 {
		t.Fatalf("%+v %v", job, err)
	}
	cancel()
	for range attempts {
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
}

func TestStartFindsTheServerInTheNpmPackageOfAProject(t *testing.T) {
	project := t.TempDir()
	bin, inside := filepath.Join(project, "node_modules", ".bin"), filepath.Join(project, "internal", "pay")
	script := []byte("#!/bin/sh\necho '{\"url\":\"http://installed\"}'\n")
	err := errors.Join(os.MkdirAll(bin, 0o755), os.MkdirAll(inside, 0o755), os.WriteFile(filepath.Join(bin, "corvo"), script, 0o755))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(inside)
	t.Setenv("CORVO_BIN", "")
	t.Setenv("PATH", "")
	if url := corvotest.Start(t).URL; url != "http://installed" {
		t.Error(url)
	}
}

// fatalRecorder is a test that sends the message of Fatalf to a channel instead of failing.
type fatalRecorder struct {
	testing.TB
	messages chan string
}

func (r fatalRecorder) Fatalf(format string, args ...any) {
	r.messages <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestStartReportsWhyTheServerDidNotStart(t *testing.T) {
	program := filepath.Join(t.TempDir(), "corvo")
	script := "#!/bin/sh\nexec >&-\nsleep 0.1\necho 'error: corvo needs Node 24' >&2\nexit 1\n"
	if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CORVO_BIN", program)
	recorder := fatalRecorder{t, make(chan string)}
	go corvotest.Start(recorder)
	if message := <-recorder.messages; !strings.Contains(message, "corvo needs Node 24") {
		t.Error(message)
	}
}

func TestApply(t *testing.T) {
	file := filepath.Join(t.TempDir(), "corvo.yaml")
	if err := os.WriteFile(file, []byte("limits: [{name: crm, queues: [crm.sync], concurrency: 3}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := corvotest.Start(t)
	server.Apply(file)
	limit, err := admin.New(server.Client()).Limits.Get(t.Context(), "crm")
	if err != nil || limit.Concurrency != 3 {
		t.Fatalf("the limit is %+v: %v", limit, err)
	}
}
