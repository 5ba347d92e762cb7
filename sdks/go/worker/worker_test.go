package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
	"corvo.dev/corvo/internal/servertest"
	"corvo.dev/corvo/worker"
)

func TestMain(m *testing.M) { servertest.Main(m) }

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func done(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAFrameAddsJobsUntilTheStreamIsClosed(t *testing.T) {
	c := worker.New(servertest.Shared(t).URL)
	defer c.Close()
	stream := c.OpenLifecycleStream(within(t))
	answer, err := stream.Exchange(worker.LifecycleRequest{
		RequestID: 7, Enqueues: []worker.EnqueueItem{{Queue: "framed", Payload: json.RawMessage("1")}},
	})
	done(t, err)
	if answer.RequestID != 7 || len(answer.EnqueuedJobIDs) != 1 {
		t.Fatalf("%+v", answer)
	}
	done(t, stream.Close())
	if _, err := stream.Exchange(worker.LifecycleRequest{}); err == nil {
		t.Fatal("a closed stream took a frame")
	}
}

// follower answers each frame with the address of the leader.
type follower struct {
	corvov1connect.UnimplementedWorkerServiceHandler
	leader  string
	headers chan http.Header
}

func (f follower) StreamLifecycle(
	_ context.Context, stream *connect.BidiStream[corvov1.LifecycleStreamRequest, corvov1.LifecycleStreamResponse],
) error {
	f.headers <- stream.RequestHeader()
	for {
		if _, err := stream.Receive(); err != nil {
			return nil
		}
		answer := &corvov1.LifecycleStreamResponse{Error: "NOT_LEADER", LeaderAddr: f.leader}
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
}

func startFollower(t *testing.T, leader string) (url string, headers <-chan http.Header) {
	t.Helper()
	f := follower{leader: leader, headers: make(chan http.Header, 10)}
	mux := http.NewServeMux()
	mux.Handle(corvov1connect.NewWorkerServiceHandler(f))
	server := httptest.NewUnstartedServer(mux)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.URL, f.headers
}

func TestAFollowerGetsTheAPIKeyAndNamesTheLeader(t *testing.T) {
	url, headers := startFollower(t, "node-2:8080")
	c := worker.New(url, corvo.WithAPIKey("sk"))
	defer c.Close()
	stream := c.OpenLifecycleStream(within(t))
	defer stream.Close()
	_, err := stream.Exchange(worker.LifecycleRequest{})
	if !errors.Is(err, corvo.NotLeader) || !strings.Contains(err.Error(), "node-2:8080") {
		t.Fatal(err)
	}
	if key := (<-headers).Get("X-Api-Key"); key != "sk" {
		t.Errorf("the API key is %q", key)
	}
}
