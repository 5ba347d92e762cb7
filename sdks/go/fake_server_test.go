package corvo_test

import (
	"context"
	"encoding/json"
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
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
)

type (
	frame       = corvov1.LifecycleStreamRequest
	frameAnswer = corvov1.LifecycleStreamResponse
)

// fakeServer answers frames as a test wants, for faults that a real server has seldom. nil: the frame waits for ever.
type fakeServer struct {
	corvov1connect.UnimplementedWorkerServiceHandler
	answer func(*frame) *frameAnswer
}

func (s fakeServer) StreamLifecycle(ctx context.Context, stream *rpc.BidiStream[frame, frameAnswer]) error {
	for {
		f, err := stream.Receive()
		if err != nil {
			return nil
		}
		answer := s.answer(f)
		if answer == nil {
			<-ctx.Done()
			return nil
		}
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
}

func connectToFake(t *testing.T, answer func(*frame) *frameAnswer) *corvo.Client {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(corvov1connect.NewWorkerServiceHandler(fakeServer{answer: answer}))
	return connectToHandler(t, mux)
}

func connectToHandler(t *testing.T, handler http.Handler, options ...corvo.ClientOption) *corvo.Client {
	t.Helper()
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return connectTo(t, server.URL, options...)
}

// leased has jobs with these fences and numbers.
func leased(numbers ...uint64) *frameAnswer {
	answer := new(frameAnswer)
	for _, n := range numbers {
		answer.Jobs = append(answer.Jobs, &corvov1.FetchBatchJob{
			JobId: fmt.Sprint("job_", n), Queue: "q", PayloadJson: "null", Attempt: 1, Fence: n,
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
	worker := corvo.NewWorker(client, corvo.WithSignals(false))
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

// A server that could not take a frame has outcomes only for what is wrong in it.
func TestAcknowledgementsOfAFrameThatWasNotTakenGoAgain(t *testing.T) {
	var fetches, refused atomic.Int64
	var worker *corvo.Worker
	client := connectToFake(t, func(f *frame) *frameAnswer {
		switch {
		case len(f.Acks) == 1 && refused.Load() == 0: // the others gather meanwhile
			worker.AwaitPendingAcks(t.Context(), 3)
		case len(f.Acks) > 1 && refused.Add(1) == 1:
			return &frameAnswer{
				Error: "ack: result_json too large", Outcomes: []corvov1.AckOutcome{corvov1.AckOutcome_ACK_OUTCOME_REFUSED},
			}
		case len(f.Acks) == 0 && fetches.Add(1) == 1:
			return leased(1, 2, 3, 4)
		case len(f.Acks) == 0:
			return nil
		}
		return acked(f)
	})
	var events counts
	worker = corvo.NewWorker(client, corvo.WithSignals(false), events.option())
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	start(t, worker)
	events.reach(t, corvo.EventAcked, 4)
	if events.get(corvo.EventAcked) != 4 || refused.Load() < 2 {
		t.Errorf("%d frames, events %v", refused.Load(), events.of)
	}
}

func TestAWorkerWhoseClientIsClosedEnds(t *testing.T) {
	asked := make(chan struct{}, 100)
	client := connectToFake(t, func(*frame) *frameAnswer {
		asked <- struct{}{}
		return nil
	})
	worker := corvo.NewWorker(client, corvo.WithSignals(false))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	ended := make(chan error)
	go func() { ended <- worker.Run(within(t)) }()
	<-asked
	client.Close()
	if err := <-ended; !errors.Is(err, corvo.Cancelled) {
		t.Error(err)
	}
}

// One result that the wire cannot hold must not hold up all acknowledgements.
func TestAResultWithBytesThatAreNoTextIsAcknowledged(t *testing.T) {
	client, queue := connect(t)
	worker := corvo.NewWorker(client, corvo.WithSignals(false))
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[any]) error {
		return job.SetResult(json.RawMessage("\"caf\xe9\""))
	})
	start(t, worker)
	var result string
	must(t, client.Call(within(t), corvo.To(queue, 1), &result))
	if result != "caf\uFFFD" {
		t.Errorf("%q", result)
	}
}

// A proxy whose routes change answers 404 for a moment. That is not the server's last word.
func TestA404OfAProxyIsAnOutage(t *testing.T) {
	var refused atomic.Int64
	mux := http.NewServeMux()
	mux.Handle(corvov1connect.NewWorkerServiceHandler(fakeServer{answer: func(f *frame) *frameAnswer {
		if len(f.Acks) > 0 {
			return acked(f)
		}
		return leased(1)
	}}))
	client := connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/FetchBatch") || refused.Add(1) <= 5 {
			http.NotFound(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	}), corvo.WithRetryWait(time.Millisecond, 5*time.Millisecond))
	worker := corvo.NewWorker(client, corvo.WithSignals(false), corvo.WithOnEvent(nil))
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

// A unary call would not get the jobs that were granted to the frame.
func TestStreamsThatHaveWorkedAreNotGivenUpAfterSomeCuts(t *testing.T) {
	var streams atomic.Int64
	next := make(chan string, 100)
	_, follower := corvov1connect.NewWorkerServiceHandler(fakeServer{answer: func(*frame) *frameAnswer {
		return &frameAnswer{Error: "NOT_LEADER"}
	}})
	client := connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isStream := strings.HasSuffix(r.URL.Path, "/StreamLifecycle")
		if isStream && streams.Add(1) == 1 {
			follower.ServeHTTP(w, r)
			return
		}
		if (isStream && streams.Load() == 5) || strings.HasSuffix(r.URL.Path, "/FetchBatch") {
			next <- r.URL.Path
		}
		w.WriteHeader(http.StatusBadGateway)
	}))
	worker := corvo.NewWorker(client, corvo.WithSignals(false), corvo.WithOnEvent(nil))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	start(t, worker)
	select {
	case path := <-next:
		if !strings.HasSuffix(path, "/StreamLifecycle") {
			t.Error(path)
		}
	case <-within(t).Done():
		t.Error("the worker has not come back")
	}
}
