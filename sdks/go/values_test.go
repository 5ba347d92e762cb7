package corvo_test

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

type tree struct {
	Name     string
	Meta     map[string]any
	Children []*tree
	Parent   *tree `json:"-"`
}

func TestValuesArriveUnchanged(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[tree]) error {
		job.AddArtifact("report", "s3://reports/1")
		return job.SetResult(job.Payload)
	})
	Start(t, worker)
	sent := tree{Name: "\uFFFD", Children: []*tree{{Meta: map[string]any{"id": json.Number("1234567890123456789")}}}}
	added, err := client.Enqueue(Within(t), corvo.To(queue, sent), corvo.WithPriority(corvo.LowPriority(7)))
	Must(t, err)
	job, err := client.Finished(Within(t), added.ID)
	Must(t, err)
	var result tree
	Must(t, job.ReadResult(&result))
	if !reflect.DeepEqual(result, sent) || job.Priority != "7" ||
		!slices.Equal(job.Artifacts, []corvo.Artifact{{Name: "report", URL: "s3://reports/1"}}) {
		t.Errorf("%s, %+v", job.Result, job)
	}
}

func TestTextThatJSONWouldChangeIsRejected(t *testing.T) {
	client := ConnectTo(t, "http://127.0.0.1:1") // no server is there
	cyclic := &tree{Name: "caf\xe9"}
	cyclic.Parent = cyclic
	for _, value := range []any{
		"caf\xe9", json.RawMessage("{\"a\":\"caf\xe9\"}"), map[string]int{"caf\xe9": 1}, tree{Children: []*tree{cyclic}},
	} {
		_, ofEnqueue := client.Enqueue(Within(t), corvo.To("q", value))
		_, ofList := client.EnqueueMany(Within(t), corvo.Add(corvo.To("q", value)))
		for _, err := range []error{ofEnqueue, ofList} {
			if !errors.Is(err, corvo.InvalidArgument) || !strings.Contains(err.Error(), "UTF-8") {
				t.Errorf("%T: %v", value, err)
			}
		}
	}
	if !isStorable([]any{json.RawMessage(`"\ufffd"`), []byte("caf\xe9")}) {
		t.Error("valid text or bytes were rejected")
	}
}

func isStorable(result any) bool {
	job := new(corvo.Delivery)
	return job.SetResult(result) == nil && job.Result() != nil
}

type hidden struct{ id int }

func TestAStructIsRejectedOnlyIfAllOfItWouldBeLost(t *testing.T) {
	type report struct {
		hidden
		Counts map[string]int
	}
	ExpectEqual(t, isStorable(report{hidden{7}, map[string]int{}}), true)
	type named struct {
		hidden `json:"part"`
	}
	for _, value := range []any{hidden{7}, struct{ hidden }{hidden{7}}, struct{ Part hidden }{hidden{7}}, named{hidden{7}}, map[string]any{"a": []any{1, hidden{7}}}} {
		if isStorable(value) {
			t.Errorf("a %T was accepted", value)
		}
	}
}

func TestOnlyAResultWhoseWorkHasNotRunIsAnError(t *testing.T) {
	job := new(corvo.Delivery)
	for _, result := range []any{func() {}, make(chan int), []func(){nil}} {
		if job.SetResult(result) == nil {
			t.Errorf("a %T was accepted", result)
		}
	}
	Must(t, errors.Join(job.SetResult(struct{ Close func() }{}), job.SetResult(panicsInJSON{})))
}

