package transport_test

// conformance/sdks/cases/call-frames.yaml tests frames of calls against a real server.

import (
	"errors"
	"io"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/servertest/sdktest"
)

func TestCallsGoAloneToAServerWithoutFramesAndGetTheirOwnErrors(t *testing.T) {
	const callers = 10
	var cancellations atomic.Int32
	sawFrame, once := make(chan struct{}), sync.Once{}
	server := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/json")
		if path.Base(r.URL.Path) == "StreamCalls" {
			once.Do(func() { close(sawFrame) })
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"error":"not found","code":"NOT_FOUND"}`)
			return
		}
		// The first calls stay open, so that the others collect in a frame.
		select {
		case <-sawFrame:
		case <-r.Context().Done():
		}
		cancellations.Add(1)
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"code":"permission_denied","message":"no"}`)
	})
	client := sdktest.ConnectToHandler(t, server, corvo.WithTries(1), corvo.WithTransport(corvo.TransportHTTP1))

	var calls sync.WaitGroup
	for range callers {
		calls.Go(func() {
			if _, err := client.Cancel(t.Context(), "job"); !errors.Is(err, corvo.PermissionDenied) {
				t.Errorf("got %v, want the call's own error", err)
			}
		})
	}
	calls.Wait()
	if got := cancellations.Load(); got != callers {
		t.Errorf("the server got %d cancellations, want %d", got, callers)
	}
}
