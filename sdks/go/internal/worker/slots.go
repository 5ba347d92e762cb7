package worker

// This file runs handlers, at most one for each of the worker's slots.

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
)

// slotState is the part of a worker that runs handlers. The worker's mutex guards it.
type slotState struct {
	ready   []*Job // wait for a slot or for a goroutine, in the order in which they will start
	running int    // handlers that have a slot
	// stuck counts the handlers that have lost their slot because they did not return when they were cancelled.
	stuck int
	// abandoned is how many of the running handlers the shutdown no longer waits for.
	abandoned int
	// hasIdleRunner is true if a goroutine has been started that has not yet looked for a job.
	hasIdleRunner bool
}

// canStart reports whether a job and a slot are available. The caller holds w.mu.
func (w *Worker) canStart() bool {
	return len(w.ready) > 0 && w.running < w.o.Concurrency && w.Stopping.Err() == nil
}

// ensureRunner starts a goroutine for handlers if a job could start and no goroutine is about to take it, so that no job
// waits for the handler of another. The caller holds w.mu.
func (w *Worker) ensureRunner() {
	if !w.hasIdleRunner && w.canStart() {
		w.hasIdleRunner = true
		go w.runHandlers()
	}
}

// runHandlers works on jobs until none can start. Fast handlers share a few goroutines, because starting one and growing
// its stack takes longer than everything else that a worker does for a job.
func (w *Worker) runHandlers() {
	w.mu.Lock()
	w.hasIdleRunner = false
	for w.canStart() {
		j := w.ready[0]
		w.ready[0] = nil
		w.ready = w.ready[1:]
		w.running++
		var ctx context.Context
		ctx, j.Cancel = context.WithCancelCause(w.values)
		j.state, j.slot = stateRunning, slotTaken
		w.ensureRunner()
		w.mu.Unlock()
		j.Attempt.Run(ctx)
		w.mu.Lock()
	}
	w.mu.Unlock()
}

// Returned frees the slot of a handler. isGoexit says that the handler has ended its goroutine, which another must replace.
func (w *Worker) Returned(j *Job, end Ending, took time.Duration, isGoexit bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prefetch.measured(took)
	if j.slot == slotLost {
		w.stuck--
	} else {
		w.running--
	}
	j.slot = slotNone
	if j.stuck != nil {
		j.stuck.Stop()
	}
	if j.state == stateRunning {
		w.settle(j, end)
	}
	if isGoexit {
		w.ensureRunner()
	}
	if !w.isGathering || w.running+len(w.ready) == 0 {
		w.changed()
	}
}

// settle starts to tell the server how an attempt has ended. The caller holds w.mu, and wakes the loop.
func (w *Worker) settle(j *Job, end Ending) {
	j.state = stateFinished
	if j.CloseOutput() { // the server accepts output only while the lease lasts
		w.taskLocked(func() {
			j.FlushOutput(w.Over)
			w.Settle(j, end)
		})
		return
	}
	if end.Ack != nil {
		bytes := proto.Size(end.Ack)
		w.acks = append(w.acks, pendingAck{j, end.Ack, bytes})
		w.unackedBytes += bytes
		return
	}
	w.taskLocked(end.Report)
}

// Settle starts to tell the server how an attempt has ended.
func (w *Worker) Settle(j *Job, end Ending) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle(j, end)
	w.changed()
}

// AskToStop releases a job whose handler has not started. It reports whether the handler is running.
func (w *Worker) AskToStop(j *Job) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at := slices.Index(w.ready, j); at >= 0 {
		w.ready = slices.Delete(w.ready, at, at+1)
		w.releaseUnstarted(j)
	}
	return j.state == stateRunning
}

// Drop marks a job as lost, so that it neither starts nor reports an outcome. It reports false if the attempt has already ended.
func (w *Worker) Drop(j *Job) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	isOpen := j.state == stateReady || j.state == stateRunning
	if isOpen {
		j.state = stateLost
		w.ready = slices.DeleteFunc(w.ready, func(other *Job) bool { return other == j })
	}
	return isOpen
}

// WatchStuck starts the grace period of a handler that should return. After it, the slot goes to another job, and an attempt that
// still has its lease is abandoned. Go cannot stop a goroutine, so the handler itself keeps running.
func (w *Worker) WatchStuck(j *Job, reason error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if j.slot != slotTaken || j.stuck != nil {
		return
	}
	j.stuck = time.AfterFunc(w.o.StuckGrace, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if j.slot != slotTaken {
			return
		}
		j.slot = slotLost
		w.running--
		w.stuck++
		if j.state == stateRunning {
			j.state = stateFinished
			w.taskLocked(func() { w.Settle(j, j.Attempt.Abandon()) })
		}
		w.ensureRunner()
		w.changed()
		w.taskLocked(func() { w.emit(Event{Type: eventStuck, Job: j, Err: reason}) })
	})
}
