package corvo_test

// These tests cover what the conformance cases for flow control do not: payload types, the outbox and the test helpers.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/corvotest"
	"corvo.dev/corvo/internal/servertest"
	. "corvo.dev/corvo/internal/servertest/sdktest"
	"corvo.dev/corvo/outbox"
)

type summary struct {
	Org    string
	Tokens int
}

func (summary) Queue() string { return "summaries" }

func (s summary) Defaults() []corvo.EnqueueOption {
	return []corvo.EnqueueOption{
		corvo.WithGroup(s.Org), corvo.WithLimit("tenant", s.Org, 1), corvo.WithLimit("tokens", "", s.Tokens),
	}
}

// click has no Defaults method, so only its Collect method keeps it off the fast path for jobs without options.
type click struct{ Org, Page string }

func (click) Queue() string            { return "clicks" }
func (c click) Collect() corvo.Collect { return corvo.Collect{Key: c.Org, Size: 2} }

// timed is a payload type with a time limit.
type timed struct{}

func (timed) Queue() string { return "timed" }

func (timed) Defaults() []corvo.EnqueueOption {
	return []corvo.EnqueueOption{corvo.WithTimeLimit(time.Millisecond)}
}

func TestACallAddsToTheFlowOfThePayloadType(t *testing.T) {
	client := corvotest.Recorder(t)
	_, err := client.EnqueueMany(t.Context(),
		corvo.Add(summary{"acme", 7}, corvo.WithLimit("tenant", "x", 2), corvo.WithSequence(corvo.Sequence{Key: "s"})),
		corvo.Add(corvo.To("q", nil), corvo.WithGroup(""), corvo.WithTimeLimit(time.Second)))
	Must(t, err)
	added := corvotest.Added(t, client)
	ExpectEqual(t, added[0].Flow, &corvo.Flow{
		Group: "acme", Limits: []corvo.LimitUse{{Name: "tenant", Key: "x", Cost: 2}, {Name: "tokens", Cost: 7}},
		Sequence: &corvo.Sequence{Key: "s", Mode: corvo.SequenceModeAppend},
	})
	if added[1].Flow != nil || added[1].TimeLimit != time.Second {
		t.Errorf("got %+v", added[1])
	}
}

// scan is a payload type that computes its tags.
type scan struct{ Org string }

func (scan) Queue() string { return "scan" }

func (s scan) Defaults() []corvo.EnqueueOption {
	return []corvo.EnqueueOption{corvo.WithTags(map[string]any{"customer": s.Org, "source": "api"})}
}

func TestACallAddsToTheTagsOfThePayloadType(t *testing.T) {
	client := corvotest.Recorder(t)
	_, err := client.EnqueueMany(t.Context(),
		corvo.Add(scan{"acme"}, corvo.WithTags(map[string]any{"source": "mail"})),
		corvo.Add(scan{"initech"}, corvo.WithTags(nil)))
	Must(t, err)
	added := corvotest.Added(t, client)
	ExpectEqual(t, string(added[0].Tags), `{"customer":"acme","source":"mail"}`)
	ExpectEqual(t, string(added[1].Tags), `{"customer":"initech","source":"api"}`)
}

func TestInvalidFlowOptionsNameTheirField(t *testing.T) {
	limit := func(name string) corvo.EnqueueOption { return corvo.WithLimit(name, "", 1) }
	for _, c := range []struct {
		field  string
		option corvo.EnqueueOption
	}{
		{"flow.group", corvo.WithGroup(strings.Repeat("é", 128))},
		{"flow.limits", corvo.WithOptions(limit("a"), limit("b"), limit("c"), limit("d"), limit("e"))},
		{"flow.limits[1].name", corvo.WithOptions(limit("a"), limit("a b"))},
		{"flow.limits[0].key", corvo.WithLimit("a", "\xff", 1)},
		{"flow.limits[0].cost", corvo.WithLimit("a", "", 0)},
		{"flow.sequence.key", corvo.WithSequence(corvo.Sequence{})},
		{"flow.sequence.mode", corvo.WithSequence(corvo.Sequence{Key: "k", Mode: "debounce"})},
		{"flow.sequence.size", corvo.WithSequence(corvo.Sequence{Key: "k", Size: 2})},
		{"flow.sequence.size", corvo.WithSequence(corvo.Sequence{Key: "k", Mode: corvo.SequenceModeCollect})},
		{"flow.sequence.max_delay", corvo.WithSequence(corvo.Sequence{Key: "k", MaxDelay: time.Second})},
		{"time_limit", corvo.WithTimeLimit(25 * time.Hour)},
	} {
		_, _, err := outbox.Row(corvo.To("q", 1), c.option)
		if rejected, ok := errors.AsType[*corvo.Error](err); !ok || rejected.Reason != corvo.InvalidArgument || rejected.Field != c.field {
			t.Errorf("%s: got %v", c.field, err)
		}
	}
}

func TestHandlersThatCannotWorkPanic(t *testing.T) {
	worker := corvo.NewWorker(corvotest.Recorder(t), corvo.WithStrictOrder())
	for remedy, register := range map[string]func(){
		"use HandleCollected": func() { corvo.Handle(worker, func(context.Context, *corvo.Job[click]) error { return nil }) },
		"remove one of them": func() {
			corvo.Handle(worker, func(context.Context, *corvo.Job[timed]) error { return nil }, corvo.WithWeight(2))
		},
	} {
		func() {
			defer func() {
				if message := fmt.Sprint(recover()); !strings.Contains(message, remedy) {
					t.Errorf("got %s", message)
				}
			}()
			register()
		}()
	}
}

