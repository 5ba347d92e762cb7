package transport_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestCallsReplaceStreamsThatAProxyBreaks(t *testing.T) {
	for name, refuse := range map[string]http.HandlerFunc{
		"rejects": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusHTTPVersionNotSupported) },
		"cuts":    func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"buffers": func(_ http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); len(body) > 5 {
				t.Errorf("a stream that was never answered has carried %d bytes", len(body))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := SharedServer(t)
			expectWork(t, ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if IsStream(r) {
					refuse(w, r)
				} else {
					server.ServeHTTP(w, r)
				}
			}), corvo.WithTries(1)))
		})
	}
}

func TestTheTransportHTTP1UsesNothingElse(t *testing.T) {
	t.Setenv("CORVO_TRANSPORT", "http1")
	server := SharedServer(t)
	expectWork(t, ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 1 || IsStream(r) {
			t.Error(r.Proto, r.URL.Path, r.Header)
		}
		server.ServeHTTP(w, r)
	})))
}

// expectWork expects that a producer and a worker with this client get jobs done.
func expectWork(t *testing.T, client *corvo.Client) {
	t.Helper()
	queue := QueueName(t)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(nil))
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		return job.SetResult(2 * job.Payload)
	})
	Start(t, worker)
	for n := range 3 {
		var result int
		Must(t, client.Call(Within(t), corvo.To(queue, n), &result, corvo.WithMaxAttempts(1)))
		if result != 2*n {
			t.Errorf("%d gives %d", n, result)
		}
	}
}

// limitedBody fails the test if a request has more bytes than nginx allows by default.
type limitedBody struct {
	io.ReadCloser
	t     *testing.T
	bytes int
}

func (b *limitedBody) Read(into []byte) (int, error) {
	n, err := b.ReadCloser.Read(into)
	if b.bytes += n; b.bytes > 1<<20 {
		b.t.Error("a stream has more than 1 MiB")
		return 0, errors.New("too large")
	}
	return n, err
}

func TestAStreamIsReplacedBeforeItCarriesOneMiB(t *testing.T) {
	var streams atomic.Int64
	server := FakeHandler(func(*Frame) *FrameAnswer { return Added("job") })
	client := ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if IsStream(r) {
			streams.Add(1)
			r.Body = &limitedBody{ReadCloser: r.Body, t: t}
		}
		server.ServeHTTP(w, r)
	}))
	for ctx := Within(t); streams.Load() < 3; {
		_, err := client.Enqueue(ctx, corvo.To("q", strings.Repeat("x", 100_000)))
		Must(t, err)
	}
}
