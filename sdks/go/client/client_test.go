package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/client"
	"corvo.dev/corvo/internal/servertest"
	"corvo.dev/corvo/worker"
)

func TestMain(m *testing.M) { servertest.Main(m) }

// awaitEnd waits for the end of a job on the shared server. The API of v0.3 has no call for that.
func awaitEnd(t *testing.T, id string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := corvo.Connect()
	if err == nil {
		defer c.Close()
		_, err = c.Finished(ctx, id)
	}
	if err != nil {
		t.Error(err)
	}
}

// The worker of the usage guide, with the address of the test's server.
func TestGuideWorker(t *testing.T) {
	url := servertest.Shared(t).URL
	c := client.New(url)
	added, err := c.Enqueue("emails", map[string]string{"to": "ada"}, client.WithPriority("high"))
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		awaitEnd(t, added.JobID)
		job, err := c.GetJob(added.JobID)
		if err != nil || job.State != "completed" || job.Priority != 1 ||
			string(job.Progress) != `{"current":1,"message":"processing","total":10}` {
			t.Errorf("%+v %v", job, err)
		}
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
	}()

	w := client.NewWorker(client.WorkerConfig{
		URL:           url,
		Queues:        []string{"emails"},
		Concurrency:   10,
		ClientOptions: []client.ClientOption{client.WithAPIKey("sk_...")},
	})
	w.Register("emails", func(job client.FetchedJob, ctx *client.JobContext) error {
		ctx.Progress(1, 10, "processing")
		ctx.Checkpoint(map[string]any{"offset": 42})
		if ctx.Cancelled() {
			return fmt.Errorf("cancelled")
		}
		return nil // auto-acks on nil, auto-fails on error
	})
	if err := w.Start(context.Background()); err != nil { // blocks, handles SIGTERM
		t.Fatal(err)
	}
}

// The lifecycle stream of the usage guide.
func TestGuideStream(t *testing.T) {
	url := servertest.Shared(t).URL
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := client.New(url)
	if _, err := c.Enqueue("letters", nil); err != nil {
		t.Fatal(err)
	}
	var prevID string
	for range 2 {
		wc := worker.New(url)
		stream := wc.OpenLifecycleStream(ctx)

		resp, err := stream.Exchange(worker.LifecycleRequest{
			RequestID:    1,
			Queues:       []string{"letters"},
			WorkerID:     "w1",
			FetchCount:   10,
			LeaseSeconds: 30,
			Acks:         []worker.AckBatchItem{{JobID: prevID, Result: json.RawMessage(`{}`)}},
		})
		if err != nil {
			t.Fatal(err)
		}
		// resp.Jobs = fetched jobs, resp.Acked = ack count
		if prevID == "" {
			if len(resp.Jobs) != 1 {
				t.Fatalf("%+v", resp)
			}
			prevID = resp.Jobs[0].JobID
		} else if resp.Acked != 1 {
			t.Fatalf("%+v", resp)
		}
		_ = stream.Close()
		wc.Close()
	}
}

func TestCalls(t *testing.T) {
	c := client.New(servertest.Shared(t).URL)
	batch, err := c.EnqueueBatch([]client.BatchJob{{"calls", 1}, {"calls", 2}})
	if err != nil || len(batch.JobIDs) != 2 {
		t.Fatal(batch, err)
	}
	job, err := c.Fetch(context.Background(), []string{"calls"}, "w", "h", 30)
	if err != nil || job.JobID != batch.JobIDs[0] || string(job.Payload) != "1" {
		t.Fatal(job, err)
	}
	beat, err := c.Heartbeat(map[string]client.HeartbeatJob{job.JobID: {}, "job_00000000000000000000000000": {}})
	if err != nil || len(beat.Acked) != 1 || len(beat.Canceled) != 1 {
		t.Fatal(beat, err)
	}
	if err := c.Ack(job.JobID, client.AckBody{Result: "ok"}); err != nil {
		t.Fatal(err)
	}
	found, err := c.Search(client.SearchFilter{Queue: "calls", State: []string{"completed"}})
	if err != nil || found.Total != 1 || found.Jobs[0].ID != job.JobID {
		t.Fatal(found, err)
	}
	_, err = c.Enqueue("calls", strings.Repeat("x", 4<<20))
	if _, ok := errors.AsType[*client.PayloadTooLargeError](err); !ok {
		t.Fatal(err)
	}
}
