package sdktest

// This file has a server that answers frames as a test wants.

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	rpc "connectrpc.com/connect"
	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
)

type (
	Frame       = corvov1.LifecycleStreamRequest
	FrameAnswer = corvov1.LifecycleStreamResponse
)

// FakeServer answers frames as a test wants, for faults that a real server has seldom. If Answer returns nil, the frame
// waits for ever.
type FakeServer struct {
	corvov1connect.UnimplementedWorkerServiceHandler
	Answer func(*Frame) *FrameAnswer
}

func (s FakeServer) respond(ctx context.Context, f *Frame) (*FrameAnswer, error) {
	if f.RequestId == 0 || f.CancelFetch != "" || f.WatchLeases != nil { // these neither fetch nor acknowledge jobs
		return &FrameAnswer{RequestId: f.RequestId}, nil
	}
	answer := s.Answer(f)
	if answer == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	answer.RequestId = f.RequestId
	return answer, nil
}

func (s FakeServer) StreamLifecycle(ctx context.Context, stream *rpc.BidiStream[Frame, FrameAnswer]) error {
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

// Serve returns a handler for a service that embeds s. Like the real server, it also takes a frame as a unary call.
func (s FakeServer) Serve(service corvov1connect.WorkerServiceHandler) http.Handler {
	const path = corvov1connect.WorkerServiceStreamLifecycleProcedure
	_, others := corvov1connect.NewWorkerServiceHandler(service)
	unary := rpc.NewUnaryHandlerSimple(path, s.respond)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == path && !IsStream(r) {
			unary.ServeHTTP(w, r)
		} else {
			others.ServeHTTP(w, r)
		}
	})
}

func IsStream(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Path, "/StreamLifecycle") && r.Header.Get("Content-Type") == "application/connect+proto"
}

func (FakeServer) Release(context.Context, *rpc.Request[corvov1.ReleaseRequest]) (*rpc.Response[corvov1.ReleaseResponse], error) {
	return rpc.NewResponse(new(corvov1.ReleaseResponse)), nil
}

func (FakeServer) GetServerInfo(context.Context, *rpc.Request[corvov1.GetServerInfoRequest]) (*rpc.Response[corvov1.GetServerInfoResponse], error) {
	return rpc.NewResponse(&corvov1.GetServerInfoResponse{Features: []string{"flow"}}), nil
}

func FakeHandler(answer func(*Frame) *FrameAnswer) http.Handler {
	s := FakeServer{Answer: answer}
	return s.Serve(s)
}

func ConnectToFake(t *testing.T, answer func(*Frame) *FrameAnswer) *corvo.Client {
	t.Helper()
	return ConnectToHandler(t, FakeHandler(answer))
}

func ConnectToHandler(t *testing.T, handler http.Handler, options ...corvo.ClientOption) *corvo.Client {
	t.Helper()
	return ConnectTo(t, Listen(t, handler), options...)
}

// Listen serves HTTP/1.1 and HTTP/2 without TLS until the test ends, and returns the URL.
func Listen(t *testing.T, handler http.Handler) string {
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

// Leased has jobs with these fences and numbers.
func Leased(numbers ...uint64) *FrameAnswer {
	answer := new(FrameAnswer)
	for _, n := range numbers {
		answer.Jobs = append(answer.Jobs, &corvov1.FetchBatchJob{
			JobId: fmt.Sprint("job_", n), Queue: "q", PayloadJson: "null", Attempt: 1, MaxRetries: 3, Fence: n,
		})
	}
	return answer
}

func Acked(f *Frame) *FrameAnswer {
	answer := new(FrameAnswer)
	for range f.Acks {
		answer.Outcomes = append(answer.Outcomes, corvov1.AckOutcome_ACK_OUTCOME_ACKED)
	}
	return answer
}

// Added is the response to a frame whose jobs get these IDs.
func Added(ids ...string) *FrameAnswer {
	answer := &FrameAnswer{EnqueuedJobIds: ids}
	for range ids {
		answer.EnqueueOutcomes = append(answer.EnqueueOutcomes, corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_PENDING)
	}
	return answer
}

// AddedByPayload gives each job its payload as its ID.
func AddedByPayload(f *Frame) *FrameAnswer {
	var ids []string
	for _, item := range f.Enqueues {
		ids = append(ids, item.PayloadJson)
	}
	return Added(ids...)
}
