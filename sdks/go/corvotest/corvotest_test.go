package corvotest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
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
		case "slow":
			<-ctx.Done()
			return nil
		case "loop":
			return corvo.Continue(corvo.Iteration{Checkpoint: 2, Usage: corvo.Usage{CostUSD: 1}})
		case "step":
			_, err := job.Step(ctx, corvo.Step{Result: 5, Jobs: []corvo.NewJob{corvo.Add(corvo.To("mail", 1))}})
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
	}, corvo.WithHandlerTimeout(50*time.Millisecond))
	for id, outcome := range map[string]string{
		"panic": "discard", "snooze": "snooze", "slow": "fail", "loop": "continue", "step": "complete",
	} {
		if done := corvotest.Work(t, worker, order{id}); done.Outcome != outcome {
			t.Errorf("%s: %+v", id, done)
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

func TestStart(t *testing.T) {
	server := corvotest.Start(t)
	client := server.Client()
	worker := corvo.NewWorker(client, corvo.WithSignals(false))
	corvo.Handle(worker, func(_ context.Context, job *corvo.Job[order]) error {
		if job.Attempt < 3 {
			return errors.New("not yet")
		}
		return nil
	})
	ended := make(chan error)
	go func() { ended <- worker.Run(context.Background()) }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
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
	worker.Stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}
