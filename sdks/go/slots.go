package corvo

// This file runs handlers, at most one for each of the worker's slots.

import (
	"context"
	"errors"
	"slices"
	"time"
)

// slotState is the part of a worker that runs handlers. The worker's mutex guards it.
type slotState struct {
	ready   []*Delivery // wait for a slot or for a goroutine, in the order in which they will start
	running int         // handlers that have a slot
	// stuck counts the handlers that have lost their slot because they did not return when they were cancelled.
	stuck int
	// abandoned is how many of the running handlers the shutdown no longer waits for.
	abandoned int
	// hasIdleRunner is true if a goroutine has been started that has not yet looked for a job.
	hasIdleRunner bool
}

// canStart reports whether a job and a slot are available. The caller holds w.mu.
func (w *Worker) canStart() bool {
	return len(w.ready) > 0 && w.running < w.o.concurrency && w.stopping.Err() == nil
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
		d := w.ready[0]
		w.ready[0] = nil
		w.ready = w.ready[1:]
		w.running++
		var ctx context.Context
		ctx, d.cancel = context.WithCancelCause(w.values)
		d.state, d.slot = stateRunning, slotTaken
		w.ensureRunner()
		w.mu.Unlock()
		w.work(ctx, d)
		w.mu.Lock()
	}
	w.mu.Unlock()
}

var errGoexit = errors.New("the handler called runtime.Goexit instead of returning")

// work runs one attempt and frees its slot.
func (w *Worker) work(ctx context.Context, d *Delivery) {
	startedAt := time.Now()
	w.emit(WorkerEvent{Type: EventStarted, Job: d})
	if d.handler != nil && d.handler.timeout > 0 {
		defer time.AfterFunc(d.handler.timeout, func() { w.expire(d) }).Stop()
	}
	if d.TimeLimit > 0 { // the server fails the attempt itself, so the worker reports nothing
		timer := time.AfterFunc(d.TimeLimit-startedAt.Sub(d.fetchedAt), func() { w.lose(d) })
		defer timer.Stop()
	}
	err := errGoexit
	defer func() { // also runs after runtime.Goexit
		end, took := endingOf(d, err), time.Since(startedAt)
		d.endContext(end)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.prefetch.measured(took)
		if d.slot == slotLost {
			w.stuck--
		} else {
			w.running--
		}
		d.slot = slotNone
		if d.state == stateRunning {
			w.settle(d, end)
		}
		if err == errGoexit {
			w.ensureRunner()
		}
		if !w.isGathering || w.running+len(w.ready) == 0 {
			w.changed()
		}
	}()
	err = w.execute(ctx, d)
}

// expire ends an attempt that has reached its handler's time limit.
func (w *Worker) expire(d *Delivery) {
	reason := handlerTimeout(d.handler.timeout)
	w.abandon(d, reason, reason)
}

// abandon cancels a handler that is still running, and finishes its attempt as if it had returned err.
func (w *Worker) abandon(d *Delivery, reason *Error, err error) {
	w.mu.Lock()
	isRunning := d.state == stateRunning
	if isRunning {
		d.state = stateFinished
	}
	w.mu.Unlock()
	if !isRunning {
		return
	}
	w.interrupt(d, reason)
	end := endingOf(d, w.applyOnError(d, err))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle(d, end)
	w.changed()
}

// lose stops the work on a job that no longer belongs to this worker. If the job has finished, the report of its outcome
// finds that out by itself.
func (w *Worker) lose(d *Delivery) { w.loseBecause(d, d.lossReason()) }

func (w *Worker) loseBecause(d *Delivery, reason *Error) {
	if d.isAcknowledged() {
		return
	}
	w.mu.Lock()
	isOpen := d.state == stateReady || d.state == stateRunning
	if isOpen {
		d.state = stateLost
		w.ready = slices.DeleteFunc(w.ready, func(other *Delivery) bool { return other == d })
	}
	w.mu.Unlock()
	if isOpen {
		event := WorkerEvent{Type: EventLeaseLost, Job: d, Err: reason}
		if e := d.currentExecution(); e != nil && e.mayBeSuspended.Load() {
			event = WorkerEvent{Type: EventSuspended, Job: d}
		}
		w.interrupt(d, reason)
		w.forget(d)
		w.emit(event)
	}
}

// interrupt cancels a handler's context. If the handler has not returned after the grace period, its slot goes to another
// job. Go cannot stop a goroutine, so the handler itself keeps running.
func (w *Worker) interrupt(d *Delivery, reason *Error) {
	d.end(reason)
	time.AfterFunc(w.o.stuckGrace, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if d.slot != slotTaken {
			return
		}
		d.slot = slotLost
		w.running--
		w.stuck++
		w.ensureRunner()
		w.changed()
		w.taskLocked(func() { w.emit(WorkerEvent{Type: EventStuck, Job: d, Err: reason}) })
	})
}
