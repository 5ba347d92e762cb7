package worker

// This file decides how many jobs a worker fetches beyond its free slots.
//
// Fetching ahead makes fast handlers many times faster, because they share a round trip to the server. With slow handlers
// it only keeps jobs away from other workers. So by default the number follows the measured time of the handlers, and a
// job that has to wait after all is released.

import (
	"slices"
	"time"
)

const (
	// AdaptivePrefetch is the value of the prefetch option when the program has not set a number.
	AdaptivePrefetch = -1
	// The worker fetches ahead what it can start within prefetchWindow, and at most prefetchMax jobs.
	prefetchWindow = 5 * time.Millisecond
	prefetchMax    = 100
	// slowHandlerTime is what the worker assumes until it has measured its handlers. Longer times count as this much, so
	// that one slow job does not stop the prefetching for long.
	slowHandlerTime = 20 * time.Millisecond
	// prefetchWaitMax is how long a job may wait for a slot before it is released.
	prefetchWaitMax = 250 * time.Millisecond
	// startNowMemory is how long nothing is fetched ahead after a job that had to start at once.
	startNowMemory = time.Minute
	// freeSlotInterval is how long fetches may go without offering a free slot.
	freeSlotInterval = time.Second
)

// prefetcher is guarded by its worker's mutex.
type prefetcher struct {
	fixed       int // or adaptivePrefetch
	slots       int
	handlerTime time.Duration // an exponential moving average
	pausedUntil time.Time
	freeSlotAt  time.Time
	isWatching  bool // a timer will look for jobs that have waited too long
}

func newPrefetcher(o Options) prefetcher {
	return prefetcher{fixed: o.Prefetch, slots: o.Concurrency, handlerTime: slowHandlerTime}
}

// count returns how many jobs may wait for a slot.
func (p *prefetcher) count() int {
	if time.Now().Before(p.pausedUntil) {
		return 0
	}
	if p.fixed != AdaptivePrefetch {
		return p.fixed
	}
	perSlot := min(prefetchMax, prefetchWindow/max(p.handlerTime, 1))
	return min(prefetchMax, p.slots*int(perSlot))
}

// countForPoll is count for a fetch that may wait. By the time its jobs arrive, the measurements may be old, and other
// workers may be waiting, too.
func (p *prefetcher) countForPoll() int {
	if p.fixed == AdaptivePrefetch {
		return 0
	}
	return p.count()
}

// allowsFetch now and then lets the waiting jobs run out. Some jobs are only given to a free slot, such as those on their
// last attempt, and a worker that always has jobs in reserve would never get them.
func (p *prefetcher) allowsFetch(freeSlots int) bool {
	if freeSlots > 0 {
		p.freeSlotAt = time.Now()
	}
	return freeSlots > 0 || p.fixed != AdaptivePrefetch || time.Since(p.freeSlotAt) < freeSlotInterval
}

func (p *prefetcher) measured(handlerTime time.Duration) {
	p.handlerTime += (min(handlerTime, slowHandlerTime) - p.handlerTime) / 8
}

func (p *prefetcher) sawStartNow(now time.Time) { p.pausedUntil = now.Add(startNowMemory) }

// watchPrefetched makes sure that a timer runs while jobs wait for a slot. A fixed number of prefetched jobs is meant to
// wait. The caller holds w.mu.
func (w *Worker) watchPrefetched() {
	if w.prefetch.isWatching || w.prefetch.fixed != AdaptivePrefetch || w.running+len(w.ready) <= w.o.Concurrency ||
		len(w.ready) == 0 {
		return
	}
	w.prefetch.isWatching = true
	oldest := slices.MinFunc(w.ready, func(a, b *Job) int { return a.FetchedAt.Compare(b.FetchedAt) })
	time.AfterFunc(prefetchWaitMax-time.Since(oldest.FetchedAt), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.ready = slices.DeleteFunc(w.ready, func(j *Job) bool {
			if time.Since(j.FetchedAt) < prefetchWaitMax {
				return false
			}
			w.prefetch.handlerTime = slowHandlerTime
			w.releaseUnstarted(j)
			return true
		})
		w.prefetch.isWatching = false
		w.watchPrefetched()
	})
}

// releaseUnstarted returns jobs to the server that no handler has seen. The caller holds w.mu.
func (w *Worker) releaseUnstarted(jobs ...*Job) {
	for _, j := range jobs {
		w.settle(j, Ending{Report: j.Attempt.ReleaseUnstarted})
	}
}