func TestACollectorIsEnqueuedAsAnItemAndHandledAsASlice(t *testing.T) {
	client, _ := Connect(t)
	first, err := client.Enqueue(Within(t), click{"a", "1"})
	Must(t, err)
	rest, err := client.EnqueueMany(Within(t), corvo.Add(click{"b", "2"}), corvo.Add(click{"a", "3"}))
	Must(t, err)
	if rest[0].Merged || rest[1] != (corvo.Enqueued{ID: first.ID, Merged: true}) {
		t.Fatalf("got %+v after %+v", rest, first)
	}
	worker := corvo.NewWorker(client)
	corvo.HandleCollected(worker, func(_ context.Context, job *corvo.Job[[]click]) error { return job.SetResult(job.Payload) })
	Start(t, worker)
	job, err := client.Finished(Within(t), first.ID)
	Must(t, err)
	var items []click
	Must(t, job.ReadResult(&items))
	ExpectEqual(t, items, []click{{"a", "1"}, {"a", "3"}})
}

func TestTheServerAcceptsAnOutboxRowWithAFlow(t *testing.T) {
	client, queue := Connect(t)
	_, err := admin.New(client).Limits.Put(Within(t), "outbox", admin.LimitOptions{Queues: []string{queue}, Concurrency: 1})
	Must(t, err)
	sequence := corvo.Sequence{Key: "s", Mode: corvo.SequenceModeReplace, MaxDelay: time.Minute}
	_, row, err := outbox.Row(corvo.To(queue, nil),
		corvo.WithGroup("g"), corvo.WithLimit("outbox", "k", 2), corvo.WithSequence(sequence), corvo.WithTimeLimit(time.Hour))
	Must(t, err)
	response, err := http.Post(servertest.Shared(t).URL+"/api/v1/enqueue", "application/json", strings.NewReader(row))
	Must(t, err)
	defer response.Body.Close()
	var body map[string]any
	Must(t, json.NewDecoder(response.Body).Decode(&body))
	job, err := client.Job(Within(t), fmt.Sprint(body["job_id"]))
	if err != nil {
		t.Fatal(body, err)
	}
	limits := []corvo.LimitUse{{Name: "outbox", Key: "k", Cost: 2}}
	ExpectEqual(t, job.Flow, &corvo.Flow{Group: "g", Limits: limits, Sequence: &sequence})
	ExpectEqual(t, job.TimeLimit, time.Hour)
}

func TestWorkShowsChargesPausesAndTimeLimits(t *testing.T) {
	worker := corvo.NewWorker(corvotest.Recorder(t))
	corvo.Handle(worker, func(_ context.Context, job *corvo.Job[summary]) error {
		Must(t, errors.Join(job.Charge("tenant", 1), job.Charge("tenant", 2)))
		if job.Flow.Group == "typo" {
			return job.Charge("token", 1)
		}
		return fmt.Errorf("429: %w", corvo.RateLimited(job.Flow.Group, time.Duration(job.Payload.Tokens-1)*time.Second))
	})
	corvo.Handle(worker, func(ctx context.Context, _ *corvo.Job[timed]) error { <-ctx.Done(); return ctx.Err() })

	done := corvotest.Work(t, worker, summary{"tokens", 31})
	ExpectEqual(t, []any{done.Outcome, done.Limit, done.Delay, done.Charges},
		[]any{"rate_limited", "tokens", 30 * time.Second, map[string]int{"tenant": 3, "tokens": 0}})
	for payload, message := range map[summary]string{
		{"typo", 2}:       `"token" was passed to Charge, but the job does not use it; its limits are: tenant, tokens`,
		{"other", 2}:      `"other" was passed to RateLimited`,
		{"tokens", 90001}: "must be at most 24h, not 25h",
	} {
		done = corvotest.Work(t, worker, payload)
		if done.Outcome != "fail" || !strings.Contains(done.Err.Error(), message) {
			t.Errorf("got %+v", done)
		}
		ExpectEqual(t, done.Charges, map[string]int{"tenant": 3})
	}
	if done = corvotest.Work(t, worker, timed{}); done.Outcome != "fail" || !errors.Is(done.Err, corvo.Timeout) {
		t.Errorf("got %+v", done)
	}
}

func TestOutcomesAcceptADelayThatHasPassed(t *testing.T) {
	for _, delay := range []time.Duration{0, -time.Minute} {
		for outcome, want := range map[error][]any{
			corvo.RateLimited("tokens", delay):          {"rate_limited", time.Second},
			corvo.Snooze(delay):                         {"snooze", time.Duration(0)},
			corvo.RetryAfter(delay, errors.New("busy")): {"retry", time.Duration(0)},
		} {
			worker := corvo.NewWorker(corvotest.Recorder(t))
			corvo.Handle(worker, func(context.Context, *corvo.Job[summary]) error { return outcome })
			done := corvotest.Work(t, worker, summary{"tokens", 1})
			ExpectEqual(t, []any{done.Outcome, done.Delay}, want)
		}
	}
}
