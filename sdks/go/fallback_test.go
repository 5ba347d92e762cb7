package corvo_test

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	rpc "connectrpc.com/connect"
	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/servertest"
)

// connectWithoutStreams returns a client behind a proxy that passes only unary calls on, and gives streams to refuse.
func connectWithoutStreams(t *testing.T, refuse http.HandlerFunc) *corvo.Client {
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
	}))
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
				streams.Add(1)
				c.refuse(w, r)
			})
			queue := queueName(t)
			worker := corvo.NewWorker(client, corvo.WithSignals(false), corvo.WithOnEvent(nil))
			corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
				return job.SetResult(2 * job.Payload)
			})
			start(t, worker)
			direct, _ := connect(t)
			for n := range 3 {
				var result int
				must(t, direct.Call(within(t), corvo.To(queue, n), &result))
				if result != 2*n {
					t.Errorf("%d gives %d", n, result)
				}
			}
			if streams.Load() != 2*c.tries {
				t.Errorf("%d streams were tried", streams.Load())
			}
		})
	}
}
