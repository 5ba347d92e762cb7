// Package worker has the machinery behind corvo.Worker. It fetches jobs, gives them slots, keeps their leases, and
// acknowledges them. It knows a handler only as an [Attempt].
//
//   - worker.go has a worker's life from Run to its shutdown
//   - loop.go fetches jobs and acknowledges them
//   - queue_set.go tells the server which queues to fetch from
//   - prefetch.go decides how many jobs are fetched ahead
//   - slots.go runs handlers
//   - output.go sends what handlers write to their job's output
//   - heartbeats.go renews leases
//   - lease_watch.go learns of requests to stop and of changed steps between two heartbeats
package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

const (
	// GraceTime is how long handlers have to store a last checkpoint after the shutdown has cancelled them.
	GraceTime = 2 * time.Second
	// lastReleaseTime is how long the worker then tries to release the jobs of handlers that still run.
	lastReleaseTime = 2 * time.Second
)

// Options are those of corvo.NewWorker, which explains and checks them.
type Options struct {
	Concurrency     int
	Prefetch        int // or AdaptivePrefetch
	StuckGrace      time.Duration
	Lease           time.Duration
	Wait            time.Duration
	Strict          bool
	ShutdownTimeout time.Duration
	WorkerID        string
	Hostname        string
	Version         string
	Health          string
}

// Worker holds the leases of one corvo.Worker.
type Worker struct {
	// Stopping ends when the shutdown begins, and Over when Run has nothing more to tell the server.
	Stopping, Over context.Context

	client       *transport.Client
	o            Options
	emit         func(Event)
	unhandled    Accept
	health       *health
	outputChunks core.Batcher[*corvov1.OutputChunk, *corvov1.OutputChunkResult]

	stop   context.CancelFunc
	ended  chan struct{}   // is closed when Run returns
	values context.Context // has the values of Run's context, for handlers
	tasks  sync.WaitGroup  // all goroutines of Run except those of handlers
	// wake notifies the loop, and drained notifies the shutdown. See changed.
	wake, drained core.Notifier
	// fetched wakes the lease watch, which uses leasesChanged to ask for an early heartbeat.
	fetched, leasesChanged core.Notifier

	mu       sync.Mutex
	handlers map[string]Accept // by queue or pattern
	queues   queueSet
	hasRun   bool
	isClosed bool   // no more tasks can start
	failure  error  // is what Run returns
	order    string // of an operator
	// held has all leased jobs until the server has confirmed their outcome.
	held map[string]*Job
	loopState
	slotState
	prefetch prefetcher
}

// Shared is what a corvo.Worker shares with this module's tests and with package corvotest.
type Shared struct {
	*Worker
	// Try runs one attempt as for a fetched job, but does not report it to the server.
	Try func(context.Context, *corvov1.FetchBatchJob) Trial
}

// New returns a worker without queues. The function unhandled accepts a job whose queue has no handler.
func New(client *transport.Client, o Options, unhandled Accept, emit func(Event)) *Worker {
	w := &Worker{
		client: client, o: o, emit: emit, unhandled: unhandled, handlers: make(map[string]Accept), held: make(map[string]*Job),
		wake: core.NewNotifier(), drained: core.NewNotifier(), fetched: core.NewNotifier(), leasesChanged: core.NewNotifier(), health: newHealth(),
		ended: make(chan struct{}), prefetch: newPrefetcher(o), queues: queueSet{isStrict: o.Strict},
	}
	w.Stopping, w.stop = context.WithCancel(context.Background())
	w.Over = context.Background() // corvotest runs handlers without Run
	w.outputChunks.Send, w.outputChunks.InFlightMax = w.sendOutputChunks, 2
	return w
}

// newJob gives a job to its queue's own handler, or else to that of the longest matching pattern. The caller holds w.mu.
func (w *Worker) newJob(job *corvov1.FetchBatchJob, now time.Time) *Job {
	accept := w.handlers[job.Queue]
	if accept == nil {
		accept = w.handlers[w.queues.patternFor(job.Queue)]
	}
	if accept == nil {
		accept = w.unhandled
	}
	j := accept(job)
	j.worker, j.FetchedAt, j.id, j.fence, j.leaseSeconds = w, now, job.JobId, job.Fence, job.LeaseDuration
	j.usesLimits = len(job.Flow.GetLimits()) > 0
	return j
}

// Adopt prepares a job that this worker has not fetched, so that a test can run its attempt.
func (w *Worker) Adopt(job *corvov1.FetchBatchJob) *Job {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.newJob(job, time.Now())
}

