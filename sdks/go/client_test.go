package corvo_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestConnectRefusesOptions(t *testing.T) {
	for field, option := range map[string]corvo.ClientOption{
		"url": corvo.WithURL("localhost"), "request_timeout": corvo.WithRequestTimeout(0), "tries": corvo.WithTries(0),
		"transport": corvo.WithTransport("http3"), "namespace": corvo.WithNamespace(""),
	} {
		_, err := corvo.Connect(option)
		if refused, ok := errors.AsType[*corvo.Error](err); !ok || refused.Field != field || !errors.Is(err, corvo.InvalidArgument) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestEnqueueRefusesBeforeSending(t *testing.T) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1")) // no server is there
	Must(t, err)
	for field, options := range map[string][]corvo.EnqueueOption{
		"max_attempts": {corvo.WithMaxAttempts(-1)}, "delay": {corvo.WithDelay(400 * 24 * time.Hour)},
		"unique_key": {corvo.WithUniqueKey(strings.Repeat("k", 256))},
		"checkpoint": {corvo.WithCheckpoint(func() {})}, "priority": {corvo.WithPriority(corvo.LowPriority(10))},
		"parent_id": {corvo.WithParentID("\xff")},
	} {
		_, err := client.Enqueue(Within(t), corvo.To("q", 1), options...)
		if refused, ok := errors.AsType[*corvo.Error](err); !ok || refused.Field != field || refused.OutcomeUnknown() {
			t.Errorf("%s: %v", field, err)
		}
	}
	_, err = client.EnqueueMany(Within(t), corvo.Add(corvo.To("q", 1)), corvo.Add(corvo.To("", 1)))
	if refused, ok := errors.AsType[*corvo.Error](err); !ok || refused.Field != "jobs[1].queue" {
		t.Error(err)
	}
}

func TestInvalidUTF8IsRejectedBeforeSending(t *testing.T) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1"), corvo.WithTries(1)) // no server is there
	Must(t, err)
	if _, err := client.Job(Within(t), "job_\xff"); !errors.Is(err, corvo.InvalidArgument) {
		t.Error(err)
	}
	if err := client.Approve(Within(t), "job_1", corvo.WithHoldID("\xff")); !errors.Is(err, corvo.InvalidArgument) {
		t.Error(err)
	}
	for _, err = range client.Output(Within(t), "job_\xff") {
	}
	if !errors.Is(err, corvo.InvalidArgument) {
		t.Error(err)
	}
}

func TestAListWithWrongRawJSONAddsNothing(t *testing.T) {
	client, queue := Connect(t)
	good := corvo.Add(corvo.To(queue, json.RawMessage(`{"a":1}`)))
	for _, text := range []string{`{`, `{"a":1}}`, `{"a":01}`, "{\"a\":\"\n\"}", `[`, ` `} {
		_, err := client.EnqueueMany(Within(t), good, corvo.Add(corvo.To(queue, json.RawMessage(text))))
		if refused, ok := errors.AsType[*corvo.Error](err); !ok || refused.Reason != corvo.InvalidArgument || refused.Field != "jobs[1].payload" {
			t.Errorf("%q: %#v", text, err)
		}
	}
	for job, err := range admin.New(client).Search.Jobs(Within(t), admin.JobFilter{Queue: new(queue)}) {
		t.Error(job, err)
	}
}

func TestAServerThatIsAway(t *testing.T) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1"), corvo.WithTries(2))
	Must(t, err)
	_, err = client.Enqueue(Within(t), corvo.To("q", 1))
	if lost, ok := errors.AsType[*corvo.Error](err); !ok || lost.Reason != corvo.Unavailable || !lost.OutcomeUnknown() || !strings.Contains(err.Error(), "refused") {
		t.Fatalf("%#v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := client.Enqueue(ctx, corvo.To("q", 1)); !errors.Is(err, corvo.Cancelled) || !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	client.Close()
	if _, err := client.Enqueue(Within(t), corvo.To("q", 1)); !errors.Is(err, corvo.Cancelled) {
		t.Error(err)
	}
}

func TestAListOfMoreThan15MiBIsRejected(t *testing.T) {
	client, queue := Connect(t)
	text := strings.Repeat("x", 200<<10)
	var jobs []corvo.NewJob
	for range 100 { // 20 MB
		jobs = append(jobs, corvo.Add(corvo.To(queue, text)))
	}
	_, err := client.EnqueueMany(Within(t), jobs...)
	if refused, ok := errors.AsType[*corvo.Error](err); !ok || refused.Reason != corvo.TooLarge || refused.Field != "jobs" {
		t.Fatal(err)
	}
}

func TestABulkActionTakesItsPreview(t *testing.T) {
	client, queue := Connect(t)
	AddJob(t, client, queue)
	search := admin.New(CaughtUp(t, client)).Search
	filter := admin.JobFilter{Queue: &queue, States: []corvo.JobState{corvo.StatePending}}
	preview, err := search.Preview(Within(t), admin.BulkCancel, filter, admin.PreviewBulkOptions{})
	Must(t, err)
	done, err := search.Bulk(Within(t), admin.BulkCancel, admin.BulkTarget{Jobs: preview})
	if err != nil || preview.Eligible != 1 || done.Affected != 1 {
		t.Fatal(preview, done, err)
	}
}

func TestAListedBudgetIsDeletedByItsScope(t *testing.T) {
	client, queue := Connect(t)
	budgets := admin.New(client).Budgets
	Must(t, budgets.Set(Within(t), admin.QueueBudget(queue), admin.Budget{DailyUSD: new(5.0)}))
	listed, err := budgets.List(Within(t))
	Must(t, err)
	Must(t, budgets.Delete(Within(t), listed[0].BudgetScope()))
	if listed, err = budgets.List(Within(t)); err != nil || len(listed) > 0 {
		t.Fatal(listed, err)
	}
}
