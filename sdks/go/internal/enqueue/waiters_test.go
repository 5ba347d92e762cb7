package enqueue_test

// The shared cases in conformance/sdks/cases/results.yaml test the requests of a wait.

import (
	"context"
	"errors"
	"strings"
	"testing"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestAWaitEndsWithItsContextOrItsClient(t *testing.T) {
	client, queue := Connect(t)
	added, err := client.Enqueue(Within(t), corvo.To(queue, 1))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(Within(t))
	ended := make(chan error)
	for _, ctx := range []context.Context{ctx, Within(t)} {
		go func() {
			_, err := client.Finished(ctx, added.ID)
			ended <- err
		}()
	}
	for _, end := range []func(){cancel, client.Close} {
		end()
		if err := <-ended; !errors.Is(err, corvo.Cancelled) {
			t.Error(err)
		}
	}
}

func TestCallTellsWhyAJobWasCancelled(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[int]) error { return corvo.Cancel("sold out") })
	Start(t, worker)
	err := client.Call(Within(t), corvo.To(queue, 1), nil)
	if !errors.Is(err, corvo.JobFailed) || !strings.HasSuffix(err.Error(), "is cancelled: sold out") {
		t.Error(err)
	}
}
