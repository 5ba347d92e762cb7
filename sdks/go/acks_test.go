package corvo_test

import (
	"context"
	"strings"
	"testing"

	"corvo.dev/corvo"
)

func TestARefusedResultHoldsUpNoOtherAcknowledgement(t *testing.T) {
	client, queue := connectWithoutStreams(t, onlyHTTP1), queueName(t)
	worker := corvo.NewWorker(client, corvo.WithSignals(false), corvo.WithOnEvent(nil))
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		return job.SetResult(strings.Repeat("x", job.Payload))
	})
	wanted := map[int]corvo.JobState{1: corvo.StateCompleted, 300_000: corvo.StateDead, 2: corvo.StateCompleted}
	ids := make(map[int]string)
	for bytes := range wanted {
		added, err := client.Enqueue(within(t), corvo.To(queue, bytes), corvo.WithMaxAttempts(1))
		must(t, err)
		ids[bytes] = added.ID
	}
	start(t, worker)
	for bytes, state := range wanted {
		job, err := client.Finished(within(t), ids[bytes])
		must(t, err)
		if job.State != state {
			t.Errorf("a result of %d bytes: %s", bytes, job.State)
		}
	}
}