func TestWhatTheClientReturnsSurvivesJSON(t *testing.T) {
	client, queue := Connect(t)
	ctx, id := Within(t), AddJob(t, client, queue)
	job, err := client.Job(ctx, id)
	Must(t, err)
	page, err := admin.New(client).Events(ctx, admin.ListEventsOptions{JobIDs: []string{id}, Limit: 1})
	Must(t, err)
	why, err := admin.New(client).Explain(ctx, id)
	Must(t, err)
	for _, value := range []any{job, &page.Events[0], &why} {
		text, err := json.Marshal(value)
		Must(t, err)
		back := reflect.New(reflect.TypeOf(value))
		Must(t, json.Unmarshal(text, back.Interface()))
		if again, _ := json.Marshal(back.Interface()); string(again) != string(text) {
			t.Errorf("%s became %s", text, again)
		}
	}
}

// withDefaults is a payload type with options for all its jobs.
type withDefaults struct {
	queue   string
	options []corvo.EnqueueOption
}

func (withDefaults) MarshalJSON() ([]byte, error)      { return []byte("{}"), nil }
func (w withDefaults) Queue() string                   { return w.queue }
func (w withDefaults) Defaults() []corvo.EnqueueOption { return w.options }

func TestADefaultThatABatchCallbackCannotHaveIsRejected(t *testing.T) {
	client, queue := Connect(t)
	_, err := client.Batches.Create(Within(t), withDefaults{queue, []corvo.EnqueueOption{corvo.WithUniqueKey("k")}})
	if refused, ok := errors.AsType[*corvo.Error](err); !ok || refused.Field != "callback.unique_key" {
		t.Error(err)
	}
}

func TestANoteReachesTheEventOrIsRejected(t *testing.T) {
	client, queue := Connect(t)
	id := AddJob(t, client, queue)
	if err := client.Delete(Within(t), id, corvo.WithNote("why")); !errors.Is(err, corvo.InvalidArgument) {
		t.Error(err)
	}
	_, err := client.Cancel(Within(t), id, corvo.WithNote("ordered twice"))
	Must(t, err)
	page, err := admin.New(client).Events(Within(t), admin.ListEventsOptions{JobIDs: []string{id}, Types: []string{"cancelled"}, Limit: 1})
	events := page.Events
	if err != nil || len(events) != 1 || events[0].Reason != "ordered twice" {
		t.Error(events, err)
	}
}

func TestAPreviewRejectsVariablesThatWereNeverSet(t *testing.T) {
	client, queue := Connect(t)
	var states []corvo.JobState
	var cutoff time.Time
	var unset string
	for _, filter := range []admin.JobFilter{
		{Queue: &queue, States: states, CreatedBefore: cutoff},
		{Queue: &unset, States: []corvo.JobState{corvo.StatePending}},
	} {
		_, err := admin.New(client).Search.Preview(Within(t), admin.BulkDelete, filter, admin.PreviewBulkOptions{})
		if !errors.Is(err, corvo.InvalidArgument) {
			t.Errorf("%+v: got %v", filter, err)
		}
	}
}

func TestBulkRejectsAnIncompleteTargetButNotAnEmptyList(t *testing.T) {
	client, queue := Connect(t)
	search := admin.New(client).Search
	negative := admin.BulkTarget{Jobs: admin.JobFilter{Queue: &queue}, ExpectedCount: new(int64(-1))}
	for _, target := range []admin.BulkTarget{negative, {Jobs: admin.BulkPreview{}}, {}} {
		_, err := search.Bulk(Within(t), admin.BulkCancel, target)
		ExpectReason(t, err, corvo.InvalidArgument)
	}
	noIDs := admin.BulkTarget{Jobs: admin.JobIDs(nil)}
	if done, err := search.Bulk(Within(t), admin.BulkCancel, noIDs); err != nil || done.Affected != 0 {
		t.Errorf("an empty list of IDs: %+v, %v", done, err)
	}
}

func TestNoKeyIsCreatedWithAnEmptyRestriction(t *testing.T) {
	client := ConnectTo(t, "http://127.0.0.1:1") // no server is there
	for _, options := range []admin.KeyOptions{{Namespace: new("")}, {QueueScope: new("")}} {
		_, err := admin.New(client).Access.CreateKey(Within(t), "ada", options)
		ExpectReason(t, err, corvo.InvalidArgument)
	}
}

