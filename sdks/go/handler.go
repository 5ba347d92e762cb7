package corvo

// This file registers typed handlers and their options.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
	"corvo.dev/corvo/internal/worker"
)

// HandlerFunc is a handler whose payload has not been decoded yet. Middleware wraps it (see [Worker.Use]). To write a
// handler with a typed payload, use [Handle].
type HandlerFunc func(ctx context.Context, delivery *Delivery) error

// handler is the handler of one queue, with its options.
type handler struct {
	do        HandlerFunc
	timeout   time.Duration
	weight    int // 0 if it is not set
	onError   func(error) error
	schedules []*corvov1.PutScheduleRequest
	defaults  *corvov1.JobDefaults
	hasWarned atomic.Bool // of a job without its flow
}

// HandlerOption is an option of [Handle].
type HandlerOption interface{ applyToHandler(*handler) }

type handlerOption func(*handler)

func (set handlerOption) applyToHandler(h *handler) { set(h) }

// WithHandlerTimeout sets the time limit for one attempt. After it, the handler's context is cancelled with the cause
// [Timeout]. What the handler then returns still counts, so a result completes the job. If it has not returned after
// [WithStuckGrace], the attempt fails. It panics if d is not positive. Default: no limit.
func WithHandlerTimeout(d time.Duration) HandlerOption {
	if d <= 0 {
		panic(fmt.Sprintf("corvo: WithHandlerTimeout needs a positive duration, not %v", d))
	}
	return handlerOption(func(h *handler) { h.timeout = d })
}

// WithWeight sets the queue's share of a worker that has several busy queues, 1 to 1,000. A queue with weight 3 gets three
// times as many starts as a queue with the default weight of 1. It panics if the weight is out of range, and [Handle]
// panics if the worker has [WithStrictOrder].
func WithWeight(weight int) HandlerOption {
	mustBeWithin("WithWeight", weight, 1, 1_000)
	return handlerOption(func(h *handler) { h.weight = weight })
}

// onErrorOption is the option that [WithOnError] returns. It is valid for handlers and for workers.
type onErrorOption func(error) error

// WithOnError sets a function that turns a handler's errors into outcomes, such as [Discard] for errors that a retry
// cannot fix. You can pass it to [Handle] and to [NewWorker]. The handler's function is asked first, and then the
// worker's. If both return nil, the attempt fails as usual. Neither is called for an outcome that the handler returns
// itself.
func WithOnError(outcome func(err error) error) onErrorOption { return outcome }

func (f onErrorOption) applyToHandler(h *handler)      { h.onError = f }
func (f onErrorOption) applyToWorker(o *workerOptions) { o.onError = f }

// Handle registers the handler for the jobs with payload type P. Returning nil completes the job with the result from
// [Delivery.SetResult]. Returning an error fails the attempt, unless the error is an outcome such as [Snooze]. A panic
// also fails the attempt, and so does a payload that cannot be decoded into P. Numbers that are decoded into the type
// any arrive as [json.Number], so that no digit is lost.
//
// The handler's context is cancelled when the job is cancelled or its lease expires ([LeaseLost]), after
// [WithHandlerTimeout] or [WithTimeLimit] ([Timeout]), and after [WithShutdownTimeout] ([Shutdown]). context.Cause returns
// the reason. The context has the values of the context given to [Worker.Run], but is not cancelled with it.
// After [Shutdown], returning nil counts as stopping, and only [Delivery.Commit] completes the job.
// Cancelling a job with steps lets its running functions finish, and its next step returns [ErrInterrupted].
//
// Handlers share goroutines, so a handler that calls runtime.LockOSThread must unlock the thread before it returns.
//
// You can add handlers while the worker runs. Handle panics if the queue already has a handler, or if P is a [Collector].
func Handle[P Payload](w *Worker, do func(ctx context.Context, job *Job[P]) error, options ...HandlerOption) {
	if t := reflect.TypeFor[P](); t.Implements(reflect.TypeFor[Collector]()) {
		panic(fmt.Sprintf("corvo: %v has a Collect method, so its handler gets a slice; use HandleCollected", t))
	}
	HandleQueue(w, queueOf[P](), do, options...)
}

