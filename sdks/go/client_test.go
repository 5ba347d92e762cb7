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
	compatible "corvo.dev/corvo/client"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestConnectRefusesOptions(t *testing.T) {
	for field, option := range map[string]corvo.ClientOption{
		"url": corvo.WithURL("localhost"), "request_timeout": corvo.WithRequestTimeout(0), "tries": corvo.WithTries(0),
		"transport": corvo.WithTransport("http3"), "namespace": corvo.WithNamespace(""),
	} {
		_, err := corvo.Connect(option)
		var refused *corvo.Error
		if !errors.As(err, &refused) || refused.Field != field || !errors.Is(err, corvo.InvalidArgument) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestEnqueueRefusesBeforeSending(t *testing.T) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1")) // no server is there
	Must(t, err)
	for field, options := range map[string][]corvo.EnqueueOption{
		"max_attempts": {corvo.WithMaxAttempts(-1)}, "delay": {corvo.WithDelay(400 * 24 * time.Hour)},
		"unique_key":  {corvo.WithUniqueKey(strings.Repeat("k", 256))},
		"chain.steps": {compatible.WithChain(nil, "", "")},
		"checkpoint":  {corvo.WithCheckpoint(func() {})}, "priority": {corvo.WithPriority(corvo.LowPriority(10))},
		"parent_id": {corvo.WithParentID("\xff")},
	} {
		_, err := client.Enqueue(Within(t), corvo.To("q", 1), options...)
		var refused *corvo.Error
		if !errors.As(err, &refused) || refused.Field != field || refused.OutcomeUnknown() {
			t.Errorf("%s: %v", field, err)
		}
	}
	_, err = client.EnqueueMany(Within(t), corvo.Add(corvo.To("q", 1)), corvo.Add(corvo.To("", 1)))
	var refused *corvo.Error
	if !errors.As(err, &refused) || refused.Field != "jobs[1].queue" {
		t.Error(err)
	}
}

func TestAListWithWrongRawJSONAddsNothing(t *testing.T) {
	client, queue := Connect(t)
	good := corvo.Add(corvo.To(queue, json.RawMessage(`{"a":1}`)))
	for _, text := range []string{`{`, `{"a":1}}`, `{"a":01}`, "{\"a\":\"\n\"}", `[`, ` `} {
		_, err := client.EnqueueMany(Within(t), good, corvo.Add(corvo.To(queue, json.RawMessage(text))))
		var refused *corvo.Error
		if !errors.As(err, &refused) || refused.Reason != corvo.InvalidArgument || refused.Field != "jobs[1].payload" {
			t.Errorf("%q: %#v", text, err)
		}
	}
	for job, err := range admin.New(client).Search.Jobs(Within(t), admin.JobFilter{Queue: corvo.Ptr(queue)}) {
		t.Error(job, err)
	}
}

func TestAServerThatIsAway(t *testing.T) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1"), corvo.WithTries(2))
	Must(t, err)
	_, err = client.Enqueue(Within(t), corvo.To("q", 1))
	var lost *corvo.Error
	if !errors.As(err, &lost) || lost.Reason != corvo.Unavailable || !lost.OutcomeUnknown() || !strings.Contains(err.Error(), "refused") {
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

func TestARequestIDTakesEffectOnce(t *testing.T) {
	client, queue := Connect(t)
	first, err := client.Enqueue(Within(t), corvo.To(queue, 1), corvo.WithRequestID(queue))
	Must(t, err)
	again, err := client.Enqueue(Within(t), corvo.To(queue, 1), corvo.WithRequestID(queue))
	if err != nil || again.ID != first.ID {
		t.Fatal(first, again, err)
	}
	if _, err := client.Enqueue(Within(t), corvo.To(queue, 2), corvo.WithRequestID(queue)); !errors.Is(err, corvo.RequestIDReused) {
		t.Fatal(err)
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
	var refused *corvo.Error
	if !errors.As(err, &refused) || refused.Reason != corvo.TooLarge || refused.Field != "jobs" {
		t.Fatal(err)
	}
}

func TestJobsWithoutAWorker(t *testing.T) {
	client, queue := Connect(t)
	ctx := Within(t)
	_, err := client.Enqueue(ctx, corvo.To(queue, 7), corvo.WithTags(map[string]any{"to": "ada"}), corvo.WithMaxAttempts(2))
	Must(t, err)
	fetched, err := client.Fetch(ctx, corvo.FetchOptions{Queues: []string{queue}})
	if err != nil || len(fetched) != 1 || string(fetched[0].RawPayload) != "7" {
		t.Fatal(fetched, err)
	}
	job := fetched[0]
	tags := make(map[string]string)
	if err := job.Tags(&tags); err != nil || tags["to"] != "ada" {
		t.Fatal(tags, err)
	}
	if _, err := client.Ack(ctx, job.ID, corvo.AckOptions{Fence: job.Fence + 1}); !errors.Is(err, corvo.StaleFence) {
		t.Fatal(err)
	}
	after := time.Duration(0)
	failed, err := client.Fail(ctx, job.ID, "boom", corvo.FailOptions{Fence: job.Fence, RetryAfter: &after})
	if err != nil || failed.State != corvo.StateRetrying || failed.AttemptsRemaining != 1 {
		t.Fatal(failed, err)
	}
	fetched, err = client.Fetch(ctx, corvo.FetchOptions{Queues: []string{queue}})
	if err != nil || len(fetched) != 1 || fetched[0].Attempt != 2 {
		t.Fatal(fetched, err)
	}
	_, err = client.Ack(ctx, job.ID, corvo.AckOptions{Fence: fetched[0].Fence, Result: "done"})
	Must(t, err)
	none, err := client.Fetch(ctx, corvo.FetchOptions{Queues: []string{queue}, Wait: -1})
	if err != nil || len(none) != 0 {
		t.Fatal(none, err)
	}
}

func TestBatchChainAndChildren(t *testing.T) {
	client, queue := Connect(t)
	ctx := Within(t)
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[json.RawMessage]) error {
		return job.SetResult(job.Payload)
	})
	Start(t, worker)

	id, added, err := client.EnqueueBatch(ctx, []corvo.NewJob{corvo.Add(corvo.To(queue, 1)), corvo.Add(corvo.To(queue, 2))}, corvo.To(queue, "all"))
	if err != nil || len(added) != 2 {
		t.Fatal(added, err)
	}
	for _, job := range added {
		_, err := client.Finished(ctx, job.ID)
		Must(t, err)
	}
	batch, err := admin.New(client).Batches.Get(ctx, id)
	if err != nil || batch.Succeeded != 2 || batch.CallbackJobID == "" {
		t.Fatal(batch, err)
	}

	first, err := client.Enqueue(ctx, corvo.To(queue, "one"), compatible.WithChain(
		[]compatible.ChainStep{{Queue: queue}, {Queue: queue, Payload: map[string]int{"n": 2}}}, "", queue,
	))
	Must(t, err)
	job, err := client.Finished(ctx, first.ID)
	Must(t, err)
	// The end of a step and the start of the next one are one change.
	chain, err := admin.New(client).Batches.Chain(ctx, job.ChainID)
	Must(t, err)
	second, err := client.Finished(ctx, chain.Steps[1].JobID)
	Must(t, err)
	var payload struct {
		N              int
		PreviousResult string `json:"previous_result"`
	}
	Must(t, json.Unmarshal(second.Payload, &payload))
	if payload.N != 2 || payload.PreviousResult != "one" {
		t.Fatalf("%s", second.Payload)
	}
	if chain, err = admin.New(client).Batches.Chain(ctx, job.ChainID); err != nil || chain.State != "completed" || chain.OnExit.JobID == "" {
		t.Fatal(chain, err)
	}
}

func TestAgentLoopAndApproval(t *testing.T) {
	client, queue := Connect(t)
	ctx := Within(t)
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[any]) error {
		var notes []int
		Must(t, job.LastCheckpoint(&notes))
		switch notes = append(notes, job.Agent.Iteration); len(notes) {
		case 1:
			return corvo.Continue(corvo.Iteration{Checkpoint: notes, Usage: corvo.Usage{CostUSD: 0.5}})
		case 2:
			return corvo.Hold("may I?", corvo.Iteration{Checkpoint: notes})
		}
		return job.SetResult(notes)
	})
	Start(t, worker)
	added, err := client.Enqueue(ctx, corvo.To(queue, nil), corvo.WithAgent(corvo.Agent{MaxIterations: 8}))
	Must(t, err)
	for event, err := range client.Subscribe(ctx, corvo.EventFilter{JobIDs: []string{added.ID}, Types: []string{"held"}}) {
		Must(t, err)
		if event.Reason != "may I?" {
			t.Errorf("%+v", event)
		}
		break
	}
	Must(t, client.Approve(ctx, added.ID))
	job, err := client.Finished(ctx, added.ID)
	if err != nil || job.State != corvo.StateCompleted || job.CostUSD != 0.5 {
		t.Fatalf("%+v %v", job, err)
	}
	iterations, err := admin.New(client).Agents.Iterations(ctx, added.ID)
	if err != nil || len(iterations) != 3 || iterations[1].HoldReason != "may I?" {
		t.Fatalf("%+v %v", iterations, err)
	}
}

