package corvo

import (
	"context"
	"testing"
	"time"
)

func TestAFrameIsTriedTwelveTimesWithinALease(t *testing.T) {
	client, err := Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 100 { // the waits are random
		ctx, cancel := context.WithCancel(context.Background())
		var wait time.Duration
		worker := NewWorker(client, WithLease(3*time.Second), WithOnEvent(func(event WorkerEvent) {
			wait = event.RetryIn
			cancel()
		}))
		worker.retryLater(ctx, "fetch", errNoResponse, 20)
		if ctx.Err() == nil || wait > 250*time.Millisecond {
			t.Fatalf("after a long outage it waits %v", wait)
		}
	}
}

func TestAWorkerThatShutsDownRetriesItsResultsSoon(t *testing.T) {
	client, err := Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 100 { // the waits are random
		ctx, cancel := context.WithCancel(context.Background())
		var wait time.Duration
		worker := NewWorker(client, WithOnEvent(func(event WorkerEvent) {
			wait = event.RetryIn
			cancel()
		}))
		worker.Stop()
		worker.retryLater(ctx, "ack", errNoResponse, 20)
		if ctx.Err() == nil || wait > 250*time.Millisecond {
			t.Fatalf("it waits %v, so it may exit without another try", wait)
		}
	}
}

func TestARefusalDoesNotHideThatAnEarlierTryHadNoAnswer(t *testing.T) {
	client, err := Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for last, unknown := range map[*Error]bool{
		{Reason: Overloaded, Code: "resource_exhausted"}:   true,
		{Reason: Unauthenticated, Code: "unauthenticated"}: true,
		{Reason: "READ_ONLY", Code: "unavailable"}:         true,
		{Reason: NotFound, Code: "not_found"}:              false,
	} {
		next := &Error{Reason: Unavailable}
		e := client.repeatTries(context.Background(), 2, func(context.Context) error {
			defer func() { next = last }()
			return next
		}).(*Error)
		if e.Reason != last.Reason || e.OutcomeUnknown() != unknown || e.Retryable() {
			t.Errorf("%s: %#v", last.Reason, e)
		}
	}
}
