package corvo_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	rpc "connectrpc.com/connect"
	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
	"google.golang.org/protobuf/proto"
)

type (
	frame       = corvov1.LifecycleStreamRequest
	frameAnswer = corvov1.LifecycleStreamResponse
)

// fakeServer answers frames as a test wants, for faults that a real server has seldom. If answer returns nil, the frame
// waits for ever.
type fakeServer struct {
	corvov1connect.UnimplementedWorkerServiceHandler
	answer func(*frame) *frameAnswer
}

func (s fakeServer) respond(ctx context.Context, f *frame) (*frameAnswer, error) {
	if f.RequestId == 0 || f.CancelFetch != "" || f.WatchLeases != nil { // these neither fetch nor acknowledge jobs
		return &frameAnswer{RequestId: f.RequestId}, nil
	}
	answer := s.answer(f)
	if answer == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	answer.RequestId = f.RequestId
	return answer, nil
}

func (s fakeServer) StreamLifecycle(ctx context.Context, stream *rpc.BidiStream[frame, frameAnswer]) error {
	for {
		f, err := stream.Receive()
		if err != nil {
			return nil
		}
		answer, err := s.respond(ctx, f)
		if err == nil {
			err = stream.Send(answer)
		}
		if err != nil {
			return err
		}
	}
}

// serve returns a handler for a service that embeds s. Like the real server, it also takes a frame as a unary call.
func (s fakeServer) serve(service corvov1connect.WorkerServiceHandler) http.Handler {
	const path = corvov1connect.WorkerServiceStreamLifecycleProcedure
	_, others := corvov1connect.NewWorkerServiceHandler(service)
	unary := rpc.NewUnaryHandlerSimple(path, s.respond)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == path && !isStream(r) {
			unary.ServeHTTP(w, r)
		} else {
			others.ServeHTTP(w, r)
		}
	})
}

func isStream(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Path, "/StreamLifecycle") && r.Header.Get("Content-Type") == "application/connect+proto"
}

func (fakeServer) Release(context.Context, *rpc.Request[corvov1.ReleaseRequest]) (*rpc.Response[corvov1.ReleaseResponse], error) {
	return rpc.NewResponse(new(corvov1.ReleaseResponse)), nil
}

func (fakeServer) GetServerInfo(context.Context, *rpc.Request[corvov1.GetServerInfoRequest]) (*rpc.Response[corvov1.GetServerInfoResponse], error) {
	return rpc.NewResponse(&corvov1.GetServerInfoResponse{Features: []string{"flow"}}), nil
}

func fakeHandler(answer func(*frame) *frameAnswer) http.Handler {
	s := fakeServer{answer: answer}
	return s.serve(s)
}

func connectToFake(t *testing.T, answer func(*frame) *frameAnswer) *corvo.Client {
	t.Helper()
	return connectToHandler(t, fakeHandler(answer))
}

func connectToHandler(t *testing.T, handler http.Handler, options ...corvo.ClientOption) *corvo.Client {
	t.Helper()
	return connectTo(t, listen(t, handler), options...)
}