func TestSearchBulkAndExplain(t *testing.T) {
	client, queue := Connect(t)
	ctx := Within(t)
	var jobs []corvo.NewJob
	for n := range 250 {
		jobs = append(jobs, corvo.Add(corvo.To(queue, n)))
	}
	added, err := client.EnqueueMany(ctx, jobs...)
	Must(t, err)
	filter := admin.JobFilter{Queue: corvo.Ptr(queue), States: []corvo.JobState{corvo.StatePending}}
	seen := 0
	for job, err := range admin.New(CaughtUp(t, client)).Search.Jobs(ctx, filter) {
		Must(t, err)
		if job.Queue != queue {
			t.Fatal(job)
		}
		seen++
	}
	if seen != 250 {
		t.Fatal(seen)
	}
	Must(t, admin.New(client).PauseQueue(ctx, queue))
	why, err := admin.New(client).Explain(ctx, added[1].ID)
	if err != nil || why.Place != 2 || why.Reasons[0].Code != "queue_paused" {
		t.Fatalf("%+v %v", why, err)
	}
	preview, err := admin.New(client).Search.Preview(ctx, admin.BulkCancel, filter, admin.PreviewBulkOptions{})
	if err != nil || preview.Eligible != 250 {
		t.Fatal(preview, err)
	}
	done, err := admin.New(client).Search.Bulk(ctx, admin.BulkCancel, admin.BulkTarget{Jobs: preview})
	if err != nil || done.Affected != 250 {
		t.Fatal(done, err)
	}
}

