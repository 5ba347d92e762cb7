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
	"corvo.dev/corvo/rpc"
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

// Each call that programs for Corvo v0.3 know, with what it did there.
func TestEachCall(t *testing.T) {
	ctx := within(t)
	c := worker.New(servertest.Shared(t).URL)
	defer c.Close()
	// fetched adds jobs and leases them.
	fetched := func(t *testing.T, queue string, count int) []worker.Job {
		t.Helper()
		for n := range count {
			_, err := c.Enqueue(ctx, queue, n)
			done(t, err)
		}
		jobs, err := c.FetchBatch(ctx, []string{queue}, "w1", "h1", 30, count)
		done(t, err)
		if len(jobs) != count {
			t.Fatalf("%d jobs, not %d", len(jobs), count)
		}
		return jobs
	}
	ended := func(t *testing.T, id, result string) {
		t.Helper()
		admin, err := corvo.Connect() // CORVO_SERVER
		done(t, err)
		defer admin.Close()
		job, err := admin.Job(ctx, id)
		done(t, err)
		if job.State != corvo.StateCompleted || string(job.Result) != result {
			t.Fatalf("%s with the result %s", job.State, job.Result)
		}
	}

	t.Run("Enqueue, Fetch", func(t *testing.T) {
		id, err := c.Enqueue(ctx, "single", map[string]int{"n": 1})
		done(t, err)
		job, err := c.Fetch(ctx, []string{"single"}, "w1", "h1", 30)
		done(t, err)
		if job.JobID != id || string(job.Payload) != `{"n":1}` || job.LeaseSeconds != 30 || job.Fence == 0 {
			t.Fatalf("%+v", job)
		}
		if none, err := c.Fetch(ctx, []string{"single"}, "w1", "h1", 1); none != nil || err != nil {
			t.Fatal(none, err)
		}
	})
	t.Run("Ack", func(t *testing.T) {
		job := fetched(t, "acks", 1)[0]
		done(t, c.Ack(ctx, job.JobID, json.RawMessage(`{"ok":true}`)))
		ended(t, job.JobID, `{"ok":true}`)
	})
	t.Run("AckWithUsage", func(t *testing.T) {
		job := fetched(t, "usage", 1)[0]
		done(t, c.AckWithUsage(ctx, job.JobID, json.RawMessage("1"), worker.Usage{CostUSD: 0.5}))
		ended(t, job.JobID, "1")
	})
	t.Run("AckWithOptions", func(t *testing.T) {
		job := fetched(t, "fences", 1)[0]
		err := c.AckWithOptions(ctx, job.JobID, nil, corvo.AckOptions{Fence: job.Fence + 1})
		if !errors.Is(err, corvo.StaleFence) {
			t.Fatal(err)
		}
		done(t, c.AckWithOptions(ctx, job.JobID, json.RawMessage("2"), corvo.AckOptions{Fence: job.Fence}))
		ended(t, job.JobID, "2")
	})
	t.Run("AckBatch", func(t *testing.T) {
		jobs := fetched(t, "batches", 2)
		acks := []worker.AckBatchItem{{JobID: jobs[0].JobID, Result: json.RawMessage("3")}, {JobID: jobs[1].JobID}}
		if acked, err := c.AckBatch(ctx, acks); acked != 2 || err != nil {
			t.Fatal(acked, err)
		}
		ended(t, jobs[0].JobID, "3")
	})
	t.Run("Fail, Heartbeat", func(t *testing.T) {
		job := fetched(t, "fails", 1)[0]
		for _, want := range []string{"ok", "cancel"} {
			status, err := c.Heartbeat(ctx, job.JobID)
			done(t, err)
			if status[job.JobID] != want {
				t.Fatalf("%q, not %q", status[job.JobID], want)
			}
			if want == "ok" {
				done(t, c.Fail(ctx, job.JobID, "no", ""))
			}
		}
	})
	t.Run("Exchange adds jobs", func(t *testing.T) {
		stream := c.OpenLifecycleStream(ctx)
		defer stream.Close()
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
	})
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

func TestStreamsAndTheLeader(t *testing.T) {
	leader := servertest.Shared(t).URL
	url, _ := startFollower(t, leader)
	c := worker.New(url)
	defer c.Close()
	frame := worker.LifecycleRequest{Enqueues: []worker.EnqueueItem{{Queue: "led", Payload: json.RawMessage("1")}}}

	stream := c.OpenLifecycleStream(within(t))
	defer stream.Close()
	_, err := stream.Exchange(frame)
	if elsewhere, ok := errors.AsType[*worker.ErrNotLeader](err); !ok || elsewhere.LeaderAddr != leader {
		t.Fatal(err)
	}

	resilient := c.OpenResilientLifecycleStream(within(t))
	defer resilient.Close()
	for range 2 {
		answer, err := resilient.Exchange(frame)
		done(t, err)
		if len(answer.EnqueuedJobIDs) != 1 {
			t.Fatalf("%+v", answer)
		}
	}
}

// The same package had a second import path, and its clients had options.
func TestOptions(t *testing.T) {
	url, headers := startFollower(t, "")
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	for name, option := range map[string]rpc.Option{
		"X-Api-Key: sk":           rpc.WithAPIKey("sk"),
		"X-Own: sk":               rpc.WithAPIKeyHeader("X-Own", "sk"),
		"X-Team: a":               rpc.WithHeader("X-Team", "a"),
		"Authorization: Bearer t": rpc.WithBearerToken("t"),
	} {
		client := &http.Client{Transport: &http.Transport{Protocols: protocols}}
		c := rpc.New(url, option, rpc.WithProtoJSON(), rpc.WithHTTPClient(client))
		stream := c.OpenLifecycleStream(within(t))
		var elsewhere *rpc.ErrNotLeader
		if _, err := stream.Exchange(rpc.LifecycleRequest{}); !errors.As(err, &elsewhere) {
			t.Fatal(err)
		}
		done(t, stream.Close())
		header, value, _ := strings.Cut(name, ": ")
		if got := (<-headers).Get(header); got != value {
			t.Errorf("%s: %q, not %q", header, got, value)
		}
		c.Close()
	}
}
