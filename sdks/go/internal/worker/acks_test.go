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
	wanted := map[int]string{
		1: "", 60_000: "", 60_001: "", 60_002: "",
		150_000: "client_max_body_size", // is too large for the proxy
	}
	ids := make(map[int]string)
	for bytes := range wanted {
		added, err := client.Enqueue(Within(t), corvo.To(queue, bytes), corvo.WithMaxAttempts(1))
		Must(t, err)
		ids[bytes] = added.ID
	}
	Start(t, worker)
	for bytes, problem := range wanted {
		job, err := client.Finished(Within(t), ids[bytes])
		Must(t, err)
		isStored := len(job.Result) == bytes+2
		if job.State != corvo.StateCompleted || isStored != (problem == "") || !strings.Contains(job.ResultError, problem) {
			t.Errorf("the job with a result of %d bytes is %s: %s", bytes, job.State, job.ResultError)
		}
	}
}