func TestInvalidArgumentsAreRejectedByName(t *testing.T) {
	client, ctx := ConnectTo(t, "http://127.0.0.1:1"), Within(t) // no server is there
	_, ofState := admin.New(client).Search.Page(ctx, admin.JobFilter{States: []corvo.JobState{"failed"}}, admin.PageOptions{})
	_, ofEvents := admin.New(client).Webhooks.Set(ctx, "https://h.example", admin.WebhookOptions{Events: []string{"daed"}})
	for field, err := range map[string]error{
		"max":      admin.New(client).SetConcurrency(ctx, "q", -1),
		"priority": client.SetPriority(ctx, "job", "hgh"),
		"state":    ofState,
		"events":   ofEvents,
	} {
		if known, ok := errors.AsType[*corvo.Error](err); !ok || known.Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestAJobCompletesWithoutAResultThatTheServerRejects(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[any]) error {
		for range 101 {
			job.AddArtifact("report", "s3://reports/1")
		}
		return nil
	})
	Start(t, worker)
	added, err := client.Enqueue(Within(t), corvo.To(queue, nil), corvo.WithBackoff(corvo.NoBackoff))
	Must(t, err)
	job, err := client.Finished(Within(t), added.ID)
	Must(t, err)
	if job.State != "completed" || job.Attempt != 1 || !errors.Is(job.ReadResult(new(any)), corvo.ResultNotStored) {
		t.Errorf("%+v", job)
	}
}

func TestABudgetStopsAHandlerAndIsNamed(t *testing.T) {
	client, queue := Connect(t)
	Must(t, admin.New(client).Budgets.Set(Within(t), admin.QueueBudget(queue), admin.Budget{PerJobUSD: new(1.0)}))
	t.Cleanup(func() { Must(t, admin.New(client).Budgets.Delete(context.Background(), admin.QueueBudget(queue))) })
	losses := make(chan error, 10)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		if e.Type == corvo.EventLeaseLost {
			losses <- e.Err
		}
	}))
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[string]) (err error) {
		switch job.Payload {
		case "commit":
			_, err = job.Commit(ctx, corvo.Commit{Usage: corvo.Usage{CostUSD: 2}, Keep: true})
		default:
			_, err = job.Usage(ctx, corvo.Usage{CostUSD: 2})
		}
		return err
	})
	Start(t, worker)
	for call, budget := range map[string]string{"commit": "per-job budget exceeded", "usage": "per-job budget exceeded"} {
		_, err := client.Enqueue(Within(t), corvo.To(queue, call))
		Must(t, err)
		if err := Receive(t, losses); !strings.Contains(err.Error(), budget) {
			t.Error(err)
		}
	}
}

func TestMiddlewareThatWrapsASuccessDoesNotRepeatIt(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	worker.Use(func(next corvo.HandlerFunc) corvo.HandlerFunc {
		return func(ctx context.Context, d *corvo.Delivery) error {
			return errors.Join(corvo.RetryAfter(0, next(ctx, d)))
		}
	})
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		if job.Attempt == 1 {
			return corvo.RetryAfter(0, errors.New("busy"))
		}
		return nil
	})
	Start(t, worker)
	added, err := client.Enqueue(Within(t), corvo.To(queue, 1))
	Must(t, err)
	job, err := client.Finished(Within(t), added.ID)
	Must(t, err)
	if job.State != corvo.StateDead || job.Attempt != 2 {
		t.Errorf("the job is %s after attempt %d", job.State, job.Attempt)
	}
}

func TestReadResultFailsForAHiddenResult(t *testing.T) {
	job := corvo.JobInfo{State: "completed", HiddenFields: []string{"payload", "result"}}
	if err := job.ReadResult(new(int)); !errors.Is(err, corvo.PermissionDenied) {
		t.Fatalf("got %v", err)
	}
}
