package worker

// This file lets a worker learn at once that the server wants a handler to stop, or that a running job's steps have changed.
//
// While a job runs for longer than a moment, the worker keeps a long poll open. The response only says that something has
// changed, and an early heartbeat then finds out what it was.

import (
	"context"
	"slices"
	"time"

	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

const (
	// watchDelay is how long a job runs before the worker starts to watch, so that short jobs cost no extra requests. It is
	// also the shortest time between two polls.
	watchDelay = 250 * time.Millisecond
	// watchRetryTime is the wait after a server has shown that it does not support the poll.
	watchRetryTime = time.Minute
)

// watchLeases runs until the context is done. It reports no errors, because the regular heartbeats still work without it.
func (w *Worker) watchLeases(ctx context.Context) {
	var revision uint64
	for failures := 0; w.awaitLongJob(ctx); {
		w.mu.Lock()
		queues := slices.Clone(w.queues.names)
		w.mu.Unlock()
		f := transport.NewFrame()
		f.RetryId = "" // the poll changes nothing, so the server need not remember its response
		f.WorkerId, f.Queues, f.WaitMs, f.WatchLeases = w.o.WorkerID, queues, uint32(core.Milliseconds(w.o.Wait)), new(revision)
		response, err := w.client.Exchange(ctx, f)
		switch {
		case err != nil && !core.IsFinal(err):
			core.Pause(ctx, w.client.Backoff.Wait(failures))
			failures++
		case err != nil || response.LeaseRevision == nil:
			core.Pause(ctx, watchRetryTime)
		default:
			if failures = 0; *response.LeaseRevision != revision {
				revision = *response.LeaseRevision
				w.leasesChanged.Notify()
			}
		}
	}
}

// awaitLongJob waits until the worker has held a job for watchDelay. It returns false if the context is done first.
func (w *Worker) awaitLongJob(ctx context.Context) bool {
	isLong := func(j *Job) bool { return time.Since(j.FetchedAt) >= watchDelay }
	for core.Pause(ctx, watchDelay) {
		jobs := w.leasedJobs()
		if slices.ContainsFunc(jobs, isLong) {
			return true
		}
		if len(jobs) == 0 {
			select {
			case <-w.fetched:
			case <-ctx.Done():
			}
		}
	}
	return false
}
