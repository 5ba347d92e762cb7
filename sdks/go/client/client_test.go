package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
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
	added, err := c.Enqueue("emails", map[string]string{"to": "ada"}, corvo.WithPriority(corvo.High))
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
	cancel := client.BulkRequest{Action: "cancel", Filter: &client.SearchFilter{Queue: "calls"}}
	if _, err := c.Bulk(cancel); err == nil {
		t.Fatal("a filter without an expected count was accepted")
	}
	cancel.ExpectedCount = new(int64(2))
	if bulk, err := c.Bulk(cancel); err != nil || bulk.Affected != 2 {
		t.Fatal(bulk, err)
	}
	found, err := c.Search(client.SearchFilter{Queue: "calls", State: []string{"cancelled"}, Limit: 1})
	if err != nil || found.Total != 2 || len(found.Jobs) != 1 || found.Jobs[0].ID != batch.JobIDs[1] {
		t.Fatal(found, err)
	}
}

func TestADuplicateHasTheIDOfTheFirstJob(t *testing.T) {
	c := client.New(servertest.Shared(t).URL)
	first, err := c.Enqueue("unique", 1, corvo.WithUniqueKey("ada"))
	if err != nil {
		t.Fatal(err)
	}
	again, err := c.Enqueue("unique", 1, corvo.WithUniqueKey("ada"))
	if err != nil || again.JobID != first.JobID || !again.UniqueExisting || again.Status != "duplicate" {
		t.Fatal(again, err)
	}
}

func TestAQueueIsPausedAndResumed(t *testing.T) {
	c := client.New(servertest.Shared(t).URL)
	if _, err := c.Enqueue("paused", 1); err != nil {
		t.Fatal(err)
	}
	type queue struct {
		Name   string
		Paused bool
	}
	for i, change := range []func(string) error{c.PauseQueue, c.ResumeQueue} {
		if err := change("paused"); err != nil {
			t.Fatal(err)
		}
		var queues []queue
		list, err := c.ListQueues()
		if err != nil || json.Unmarshal(list, &queues) != nil || !slices.Contains(queues, queue{"paused", i == 0}) {
			t.Fatal(string(list), err)
		}
	}
}

func TestEveryCallReportsAnInvalidAddress(t *testing.T) {
	if _, err := client.New("ftp://localhost").GetJob("job_1"); err == nil {
		t.Fatal("the address was accepted")
	}
}
