package worker_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// freeAddress returns an address that is not in use.
func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, err)
	defer listener.Close()
	return listener.Addr().String()
}

// probe returns status and body of a page. 0: the call has failed.
func probe(address, path string) (int, string) {
	answer, err := http.Get("http://" + address + path)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(body)
}

func expectProbe(t *testing.T, address, path string, wanted int, lines ...string) {
	t.Helper()
	status, body := probe(address, path)
	if status != wanted {
		t.Errorf("%s: %d %s", path, status, body)
	}
	for _, line := range lines {
		if !strings.Contains(body, line+"\n") {
			t.Errorf("%s lacks %s:\n%s", path, line, body)
		}
	}
}

func TestProbesAndMetricsAreServedWhileAWorkerRuns(t *testing.T) {
	client, queue := Connect(t)
	for n := range 4 {
		_, err := client.Enqueue(Within(t), corvo.To(queue, n))
		Must(t, err)
	}
	var events Counts
	address := freeAddress(t)
	worker := corvo.NewWorker(client, corvo.WithHealth(address), events.Option(),
		corvo.WithConcurrency(2), corvo.WithPrefetch(2))
	finish := make(chan struct{})
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		if job.Payload > 0 {
			<-finish
		}
		return nil
	})
	stop := Start(t, worker)
	events.Reach(t, corvo.EventAcked, 1)
	events.Reach(t, corvo.EventStarted, 3)
	expectProbe(t, address, "/livez", http.StatusOK)
	expectProbe(t, address, "/readyz", http.StatusOK)
	expectProbe(t, address, "/metrics", http.StatusOK,
		"corvo_worker_running 2", "corvo_worker_waiting 1", "corvo_worker_slots 2",
		`corvo_worker_events_total{event="started"} 3`,
		`corvo_worker_events_total{event="acked"} 1`)
	expectProbe(t, address, "/", http.StatusNotFound)
	close(finish)
	stop()
	expectProbe(t, address, "/livez", 0)
}

func TestAWorkerWithoutAServerIsAliveButNotReady(t *testing.T) {
	var events Counts
	address := freeAddress(t)
	worker := corvo.NewWorker(ConnectTo(t, "http://127.0.0.1:1"),
		corvo.WithHealth(address), events.Option())
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	Start(t, worker)
	events.Reach(t, corvo.EventConnectionLost, 1)
	expectProbe(t, address, "/livez", http.StatusOK)
	expectProbe(t, address, "/readyz", http.StatusServiceUnavailable)
}

func TestStuckHandlersLoseTheirSlotsAndFailLivez(t *testing.T) {
	client, queue := Connect(t)
	var events Counts
	address := freeAddress(t)
	worker := corvo.NewWorker(client, corvo.WithHealth(address), events.Option(),
		corvo.WithConcurrency(2), corvo.WithStuckGrace(time.Millisecond))
	free := make(chan struct{})
	corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[any]) error {
		<-free
		return nil
	}, corvo.WithHandlerTimeout(time.Millisecond))
	corvo.HandleQueue(worker, queue+"-other", func(context.Context, *corvo.Job[any]) error { return nil })
	Start(t, worker)
	defer close(free)
	for n, status := range []int{http.StatusOK, http.StatusServiceUnavailable} {
		_, err := client.Enqueue(Within(t), corvo.To(queue, n), corvo.WithMaxAttempts(1))
		Must(t, err)
		events.Reach(t, corvo.EventStuck, n+1)
		expectProbe(t, address, "/livez", status)
	}
	expectProbe(t, address, "/metrics", http.StatusOK, "corvo_worker_stuck 2", "corvo_worker_running 0")
	Must(t, client.Call(Within(t), corvo.To(queue+"-other", nil), nil))
}
