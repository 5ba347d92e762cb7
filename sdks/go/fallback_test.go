package corvo_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	rpc "connectrpc.com/connect"
	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/servertest"
)

// connectWithoutStreams returns a client behind a proxy that passes only unary calls on, and gives streams to refuse.
func connectWithoutStreams(t *testing.T, refuse http.HandlerFunc, options ...corvo.ClientOption) *corvo.Client {
	target, err := url.Parse(servertest.Shared(t).URL)
	must(t, err)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		// The last fetch of a worker is broken off, which is not worth a line in the log.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	return connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/StreamLifecycle") {
			refuse(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	}), options...)
}

func onlyHTTP1(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusHTTPVersionNotSupported)
}

func TestUnaryCallsReplaceStreamsThatAProxyBreaks(t *testing.T) {
	unimplemented := func(w http.ResponseWriter, r *http.Request) {
		_ = rpc.NewErrorWriter().Write(w, r, rpc.NewError(rpc.CodeUnimplemented, nil))
	}
	for name, c := range map[string]struct {
		refuse http.HandlerFunc
		tries  int64 // of each stream: that for fetches, and that for acknowledgements
	}{
		"505":           {onlyHTTP1, 1},
		"unimplemented": {unimplemented, 1},
		"cut":           {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			var streams atomic.Int64
			client := connectWithoutStreams(t, func(w http.ResponseWriter, r *http.Request) {
				if n, _ := r.Body.Read(make([]byte, 1)); n > 0 { // a probe has no frame
					streams.Add(1)
				}
				c.refuse(w, r)
			})
			expectWork(t, client)
			if streams.Load() != 2*c.tries {
				t.Errorf("%d streams were tried", streams.Load())
			}
		})
	}
}

// As nginx does with proxy_pass. No time limit ends the streams here.
func TestUnaryCallsReplaceStreamsThatAProxyBuffers(t *testing.T) {
	expectWork(t, connectWithoutStreams(t, func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadAll(r.Body); err != nil {
			return
		}
		answer, err := http.Post(servertest.Shared(t).URL+r.URL.Path, r.Header.Get("Content-Type"), nil)
		if err != nil {
			t.Error(err)
			return
		}
		answer.Body.Close()
		w.WriteHeader(answer.StatusCode)
	}, corvo.WithAnswerTime(time.Hour)))
}

func TestUnaryCallsReplaceStreamsThatStaySilent(t *testing.T) {
	swallow := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	expectWork(t, connectWithoutStreams(t, swallow, corvo.WithAnswerTime(500*time.Millisecond)), corvo.WithWait(time.Millisecond))
}

// expectWork expects that a worker with this client completes jobs of the shared server.
func expectWork(t *testing.T, client *corvo.Client, options ...corvo.WorkerOption) {
	t.Helper()
	direct, queue := connect(t)
	worker := corvo.NewWorker(client, append(options, corvo.WithSignals(false), corvo.WithOnEvent(nil))...)
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		return job.SetResult(2 * job.Payload)
	})
	start(t, worker)
	for n := range 3 {
		var result int
		must(t, direct.Call(within(t), corvo.To(queue, n), &result))
		if result != 2*n {
			t.Errorf("%d gives %d", n, result)
		}
	}
}
