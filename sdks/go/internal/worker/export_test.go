package worker

// This file lets tests see a worker's state, and take the clock out of its decisions.

import (
	"context"
	"time"
)

// State is what a test can see of a worker.
type State struct{ Running, Waiting, PendingAcks, Polls int }

// AwaitState waits until the worker's state meets a condition, and reports false if the context ends first. Only one
// goroutine may wait, and only before the shutdown.
func (w *Worker) AwaitState(ctx context.Context, holds func(State) bool) bool {
	for {
		w.mu.Lock()
		state := State{w.running, len(w.ready), len(w.acks), w.polls}
		w.mu.Unlock()
		if holds(state) {
			return true
		}
		select {
		case <-w.drained:
		case <-time.After(gatherTime): // the start of a handler wakes nobody
		case <-ctx.Done():
			return false
		}
	}
}

// AssumeHandlerTime replaces the worker's measurement of its handlers.
func (w *Worker) AssumeHandlerTime(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prefetch.handlerTime = d
}

// Introduce tells the server what the next heartbeat would tell about the worker.
func (w *Worker) Introduce(ctx context.Context) { w.heartbeat(ctx, nil, time.Minute) }
