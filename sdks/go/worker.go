package corvo

// This file defines [Worker]. The package internal/worker fetches its jobs and keeps their leases, and attempt.go calls the
// handlers.

import (
	"cmp"
	"context"
	"log/slog"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/steps"
	"corvo.dev/corvo/internal/worker"
)

// Worker fetches jobs and runs your handlers for them. Register handlers with [Handle], and then call [Worker.Run]
// or [Worker.RunUntilSignal].
//
// A worker reconnects automatically after a server restart, an outage or a leader change. A job can run more than once,
// for example after a crash, so make your handlers idempotent.
type Worker struct {
	client     *Client
	o          workerOptions
	inner      *worker.Worker
	schedules  []*corvov1.PutScheduleRequest // of all handlers, fixed once Run has begun
	middleware []func(HandlerFunc) HandlerFunc
	steps      *steps.Link
	forCorvotest
}

type forCorvotest = core.Private[worker.Shared]

// NewWorker returns a worker that uses the client to fetch jobs. It does nothing until you call [Worker.Run].
func NewWorker(client *Client, options ...WorkerOption) *Worker {
	w := &Worker{client: client, o: defaultWorkerOptions()}
	for _, option := range options {
		option.applyToWorker(&w.o)
	}
	conn := cmp.Or(client, new(Client)).conn // only Run needs a client
	w.inner = worker.New(conn, w.o.Options, w.acceptFor(nil), w.emitInternal)
	w.steps = steps.NewLink(conn, w.inner)
	w.forCorvotest = core.Hide(worker.Shared{Worker: w.inner, Try: w.try})
	return w
}

// Client returns the client that was given to [NewWorker].
func (w *Worker) Client() *Client { return w.client }

// Use adds middleware that wraps every handler, for example for logging or metrics. The middleware that you add first
// is the outermost. Call it before Run.
//
// Middleware can replace the handler's outcome by returning another error. If it returns nil, the handler's own outcome applies,
// so a failure or a [Snooze] cannot become a success by accident. Returning nil without calling next fails the attempt. The
// worker always waits for a handler that has started.
func (w *Worker) Use(middleware ...func(next HandlerFunc) HandlerFunc) {
	w.middleware = append(w.middleware, middleware...)
}

// handle adds the handler for a queue or a pattern.
func (w *Worker) handle(queue string, h *handler) {
	w.inner.AddQueue(queue, h.weight, h.defaults, w.acceptFor(h), func(hasRun bool) { w.addSchedules(queue, h, hasRun) })
}

// Run processes jobs until the context is cancelled or you call Stop. The worker then shuts down gracefully: it releases
// the jobs that have not started and waits for the running jobs, and Run returns nil. See [WithShutdownTimeout].
//
// Run does not handle SIGTERM or SIGINT. If your application does, pass the context from [os/signal.NotifyContext], and
// wait for Run to return before you close the client or exit. A program that is only a worker can call
// [Worker.RunUntilSignal] instead.
//
// Run returns an error if the client is closed, or if the server rejects the worker permanently, for example because of
// an invalid API key. It keeps running during a server outage.
//
// You can call Run only once. It leaves no goroutines behind, except for handlers that ignore their cancelled context.
func (w *Worker) Run(ctx context.Context) error {
	return w.inner.Run(ctx, w.declareSchedules)
}

// RunUntilSignal is [Worker.Run] for a program that is only a worker. The first SIGTERM or SIGINT also shuts the worker
// down gracefully, and RunUntilSignal then returns. A second signal, at least 1 s later, ends the process at once.
//
// The first signal does not end the process, so call it from main and exit when it returns.
func (w *Worker) RunUntilSignal(ctx context.Context) error {
	unwatch := w.inner.WatchSignals()
	defer unwatch()
	return w.Run(ctx)
}

// Stop begins a graceful shutdown, and waits until the worker has stopped. If the context ends first, Stop returns its
// error and the shutdown goes on. A handler cannot wait for its own end, so with the handler's context it returns at once.
func (w *Worker) Stop(ctx context.Context) error {
	w.inner.Stop()
	if s, ok := ctx.Value(scopeKey{}).(*scope); ok && s.job.worker == w {
		return nil
	}
	return w.inner.Wait(ctx)
}

func (w *Worker) emit(event WorkerEvent) {
	w.inner.CountEvent(string(event.Type))
	if w.o.onEvent == nil {
		return
	}
	if err := recoverPanic(func() error { w.o.onEvent(event); return nil }); err != nil {
		slog.Error("corvo: the WithOnEvent callback panicked", "error", err, "stack", backtrace(err))
	}
}

func (w *Worker) emitInternal(e worker.Event) {
	event := WorkerEvent{Type: WorkerEventType(e.Type), Err: e.Err, Order: e.Order, During: e.During, RetryIn: e.RetryIn}
	if e.Job != nil {
		event.Job = e.Job.Attempt.(attempt).Delivery
	}
	w.emit(event)
}
