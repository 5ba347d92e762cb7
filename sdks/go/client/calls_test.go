package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo/client"
	"corvo.dev/corvo/internal/servertest"
)

const unknownID = "job_00000000000000000000000000"

// must returns the result of a call that has to succeed.
func must[T any](t *testing.T) func(T, error) T {
	return func(result T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
}

func done(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Each call that programs for Corvo v0.3 know, with what it did there.
func TestEachCall(t *testing.T) {
	c := client.New(servertest.Shared(t).URL)
	add := func(t *testing.T, queue string, options ...client.EnqueueOption) string {
		t.Helper()
		return must[*client.EnqueueResult](t)(c.Enqueue(queue, map[string]int{"n": 1}, options...)).JobID
	}
	job := func(t *testing.T, id string) *client.Job {
		t.Helper()
		return must[*client.Job](t)(c.GetJob(id))
	}
	fetch := func(t *testing.T, queue string) *client.FetchedJob {
		t.Helper()
		fetched := must[*client.FetchedJob](t)(c.Fetch(context.Background(), []string{queue}, "w1", "h1", 30))
		if fetched == nil {
			t.Fatal("no job")
		}
		return fetched
	}
	state := func(t *testing.T, id, want string) {
		t.Helper()
		if is := job(t, id).State; is != want {
			t.Fatalf("the job is %s, not %s", is, want)
		}
	}

	t.Run("Enqueue", func(t *testing.T) {
		id := add(t, "options", client.WithPriority("high"), client.WithMaxRetries(5),
			client.WithTags(map[string]string{"kind": "welcome"}), client.WithExpireAfter(time.Hour),
			client.WithRetryBackoff("fixed", "2s", ""), client.WithAgent(client.Agent{MaxIterations: 2}))
		if got := job(t, id); got.Priority != 1 || got.MaxRetries != 5 || string(got.Tags) != `{"kind":"welcome"}` {
			t.Fatalf("%+v", got)
		}
	})
	t.Run("Enqueue later", func(t *testing.T) {
		later := must[*client.EnqueueResult](t)(c.Enqueue("later", 1, client.WithScheduledAt(time.Now().Add(time.Hour))))
		if later.Status != "scheduled" {
			t.Fatalf("%+v", later)
		}
	})
	t.Run("Enqueue a duplicate", func(t *testing.T) {
		id := add(t, "unique", client.WithUniqueKey("ada", 60))
		again := must[*client.EnqueueResult](t)(c.Enqueue("unique", 1, client.WithUniqueKey("ada", 60)))
		if again.JobID != id || !again.UniqueExisting || again.Status != "duplicate" {
			t.Fatalf("%+v", again)
		}
	})
	t.Run("Enqueue a chain", func(t *testing.T) {
		steps := []client.ChainStep{{Queue: "chain-1"}, {Queue: "chain-2", Payload: map[string]int{"step": 2}}}
		add(t, "chain-1", client.WithChain(steps, "chain-failed", "chain-over"))
		for _, queue := range []string{"chain-1", "chain-2", "chain-over"} {
			done(t, c.Ack(fetch(t, queue).JobID, client.AckBody{Result: 1}))
		}
	})
	t.Run("Enqueue too much", func(t *testing.T) {
		_, err := c.Enqueue("large", strings.Repeat("x", 4<<20))
		if _, ok := errors.AsType[*client.PayloadTooLargeError](err); !ok {
			t.Fatal(err)
		}
	})
	t.Run("EnqueueBatch, BulkGetJobs", func(t *testing.T) {
		batch := must[*client.BatchResult](t)(c.EnqueueBatch([]client.BatchJob{{"many", 1}, {"many", 2}}))
		jobs := must[[]client.Job](t)(c.BulkGetJobs(append(batch.JobIDs, unknownID)))
		if len(jobs) != 2 || jobs[0].ID != batch.JobIDs[0] || string(jobs[1].Payload) != "2" {
			t.Fatalf("%+v", jobs)
		}
	})
	t.Run("GetJob", func(t *testing.T) {
		if _, err := c.GetJob(unknownID); err == nil {
			t.Fatal("found a job that is not there")
		}
	})
	t.Run("Search", func(t *testing.T) {
		first, second := add(t, "found"), add(t, "found", client.WithTags(map[string]string{"kind": "second"}))
		found := must[*client.SearchResult](t)(c.Search(client.SearchFilter{Queue: "found", Limit: 1}))
		if found.Total != 2 || len(found.Jobs) != 1 || found.Jobs[0].ID != second {
			t.Fatalf("%+v, not the newer of %s and %s", found, first, second)
		}
		tags := map[string]string{"kind": "second"}
		if found = must[*client.SearchResult](t)(c.Search(client.SearchFilter{Queue: "found", Tags: tags})); found.Total != 1 {
			t.Fatalf("%+v", found)
		}
	})
	t.Run("Fetch nothing", func(t *testing.T) {
		if none, err := c.Fetch(context.Background(), []string{"empty"}, "w1", "h1", 1); none != nil || err != nil {
			t.Fatal(none, err)
		}
	})
	t.Run("Fetch, Ack", func(t *testing.T) {
		id := add(t, "acked")
		if fetched := fetch(t, "acked"); fetched.JobID != id || fetched.Attempt != 1 || fetched.LeaseDuration != 30 {
			t.Fatalf("%+v", fetched)
		}
		done(t, c.Ack(id, client.AckBody{Result: map[string]bool{"sent": true}}))
		if got := job(t, id); got.State != "completed" || string(got.Result) != `{"sent":true}` {
			t.Fatalf("%+v", got)
		}
	})
	t.Run("Fail", func(t *testing.T) {
		id := add(t, "failed")
		fetch(t, "failed")
		failed := must[*client.FailResult](t)(c.Fail(id, "no route", "main.go:7"))
		if failed.Status != "retrying" || failed.AttemptsRemaining != 2 {
			t.Fatalf("%+v", failed)
		}
	})
	t.Run("Heartbeat", func(t *testing.T) {
		id := add(t, "beats")
		fetch(t, "beats")
		beat := client.HeartbeatJob{Progress: map[string]int{"percent": 40}, Checkpoint: map[string]int{"page": 7}}
		result := must[*client.HeartbeatResult](t)(c.Heartbeat(map[string]client.HeartbeatJob{id: beat, unknownID: {}}))
		if !slices.Equal(result.Acked, []string{id}) || !slices.Equal(result.Canceled, []string{unknownID}) {
			t.Fatalf("%+v", result)
		}
		if got := job(t, id); string(got.Progress) != `{"percent":40}` || string(got.Checkpoint) != `{"page":7}` {
			t.Fatalf("%+v", got)
		}
	})
	t.Run("ListQueues, PauseQueue, ResumeQueue", func(t *testing.T) {
		add(t, "paused")
		paused := func() any {
			var queues []map[string]any
			done(t, json.Unmarshal(must[json.RawMessage](t)(c.ListQueues()), &queues))
			at := slices.IndexFunc(queues, func(q map[string]any) bool { return q["name"] == "paused" })
			return queues[at]["paused"]
		}
		done(t, c.PauseQueue("paused"))
		if paused() != true {
			t.Fatal("the queue is not paused")
		}
		done(t, c.ResumeQueue("paused"))
		if paused() != false {
			t.Fatal("the queue is still paused")
		}
	})
	t.Run("CancelJob, RetryJob, MoveJob, DeleteJob", func(t *testing.T) {
		id := add(t, "actions")
		done(t, c.CancelJob(id))
		state(t, id, "cancelled")
		done(t, c.RetryJob(id))
		state(t, id, "pending")
		done(t, c.MoveJob(id, "moved"))
		if queue := job(t, id).Queue; queue != "moved" {
			t.Fatal(queue)
		}
		done(t, c.DeleteJob(id))
		if _, err := c.GetJob(id); err == nil {
			t.Fatal("the job is still there")
		}
	})
	t.Run("Bulk, BulkStatus", func(t *testing.T) {
		first, second := add(t, "bulk"), add(t, "bulk")
		bulk := must[*client.BulkResult](t)(c.Bulk(client.BulkRequest{Action: "cancel", JobIDs: []string{first}}))
		if bulk.Affected != 1 {
			t.Fatalf("%+v", bulk)
		}
		request := client.BulkRequest{Action: "cancel", Filter: &client.SearchFilter{Queue: "bulk"}, Async: true}
		if _, err := c.Bulk(request); err == nil {
			t.Fatal("a filter without an expected count was accepted")
		}
		count := int64(2)
		request.ExpectedCount = &count
		id := must[*client.BulkResult](t)(c.Bulk(request)).BulkOperationID
		awaitEnd(t, second)
		if task, err := c.BulkStatus(id); err != nil || task.Status != "completed" {
			t.Fatal(task, err)
		}
		state(t, second, "cancelled")
	})
	t.Run("GetServerInfo", func(t *testing.T) {
		if info := must[*client.ServerInfo](t)(c.GetServerInfo()); info.ServerVersion == "" || info.APIVersion == "" {
			t.Fatalf("%+v", info)
		}
	})
	t.Run("Subscribe", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		id := add(t, "events")
		options := client.SubscribeOptions{Queues: []string{"events"}, Types: []string{"enqueued"}, LastEventID: 1}
		events, err := c.Subscribe(ctx, options)
		done(t, err)
		event := <-events
		if event.ID == 0 || event.Type != "enqueued" || !strings.Contains(string(event.Data), id) {
			t.Fatalf("%+v %s", event, event.Data)
		}
		cancel()
		for range events { // is closed
		}
	})
	t.Run("options of the client", func(t *testing.T) {
		wrong := client.NewWithOptions("ftp://localhost", client.WithAPIKey("sk"))
		if _, err := wrong.GetServerInfo(); err == nil {
			t.Fatal("an address that is none was accepted")
		}
	})
}

func TestWorkerThatIsStopped(t *testing.T) {
	url := servertest.Shared(t).URL
	c := client.New(url)
	failing := must[*client.EnqueueResult](t)(c.Enqueue("failing", 1, client.WithMaxRetries(1))).JobID
	nobody := must[*client.EnqueueResult](t)(c.Enqueue("nobody", 1)).JobID
	w := client.NewWorker(client.WorkerConfig{URL: url, Queues: []string{"failing", "nobody"}, WorkerID: "w7"})
	w.Register("failing", func(client.FetchedJob, *client.JobContext) error { return errors.New("no") })
	go func() {
		awaitEnd(t, failing)
		awaitEnd(t, nobody)
		w.Stop()
	}()
	done(t, w.Start(context.Background()))
	for id, state := range map[string]string{failing: "dead", nobody: "completed"} {
		if job := must[*client.Job](t)(c.GetJob(id)); job.State != state {
			t.Errorf("a job of %s is %s, not %s", job.Queue, job.State, state)
		}
	}
}
