package worker

import (
	"context"
	"testing"
	"time"

	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// longestRetryWait returns the longest of many random waits after a long outage.
func longestRetryWait(lease time.Duration, isStopping bool) (longest time.Duration) {
	client := &transport.Client{Backoff: core.Backoff{Base: time.Second, Max: time.Minute}}
	for range 100 {
		ctx, cancel := context.WithCancel(context.Background())
		w := New(client, Options{Lease: lease}, nil, func(event Event) {
			longest = max(longest, event.RetryIn)
			cancel()
		})
		if isStopping {
			w.Stop()
		}
		w.RetryLater(ctx, "ack", core.ErrIncomplete, 20)
	}
	return longest
}

func TestAFrameIsTriedTwelveTimesWithinALease(t *testing.T) {
	if wait := longestRetryWait(3*time.Second, false); wait == 0 || wait > 250*time.Millisecond {
		t.Fatalf("after a long outage it waits %v", wait)
	}
}

func TestAWorkerThatShutsDownRetriesItsResultsSoon(t *testing.T) {
	if wait := longestRetryWait(time.Minute, true); wait == 0 || wait > 250*time.Millisecond {
		t.Fatalf("it waits %v, so it may exit without another try", wait)
	}
}