// HandleCollected is like [Handle], for a payload type that is collected into lists. The handler gets the items in the order
// in which they were enqueued, and they succeed or fail together.
func HandleCollected[P Collector](w *Worker, do func(ctx context.Context, job *Job[[]P]) error, options ...HandlerOption) {
	h := newHandler(func(ctx context.Context, job *Job[[]P]) error {
		if len(job.Payload) > 0 {
			job.checkFlow(job.Payload[0])
		}
		return do(ctx, job)
	}, options)
	h.defaults = jobs.Defaults(definitionOf(zeroOf[P]()))
	w.handleQueue(queueOf[P](), h)
}

// HandleQueue is like [Handle], for a queue whose name is known only at run time. P can be any type that the payload
// decodes into, such as json.RawMessage.
func HandleQueue[P any](
	w *Worker, queue string, do func(ctx context.Context, job *Job[P]) error, options ...HandlerOption,
) {
	w.handleQueue(queue, newHandler(do, options))
}

func (w *Worker) handleQueue(queue string, h *handler) {
	if err := core.CheckQueue(queue); err != nil {
		panic(err.Error())
	}
	w.handle(queue, h)
}

// HandlePattern is like [HandleQueue], for all queues that match a pattern such as "thumbnails.*", including those that
// are created later. A queue's own handler in this worker takes precedence, and so does a longer pattern. It panics if
// the pattern contains no "*".
func HandlePattern[P any](
	w *Worker, pattern string, do func(ctx context.Context, job *Job[P]) error, options ...HandlerOption,
) {
	if !worker.IsPattern(pattern) {
		panic(fmt.Sprintf(`corvo: the pattern %q must contain "*", as in "thumbnails.*"`, pattern))
	}
	w.handle(pattern, newHandler(do, options))
}

func newHandler[P any](do func(ctx context.Context, job *Job[P]) error, options []HandlerOption) *handler {
	_, hasDefaults := any(zeroOf[P]()).(defaulter)
	h := &handler{do: func(ctx context.Context, delivery *Delivery) error {
		job := &Job[P]{Delivery: delivery}
		if raw, ok := any(&job.Payload).(*json.RawMessage); ok { // the server has checked it
			*raw = bytes.Clone(bytes.TrimSpace(delivery.RawPayload))
		} else if len(delivery.RawPayload) > 0 {
			if err := core.Decode(bytes.NewReader(delivery.RawPayload), &job.Payload); err != nil {
				return fmt.Errorf("cannot decode the payload: %w", err)
			}
		}
		if hasDefaults {
			delivery.checkFlow(job.Payload)
		}
		return do(ctx, job)
	}}
	h.defaults = jobs.Defaults(definitionOf(zeroOf[P]()))
	for _, option := range options {
		option.applyToHandler(h)
	}
	return h
}

// definitionOf returns the options that a payload's type gives it. It ignores their errors, because a zero value has no keys.
func definitionOf(payload any) *corvov1.EnqueueRequest {
	job := new(corvov1.EnqueueRequest)
	if item, ok := payload.(Collector); ok {
		_ = item.Collect().collect(job)
	}
	if kind, ok := payload.(defaulter); ok {
		for _, option := range kind.Defaults() {
			_ = option.applyToJob(job)
		}
	}
	return job
}

// checkFlow warns of the first job that lacks a limit or the sequence that its payload's type gives it.
func (d *Delivery) checkFlow(payload any) {
	if d.handler.hasWarned.Load() {
		return
	}
	flow, given := definitionOf(payload).Flow, cmp.Or(d.Flow, new(Flow))
	lacksFlow := flow.GetSequence() != nil && given.Sequence == nil
	for _, wanted := range flow.GetLimits() {
		lacksFlow = lacksFlow || !slices.ContainsFunc(given.Limits, func(use LimitUse) bool { return use.Name == wanted.Name })
	}
	if lacksFlow && !d.handler.hasWarned.Swap(true) {
		d.worker.emit(WorkerEvent{Type: EventFlowMissing, Job: d})
	}
}

func queueOf[P Payload]() string { return zeroOf[P]().Queue() }

// zeroOf returns a zero value of P, or a pointer to a zero value if P is a pointer type.
func zeroOf[P any]() P {
	var payload P
	if t := reflect.TypeFor[P](); t.Kind() == reflect.Pointer {
		payload = reflect.New(t.Elem()).Convert(t).Interface().(P)
	}
	return payload
}
