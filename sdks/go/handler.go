package corvo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// HandlerFunc processes one delivery. It is what middleware wraps; handlers of programs have typed payloads: see
// [Handle].
type HandlerFunc func(ctx context.Context, delivery *Delivery) error

// handler is how the jobs of a queue are done.
type handler struct {
	do        HandlerFunc
	timeout   time.Duration
	onError   func(error) error
	schedules []*corvov1.PutScheduleRequest
}

// HandlerOption is an option of [Handle].
type HandlerOption interface{ applyToHandler(*handler) }

type handlerOption func(*handler)

func (set handlerOption) applyToHandler(h *handler) { set(h) }

// WithHandlerTimeout limits the time of an attempt. After it, the handler's context ends with the cause [Timeout] and the
// attempt has failed, unless [WithOnError] has another outcome for [Timeout]. The slot is free when the handler returns,
// or after [WithStuckGrace]. It panics if d is not positive. Default: no limit.
func WithHandlerTimeout(d time.Duration) HandlerOption {
	if d <= 0 {
		panic(fmt.Sprintf("corvo: WithHandlerTimeout: must be more than 0, not %v", d))
	}
	return handlerOption(func(h *handler) { h.timeout = d })
}

// OnErrorOption is the option that [WithOnError] returns. It is valid for handlers and for workers.
type OnErrorOption func(error) error

// WithOnError sets a function that maps an error of a handler to an outcome, for example [Discard](err) for errors that
// a retry does not mend. If it returns nil, the function of the worker decides, and without one the job's back-off.
// Outcomes that the handler returns itself are not mapped.
func WithOnError(outcome func(err error) error) OnErrorOption { return outcome }

func (f OnErrorOption) applyToHandler(h *handler)      { h.onError = f }
func (f OnErrorOption) applyToWorker(o *workerOptions) { o.onError = f }

// Handle says how the jobs of a payload type are done. A handler that returns nil completes the job, with the result of
// [Delivery.SetResult]; an error fails the attempt, unless it is an outcome like [Snooze]. A panic fails the attempt with
// its stack. So does a payload that P cannot hold. Where P has the type any, numbers arrive as [json.Number], so that no
// digit is lost.
//
// The handler's context ends when the job is no longer this worker's ([LeaseLost]), after [WithHandlerTimeout]
// ([Timeout]), and when the worker's time to finish is over ([Shutdown]); context.Cause returns the reason. It inherits
// the values of the context of [Worker.Run], but not its end.
//
// Like the handlers of net/http, handlers share goroutines: one that calls runtime.LockOSThread must unlock before it returns.
//
// Like http.Handle, it panics if the queue has a handler already. A handler that is added to a running worker gets jobs at once.
func Handle[P Payload](w *Worker, do func(ctx context.Context, job *Job[P]) error, options ...HandlerOption) {
	HandleQueue(w, queueOf[P](), do, options...)
}

// HandleQueue is [Handle] for a queue whose name is known only at run time. P is any type that holds the payload, for
// example json.RawMessage.
func HandleQueue[P any](
	w *Worker, queue string, do func(ctx context.Context, job *Job[P]) error, options ...HandlerOption,
) {
	h := &handler{do: func(ctx context.Context, delivery *Delivery) error {
		job := &Job[P]{Delivery: delivery}
		if raw, ok := any(&job.Payload).(*json.RawMessage); ok { // the server has checked it
			*raw = bytes.Clone(bytes.TrimSpace(delivery.RawPayload))
		} else if len(delivery.RawPayload) > 0 {
			if err := decode(bytes.NewReader(delivery.RawPayload), &job.Payload); err != nil {
				return fmt.Errorf("payload: %w", err)
			}
		}
		return do(ctx, job)
	}}
	for _, option := range options {
		option.applyToHandler(h)
	}
	w.handle(queue, h)
}

// queueOf asks a zero value; for a pointer type, a value that it points to.
func queueOf[P Payload]() string {
	var payload P
	if t := reflect.TypeFor[P](); t.Kind() == reflect.Pointer {
		payload = reflect.New(t.Elem()).Interface().(P)
	}
	return payload.Queue()
}
