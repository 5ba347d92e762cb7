package corvo

import "context"

// slotted is a job that has a slot, and waits for a goroutine.
type slotted struct {
	ctx      context.Context
	delivery *Delivery
}

// startReady gives free slots to the jobs that wait. The caller holds w.mu.
func (w *Worker) startReady() {
	for w.running < w.o.concurrency && len(w.ready) > 0 {
		d := w.ready[0]
		w.ready[0] = nil
		w.ready = w.ready[1:]
		w.running++
		d.state = stateRunning
		ctx, cancel := context.WithCancelCause(w.values)
		d.cancel = cancel
		w.starts = append(w.starts, slotted{ctx, d})
	}
	w.keepSpare()
}

// keepSpare sees to it that a goroutine without a job is on its way while jobs wait for one, so that no job waits for the
// handler of another. The caller holds w.mu.
func (w *Worker) keepSpare() {
	if len(w.starts) > 0 && !w.hasSpare {
		w.hasSpare = true
		go w.runHandlers()
	}
}

// runHandlers works on jobs until none waits. Quick handlers share a few goroutines: starting one and growing its stack
// takes longer than all else that a worker does for a job.
func (w *Worker) runHandlers() {
	w.mu.Lock()
	w.hasSpare = false
	for len(w.starts) > 0 {
		next := w.starts[0]
		w.starts[0] = slotted{}
		w.starts = w.starts[1:]
		w.keepSpare()
		w.mu.Unlock()
		w.work(next.ctx, next.delivery)
		w.mu.Lock()
	}
	w.mu.Unlock()
}