// listen serves HTTP/1.1 and HTTP/2 without TLS until the test ends, and returns the URL.
func listen(t *testing.T, handler http.Handler) string {
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// leased has jobs with these fences and numbers.
func leased(numbers ...uint64) *frameAnswer {
	answer := new(frameAnswer)
	for _, n := range numbers {
		answer.Jobs = append(answer.Jobs, &corvov1.FetchBatchJob{
			JobId: fmt.Sprint("job_", n), Queue: "q", PayloadJson: "null", Attempt: 1, MaxRetries: 3, Fence: n,
		})
	}
	return answer
}

func acked(f *frame) *frameAnswer {
	answer := new(frameAnswer)
	for range f.Acks {
		answer.Outcomes = append(answer.Outcomes, corvov1.AckOutcome_ACK_OUTCOME_ACKED)
	}
	return answer
}

func TestAJobThatComesAgainEndsItsEarlierAttempt(t *testing.T) {
	var fetches atomic.Uint64
	client := connectToFake(t, func(f *frame) *frameAnswer {
		if len(f.Acks) > 0 {
			return acked(f)
		}
		n := fetches.Add(1)
		if n > 2 {
			return nil
		}
		answer := leased(n)
		answer.Jobs[0].JobId = "job"
		return answer
	})
	worker := corvo.NewWorker(client, corvo.WithShutdownSignals(false))
	ended := make(chan error, 1)
	corvo.HandleQueue(worker, "q", func(ctx context.Context, job *corvo.Job[any]) error {
		if job.Fence == 1 {
			<-ctx.Done()
			ended <- context.Cause(ctx)
		}
		return nil
	})
	start(t, worker)
	select {
	case cause := <-ended:
		if !errors.Is(cause, corvo.LeaseLost) {
			t.Error(cause)
		}
	case <-within(t).Done():
		t.Error("the earlier attempt goes on")
	}
}

func TestAFrameThatWasNotExecutedIsSentAgainUnchanged(t *testing.T) {
	var fetches atomic.Int64
	tries := make(chan *frame, 2)
	client := connectToFake(t, func(f *frame) *frameAnswer {
		switch {
		case len(f.Acks) == 0 && fetches.Add(1) == 1:
			return leased(1)
		case len(f.Acks) == 0:
			return nil
		}
		if tries <- f; len(tries) == 1 {
			return &frameAnswer{FrameError: &corvov1.FrameError{Code: "resource_exhausted", Reason: "OVERLOADED"}}
		}
		return acked(f)
	})
	var events counts
	worker := corvo.NewWorker(client, corvo.WithShutdownSignals(false), events.option())
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	start(t, worker)
	events.reach(t, corvo.EventAcked, 1)
	if first, second := receive(t, tries), receive(t, tries); !proto.Equal(first, second) {
		t.Errorf("%v became %v", first, second)
	}
}

func TestAWorkerWhoseClientIsClosedEnds(t *testing.T) {
	asked := make(chan struct{}, 100)
	client := connectToFake(t, func(*frame) *frameAnswer {
		asked <- struct{}{}
		return nil
	})
	worker := corvo.NewWorker(client, corvo.WithShutdownSignals(false))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	ended := make(chan error)
	go func() { ended <- worker.Run(within(t)) }()
	<-asked
	client.Close()
	if err := <-ended; !errors.Is(err, corvo.Cancelled) {
		t.Error(err)
	}
}

// A proxy whose routes change answers 404 for a moment. That is not the server's last word.
func TestA404OfAProxyIsAnOutage(t *testing.T) {
	var refused atomic.Int64
	mux := fakeHandler(func(f *frame) *frameAnswer {
		if len(f.Acks) > 0 {
			return acked(f)
		}
		return leased(1)
	})
	client := connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refused.Add(1) <= 10 {
			http.NotFound(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	}), corvo.WithRetryWait(time.Millisecond, 5*time.Millisecond))
	worker := corvo.NewWorker(client, corvo.WithShutdownSignals(false), corvo.WithOnEvent(nil))
	done := make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error {
		worker.Stop()
		finish()
		return nil
	})
	start(t, worker)
	select {
	case <-done:
	case <-within(t).Done():
		t.Error("the worker has not come back")
	}
}

func TestACallIsTriedThirtyTimesByDefault(t *testing.T) {
	var tries atomic.Int32
	unavailable := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/GetServerInfo") {
			tries.Add(1)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	client := connectToHandler(t, unavailable, corvo.WithRetryWait(time.Millisecond, time.Millisecond))
	if _, err := admin.New(client).ServerInfo(t.Context()); err == nil || tries.Load() != 30 {
		t.Fatalf("%d tries ended with %v", tries.Load(), err)
	}
}
