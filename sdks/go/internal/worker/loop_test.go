package worker_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	. "corvo.dev/corvo/internal/servertest/sdktest"
	"google.golang.org/protobuf/proto"
)

func TestAJobThatComesAgainEndsItsEarlierAttempt(t *testing.T) {
	var fetches atomic.Uint64
	client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
		if len(f.Acks) > 0 {
			return Acked(f)
		}
		n := fetches.Add(1)
		if n > 2 {
			return nil
		}
		answer := Leased(n)
		answer.Jobs[0].JobId = "job"
		return answer
	})
	worker := corvo.NewWorker(client)
	ended := make(chan error, 1)
	corvo.HandleQueue(worker, "q", func(ctx context.Context, job *corvo.Job[any]) error {
		if job.Fence == 1 {
			<-ctx.Done()
			ended <- context.Cause(ctx)
		}
		return nil
	})
	Start(t, worker)
	select {
	case cause := <-ended:
		if !errors.Is(cause, corvo.LeaseLost) {
			t.Error(cause)
		}
	case <-Within(t).Done():
		t.Error("the earlier attempt goes on")
	}
}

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

func TestAWorkerWhoseClientIsClosedEnds(t *testing.T) {
	asked := make(chan struct{}, 100)
	client := ConnectToFake(t, func(*Frame) *FrameAnswer {
		asked <- struct{}{}
		return nil
	})
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	ended := make(chan error)
	go func() { ended <- worker.Run(Within(t)) }()
	<-asked
	client.Close()
	if err := <-ended; !errors.Is(err, corvo.Cancelled) {
		t.Error(err)
	}
}