func TestSchedulesBudgetsWebhooksPolicies(t *testing.T) {
	client, queue := Connect(t)
	ctx := Within(t)
	_, err := client.Schedules.Put(ctx, queue, "30 2 * * *", corvo.To(queue, 1), corvo.Schedule{Timezone: "Europe/Madrid", Overlap: corvo.OverlapAllow})
	Must(t, err)
	schedule, err := client.Schedules.Get(ctx, queue)
	if err != nil || schedule.Overlap != corvo.OverlapAllow || schedule.CatchUp != corvo.CatchUpLast || schedule.NextRunAt.IsZero() {
		t.Fatalf("%+v %v", schedule, err)
	}
	run, err := client.Schedules.Run(ctx, queue)
	if err != nil || run.JobID == "" {
		t.Fatal(run, err)
	}
	Must(t, client.Schedules.Delete(ctx, queue))

	limit := 5.0
	Must(t, admin.New(client).Budgets.Set(ctx, admin.QueueBudget(queue), admin.Budget{DailyUSD: &limit}))
	budgets, err := admin.New(client).Budgets.List(ctx)
	if err != nil || len(budgets) != 1 || budgets[0].Scope != "queue" || budgets[0].Target != queue || *budgets[0].DailyUSD != 5 {
		t.Fatalf("%+v %v", budgets, err)
	}
	Must(t, admin.New(client).Budgets.Delete(ctx, budgets[0].BudgetScope()))
	if budgets, err := admin.New(client).Budgets.List(ctx); err != nil || len(budgets) > 0 {
		t.Fatal(budgets, err)
	}
	Must(t, admin.New(client).Budgets.Delete(ctx, admin.QueueBudget(queue)))

	hook, err := admin.New(client).Webhooks.Set(ctx, "https://example.com/hook", admin.WebhookOptions{GenerateSecret: true, Enabled: corvo.Ptr(false)})
	if err != nil || hook.Secret == "" {
		t.Fatal(hook, err)
	}
	for _, limit := range []int{7, 0} {
		_, err = admin.New(client).Webhooks.Set(ctx, "https://example.com/hook", admin.WebhookOptions{ID: &hook.ID, RetryLimit: limit})
		Must(t, err)
	}
	if hooks, err := admin.New(client).Webhooks.List(ctx); err != nil || len(hooks) != 1 || !hooks[0].Disabled || hooks[0].RetryLimit != 7 {
		t.Fatal(hooks, err)
	}
	Must(t, admin.New(client).Webhooks.Delete(ctx, hook.ID))

	policy, err := admin.New(client).Agents.AddPolicy(ctx, "careful", admin.PolicyOptions{Queue: queue, Tags: map[string]string{"a": "b"}})
	if err != nil || policy.ID == "" || policy.Disabled || len(policy.Tags) != 1 || policy.Tags["a"] != "b" {
		t.Fatal(policy, err)
	}
	Must(t, admin.New(client).Agents.DeletePolicy(ctx, policy.ID))

	if status, err := client.Cancel(ctx, AddJob(t, client, queue)); err != nil || status != corvo.StatusCancelled {
		t.Fatal(status, err)
	}
}

func TestValidateOnlyChangesNothing(t *testing.T) {
	client, queue := Connect(t)
	dry := client.ValidateOnly()
	added, err := dry.Enqueue(Within(t), corvo.To(queue, 1))
	if err != nil || added.ID != "" {
		t.Fatal(added, err)
	}
	if _, err := dry.Enqueue(Within(t), corvo.To(queue, 1), corvo.WithBatchID("batch_00000000000000000000000000")); err == nil {
		t.Error("an unknown batch is accepted")
	}
	queues, err := admin.New(dry).Queues(Within(t))
	Must(t, err)
	for _, q := range queues {
		if q.Name == queue {
			t.Fatal("the queue exists")
		}
	}
}