// AddQueue adds a queue or a pattern. A weight of 0 means that its handler has set none. It calls prepare first, while
// Run cannot begin.
func (w *Worker) AddQueue(name string, weight int, defaults *corvov1.JobDefaults, accept Accept, prepare func(hasRun bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.handlers[name] != nil {
		panic(fmt.Sprintf("corvo: queue %q already has a handler", name))
	}
	if weight > 0 && w.o.Strict {
		panic(fmt.Sprintf("corvo: queue %q has WithWeight, which WithStrictOrder would ignore; remove one of them", name))
	}
	if len(w.handlers) == 10_000 {
		panic("corvo: a worker can have at most 10,000 handlers; use HandlePattern for related queues")
	}
	prepare(w.hasRun)
	w.handlers[name] = accept
	w.queues.add(name, weight, defaults)
	// A long poll in flight does not know the new queue, so the next one must not wait for it. Cancelling it could lose a
	// job that the server is just sending.
	w.fetching = nil
	w.changed()
}

// Run processes jobs until the worker has shut down, and returns the error given to Abort. It runs beside in a goroutine,
// which must return when Stopping ends.
func (w *Worker) Run(ctx context.Context, beside func()) error {
	w.mu.Lock()
	hasHandlers, hasRun := len(w.handlers) > 0, w.hasRun
	w.hasRun = hasRun || hasHandlers
	w.mu.Unlock()
	if !hasHandlers {
		return errors.New("corvo: the worker has no handlers; call corvo.Handle before Run")
	}
	if hasRun {
		return errors.New("corvo: a worker can run only once; create a new one with corvo.NewWorker")
	}
	defer close(w.ended)
	w.values = context.WithoutCancel(ctx)
	over, end := context.WithCancel(w.values)
	defer end()
	w.Over = over
	if err := w.serveHealth(); err != nil {
		return err
	}
	polls, endPolls := context.WithCancel(over)
	defer endPolls()
	w.task(func() { w.loop(polls) })
	w.task(func() { w.heartbeats(over) })
	w.task(func() { w.watchLeases(over) })
	w.task(beside)

	select {
	case <-w.Stopping.Done():
	case <-ctx.Done():
	case <-w.client.Life.Done():
		w.Abort(core.ContextError(w.client.Life))
	}
	w.stop()
	endPolls()
	w.drain()
	end()
	w.mu.Lock()
	w.isClosed = true
	failure := w.failure
	w.mu.Unlock()
	w.tasks.Wait()
	w.leave(ctx)
	return failure
}

// Stop begins a graceful shutdown, after which Run returns. It does not wait.
func (w *Worker) Stop() { w.stop() }

// Wait returns when Run has returned or the context ends, and at once if Run has not begun.
func (w *Worker) Wait(ctx context.Context) error {
	w.mu.Lock()
	hasRun := w.hasRun
	w.mu.Unlock()
	if !hasRun {
		return nil
	}
	select {
	case <-w.ended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Abort begins the shutdown because of an error that Run will return, unless the shutdown has already begun.
func (w *Worker) Abort(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.Stopping.Err() == nil {
		w.failure = err
		w.stop()
	}
}

// drain lets the running jobs finish. After the shutdown timeout it cancels their handlers, and soon after that it
// releases the jobs of those that have not returned.
func (w *Worker) drain() {
	w.mu.Lock()
	w.releaseUnstarted(w.ready...)
	w.ready = nil
	w.mu.Unlock()
	if w.waitUntilDrained(w.o.ShutdownTimeout) {
		return
	}
	for _, j := range w.heldJobs(stateRunning) {
		j.Attempt.GiveUp()
	}
	if w.waitUntilDrained(GraceTime) {
		return
	}
	w.mu.Lock()
	for _, j := range w.held {
		if j.state == stateRunning {
			w.settle(j, j.Attempt.CutOff()) // whatever the handler still returns does not count
		}
	}
	w.abandoned = w.running
	w.mu.Unlock()
	w.waitUntilDrained(lastReleaseTime)
}

// waitUntilDrained waits until all handlers have returned and the server knows the outcome of all jobs. It reports false
// if the time is over.
func (w *Worker) waitUntilDrained(limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		w.mu.Lock()
		isDrained := len(w.held) == 0 && w.running <= w.abandoned && w.polls == 0
		w.mu.Unlock()
		if isDrained {
			return true
		}
		select {
		case <-w.drained:
		case <-timer.C:
			return false
		}
	}
}

func (w *Worker) heldJobs(state jobState) (jobs []*Job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.held {
		if j.state == state {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// changed wakes the goroutines that wait for a change of the worker's state.
func (w *Worker) changed() {
	w.wake.Notify()
	w.drained.Notify()
}

// task runs a function in a goroutine that Run waits for. After Run, it does nothing.
func (w *Worker) task(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.taskLocked(do)
}

func (w *Worker) taskLocked(do func()) {
	if w.isClosed {
		return
	}
	w.tasks.Go(do)
}

// Forget removes jobs whose outcome the server knows, or that no longer belong to this worker.
func (w *Worker) Forget(jobs ...*Job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range jobs {
		if w.held[j.id] == j { // not a later delivery of the same job
			delete(w.held, j.id)
		}
	}
	w.changed()
}
