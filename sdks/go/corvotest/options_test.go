package corvotest_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
)

func TestTheFakesCarryOptions(t *testing.T) {
	client := corvotest.Recorder(t)
	worker := corvo.NewWorker(client)
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[order]) error {
		_, err := client.Enqueue(ctx, corvo.To("mail", 1), corvo.WithPriority(job.Priority), corvo.WithMaxAttempts(0),
			corvo.WithBackoffBase(time.Second), corvo.WithAgent(corvo.Agent{IterationTimeout: time.Minute}))
		return err
	})
	got := corvotest.Work(t, worker, order{}, corvo.WithPriority(corvo.High)).Added[0].Options
	want := corvotest.Options{
		Priority: corvo.High, MaxAttempts: new(0), BackoffBase: time.Second, Agent: &corvo.Agent{IterationTimeout: time.Minute},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}
