package worker_test

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestNoJobWaitsForTheGoroutineOfAnother(t *testing.T) {
	var fetches atomic.Int64
	client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
		if len(f.Acks) > 0 {
			return Acked(f)
		}
		if fetches.Add(1) > 1 {
			return nil
		}
		return Leased(1, 2, 3, 4, 5, 6, 7, 8, 9)
	})
	worker := corvo.NewWorker(client, corvo.WithShutdownTimeout(0), corvo.WithOnEvent(nil))
	started := make(chan struct{}, 9)
	corvo.HandleQueue(worker, "q", func(ctx context.Context, job *corvo.Job[any]) error {
		started <- struct{}{}
		switch job.Fence % 3 {
		case 0:
			<-t.Context().Done()
		case 1:
			runtime.Goexit()
		}
		return nil
	})
	Start(t, worker)
	for n := range cap(started) {
		select {
		case <-started:
		case <-Within(t).Done():
			t.Fatalf("only %d handlers have started", n)
		}
	}
}
