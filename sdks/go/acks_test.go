package corvo_test

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/servertest"
)

// connectWithoutStreams returns a client behind a proxy that passes only unary calls on.
func connectWithoutStreams(t *testing.T) *corvo.Client {
	target, err := url.Parse(servertest.Shared(t).URL)
	must(t, err)
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
	return connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/StreamLifecycle") {
			w.WriteHeader(http.StatusHTTPVersionNotSupported)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
}

func TestARefusedResultHoldsUpNoOtherAcknowledgement(t *testing.T) {
	client, queue := connectWithoutStreams(t), queueName(t)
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
