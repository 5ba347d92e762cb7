package corvo

// This file has a worker's life from Run to its shutdown. The other parts of a worker are:
//
//   - worker_loop.go, which fetches jobs and acknowledges them
//   - queue_order.go, which decides which queue a fetch tries first
//   - prefetch.go, which decides how many jobs are fetched ahead
//   - slots.go, which runs handlers
//   - attempt.go, which turns what a handler returns into a report to the server
//   - execution.go, which runs handlers with durable steps
//   - output_writer.go, which sends what handlers write to their job's output
//   - heartbeats.go, which renews leases
//   - lease_watch.go, which learns of cancelled jobs between two heartbeats

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	// graceTime is how long handlers have to store a last checkpoint after the shutdown has cancelled them.
	graceTime = 2 * time.Second
	// lastReleaseTime is how long the worker then tries to release the jobs of handlers that still run.
	lastReleaseTime = 2 * time.Second
)

// Worker fetches jobs and runs your handlers for them. Register handlers with [Handle], and then call [Worker.Run].
//
// A worker reconnects automatically after a server restart, an outage or a leader change. A job can run more than once,
// for example after a crash, so make your handlers idempotent.
type Worker struct {
	client     *Client
	o          workerOptions
	schedules  []*corvov1.PutScheduleRequest // of all handlers, fixed once Run has begun
	middleware []func(HandlerFunc) HandlerFunc
	health     *health

	stepCache    stepCache
	stepUpdates  batcher[*corvov1.StepUpdate, *corvov1.StepUpdateResult]
	outputChunks batcher[*corvov1.OutputChunk, *corvov1.OutputChunkResult]

	stopping context.Context // ends when the shutdown begins
	stop     context.CancelFunc
	// isStoppedByProgram is true once the program has called Stop, as opposed to a signal or an operator.
	isStoppedByProgram atomic.Bool
	over               context.Context // ends when Run has nothing more to tell the server
	values             context.Context // has the values of Run's context, for handlers
	tasks              sync.WaitGroup  // all goroutines of Run except those of handlers
	// wake notifies the loop, and drained notifies the shutdown. See changed.
	wake, drained notifier
	// fetched wakes the lease watch, which uses leasesChanged to ask for an early heartbeat.
	fetched, leasesChanged notifier

	mu       sync.Mutex
	handlers map[string]*handler
	queues   queueOrder
	hasRun   bool
	isClosed bool   // no more tasks can start
	failure  error  // is what Run returns
	order    string // of an operator
	// held has all leased jobs until the server has confirmed their outcome.
	held map[string]*Delivery
	loopState
	slotState
	prefetch prefetcher
}

// NewWorker returns a worker that uses the client to fetch jobs. It does nothing until you call [Worker.Run].
func NewWorker(client *Client, options ...WorkerOption) *Worker {
	w := &Worker{
		client: client, o: defaultWorkerOptions(), handlers: make(map[string]*handler), held: make(map[string]*Delivery),
		wake: newNotifier(), drained: newNotifier(), fetched: newNotifier(), leasesChanged: newNotifier(), health: newHealth(),
	}
	for _, option := range options {
		option.applyToWorker(&w.o)
	}
	w.prefetch, w.queues = newPrefetcher(w.o), newQueueOrder(w.o.strict)
	w.stopping, w.stop = context.WithCancel(context.Background())
	w.over = context.Background() // corvotest runs handlers without Run
	w.stepUpdates.send, w.stepUpdates.inFlightMax = w.sendStepUpdates, 2
	w.outputChunks.send, w.outputChunks.inFlightMax = w.sendOutputChunks, 2
	return w
}

// Client returns the client that was given to [NewWorker].
func (w *Worker) Client() *Client { return w.client }

// Use adds middleware that wraps every handler, for example for logging or metrics. The middleware that you add first
// is the outermost. Call it before Run.
func (w *Worker) Use(middleware ...func(next HandlerFunc) HandlerFunc) {
	w.middleware = append(w.middleware, middleware...)
}

// handlerFor returns the queue's own handler, or else that of the longest matching pattern. The caller holds w.mu.
func (w *Worker) handlerFor(queue string) *handler {
	if h := w.handlers[queue]; h != nil {
		return h
	}
	return w.handlers[w.queues.patternFor(queue)]
}

