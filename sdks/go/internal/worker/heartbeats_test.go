package worker_test

import (
	"context"
	"slices"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/core"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestAWorkerIsListedWithTheVersionOfItsProgram(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client, corvo.WithWorkerID(queue), corvo.WithVersion("1.9.2"))
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[int]) error {
		core.Reveal(worker).Introduce(ctx)
		workers, err := admin.New(client).Workers(ctx)
		for _, w := range workers {
			if w.ID == queue {
				return job.SetResult(append(w.Capabilities, w.Version))
			}
		}
		return err
	})
	Start(t, worker)
	var listed []string
	Must(t, client.Call(Within(t), corvo.To(queue, 1), &listed))
	if !slices.Equal(listed, []string{"quiet", "stop", "1.9.2"}) {
		t.Error(listed)
	}
}
