package worker_test

import (
	"context"
	"sync/atomic"
	"testing"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	. "corvo.dev/corvo/internal/servertest/sdktest"
	"google.golang.org/protobuf/proto"
)

func TestAFrameThatWasNotExecutedIsSentAgainUnchanged(t *testing.T) {
	var fetches atomic.Int64
	tries := make(chan *Frame, 2)
	client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
		switch {
		case len(f.Acks) == 0 && fetches.Add(1) == 1:
			return Leased(1)
		case len(f.Acks) == 0:
			return nil
		}
		if tries <- f; len(tries) == 1 {
			return &FrameAnswer{FrameError: &corvov1.FrameError{Code: "resource_exhausted", Reason: "OVERLOADED"}}
		}
		return Acked(f)
	})
	var events Counts
	worker := corvo.NewWorker(client, events.Option())
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	Start(t, worker)
	events.Reach(t, corvo.EventAcked, 1)
	if first, second := Receive(t, tries), Receive(t, tries); !proto.Equal(first, second) {
		t.Errorf("%v became %v", first, second)
	}
}