// handle adds the handler for a queue or a pattern.
func (w *Worker) handle(queue string, h *handler) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.handlers[queue] != nil {
		panic(fmt.Sprintf("corvo: queue %q already has a handler", queue))
	}
	if h.weight > 0 && w.o.strict {
		panic(fmt.Sprintf("corvo: queue %q has WithWeight, which WithStrictOrder would ignore; remove one of them", queue))
	}
	if len(w.handlers) == 10_000 {
		panic("corvo: a worker can have at most 10,000 handlers; use HandlePattern for related queues")
	}
	w.addSchedules(queue, h, w.hasRun)
	w.handlers[queue] = h
	w.queues.add(queue, h.weight)
	// A long poll in flight does not know the new queue, so the next one must not wait for it. Cancelling it could lose a
	// job that the server is just sending.
	w.fetching = nil
	w.changed()
}

// Run processes jobs until the context is cancelled, you call Stop, or the process gets SIGTERM or SIGINT. The worker
// then shuts down gracefully: it releases the jobs that have not started and waits for the running jobs, and Run
// returns nil. See [WithShutdownTimeout] and [WithShutdownSignals].
//
// Run returns an error if the client is closed, or if the server rejects the worker permanently, for example because of
// an invalid API key. It keeps running during a server outage.
//
// You can call Run only once. It leaves no goroutines behind, except for handlers that ignore their cancelled context.
func (w *Worker) Run(ctx context.Context) error {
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
	w.values = context.WithoutCancel(ctx)
	over, end := context.WithCancel(w.values)
	defer end()
	w.over = over
	if err := w.serveHealth(); err != nil {
		return err
	}
	if w.o.shutdownSignals {
		defer w.watchSignals(ctx)()
	}
	polls, endPolls := context.WithCancel(over)
	defer endPolls()
	w.task(func() { w.loop(polls) })
	w.task(func() { w.heartbeats(over) })
	w.task(func() { w.watchLeases(over) })
	w.task(w.declareSchedules)

	select {
	case <-w.stopping.Done():
	case <-ctx.Done():
	case <-w.client.life.Done():
		w.abort(contextError(w.client.life))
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
func (w *Worker) Stop() {
	w.isStoppedByProgram.Store(true)
	w.stop()
}

// abort begins the shutdown because of an error that Run will return, unless the shutdown has already begun.
func (w *Worker) abort(err *Error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopping.Err() == nil {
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
	if w.waitUntilDrained(w.o.shutdownTimeout) {
		return
	}
	for _, d := range w.heldJobs(stateRunning) {
		w.emit(WorkerEvent{Type: EventGivenUp, Job: d, Err: Shutdown})
		d.end(shuttingDown())
	}
	if w.waitUntilDrained(graceTime) {
		return
	}
	w.mu.Lock()
	for _, d := range w.held {
		if d.state == stateRunning {
			w.settle(d, endingOf(d, d.shutdownOutcome())) // whatever the handler still returns does not count
		}
	}
	w.abandoned = w.running
	w.mu.Unlock()
	w.waitUntilDrained(lastReleaseTime)
}

func shuttingDown() *Error {
	return &Error{Reason: Shutdown, Code: "aborted", Message: "the worker is shutting down"}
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

func (w *Worker) heldJobs(state deliveryState) (jobs []*Delivery) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range w.held {
		if d.state == state {
			jobs = append(jobs, d)
		}
	}
	return jobs
}

// changed wakes the goroutines that wait for a change of the worker's state.
func (w *Worker) changed() {
	w.wake.notify()
	w.drained.notify()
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
	w.tasks.Add(1)
	go func() {
		defer w.tasks.Done()
		do()
	}()
}

// forget removes jobs whose outcome the server knows, or that no longer belong to this worker.
func (w *Worker) forget(jobs ...*Delivery) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range jobs {
		if w.held[d.ID] == d { // not a later delivery of the same job
			delete(w.held, d.ID)
		}
	}
	w.changed()
}

func (w *Worker) emit(event WorkerEvent) {
	if w.o.health != "" {
		w.health.count(event)
	}
	if w.o.onEvent == nil {
		return
	}
	if err := recoverPanic(func() error { w.o.onEvent(event); return nil }); err != nil {
		slog.Error("corvo: the WithOnEvent callback panicked", "error", err, "stack", backtrace(err))
	}
}

// notifier wakes one goroutine. Notifications that arrive while that goroutine is busy are merged into one.
type notifier chan struct{}

func newNotifier() notifier { return make(notifier, 1) }

func (b notifier) notify() {
	select {
	case b <- struct{}{}:
	default:
	}
}
