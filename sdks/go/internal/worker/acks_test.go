package worker_test

import (
	"context"
	"strings"
	"testing"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestARefusedResultHoldsUpNoOtherAcknowledgement(t *testing.T) {
	client, queue := ConnectToHandler(t, LimitingProxy(t, 100_000), corvo.WithTransport(corvo.TransportHTTP1)), QueueName(t)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(nil))
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		return job.SetResult(strings.Repeat("x", job.Payload))
	})
	wanted := map[int]corvo.JobState{
		1: corvo.StateCompleted, 60_000: corvo.StateCompleted, 60_001: corvo.StateCompleted, 60_002: corvo.StateCompleted,
		150_000: corvo.StateDead, // is too large for the proxy
		300_000: corvo.StateDead, // is too large for the server
	}
	ids := make(map[int]string)
	for bytes := range wanted {
		added, err := client.Enqueue(Within(t), corvo.To(queue, bytes), corvo.WithMaxAttempts(1))
		Must(t, err)
		ids[bytes] = added.ID
	}
	Start(t, worker)
	for bytes, state := range wanted {
		job, err := client.Finished(Within(t), ids[bytes])
		Must(t, err)
		if job.State != state {
			t.Errorf("a result of %d bytes: %s", bytes, job.State)
		} else if bytes == 150_000 && !strings.Contains(job.Errors[0].Error, "client_max_body_size") {
			t.Error(job.Errors)
		}
	}
}
