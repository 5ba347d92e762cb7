package corvo

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
)

// work is one attempt, from the start of the handler to what the server is told.
func (w *Worker) work(ctx context.Context, d *Delivery) {
	w.tell(WorkerEvent{Type: EventStarted, Job: d})
	if h := w.handlers[d.Queue]; h != nil && h.timeout > 0 {
		timer := time.AfterFunc(h.timeout, func() { w.expire(d, h) })
		defer timer.Stop()
	}
	var err error
	defer func() { // also after runtime.Goexit
		w.mu.Lock()
		w.running--
		running := d.state == stateRunning && !w.closed
		if running {
			d.state = stateFinished
			w.tasks.Add(1) // Run waits until the server is told
		}
		w.startReady()
		w.mu.Unlock()
		d.cancel(nil)
		if running {
			w.settle(d, outcomeOf(err))
			w.tasks.Done()
		}
		w.bell.ring()
	}()
	err = errors.New("the handler ended its goroutine")
	err = w.attempt(ctx, d)
}

// attempt calls the handler with its middleware, and maps its error to an outcome.
func (w *Worker) attempt(ctx context.Context, d *Delivery) error {
	h := w.handlers[d.Queue]
	if h == nil {
		return fmt.Errorf("no handler for queue %q", d.Queue)
	}
	return w.judged(h, caught(func() error {
		do := h.do
		for i := len(w.middleware) - 1; i >= 0; i-- {
			do = w.middleware[i](do)
		}
		return do(ctx, d)
	}))
}

// judged maps an error to the outcome that the program has for it: [WithOnError].
func (w *Worker) judged(h *handler, err error) error {
	var known *outcome
	if err == nil || errors.As(err, &known) {
		return err
	}
	for _, onError := range []func(error) error{h.onError, w.o.onError} {
		if onError != nil {
			if mapped := caught(func() error { return onError(err) }); mapped != nil {
				return mapped
			}
		}
	}
	return err
}

// caught makes a panic of the program's code an error.
func caught(do func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &panicError{value, string(debug.Stack())}
		}
		if err != nil {
			err = readable(err)
		}
	}()
	return do()
}

// readable replaces an error whose methods panic, as those of a nil pointer do. Later that would end the process.
func readable(err error) (safe error) {
	defer func() {
		if recover() != nil {
			safe = fmt.Errorf("the error of type %T cannot be read; is it a nil pointer?", err)
		}
	}()
	_, _ = outcomeOf(err).Error(), backtrace(err)
	return err
}

// expire ends an attempt that takes too long. Its slot is free when the handler returns.
func (w *Worker) expire(d *Delivery, h *handler) {
	w.mu.Lock()
	running := d.state == stateRunning && !d.isAcknowledged()
	if running {
		d.state = stateFinished
	}
	w.mu.Unlock()
	if !running {
		return
	}
	reason := handlerTimeout(h.timeout)
	d.end(reason)
	w.task(func() { w.settle(d, outcomeOf(w.judged(h, reason))) })
}

func handlerTimeout(limit time.Duration) *Error {
	message := fmt.Sprintf("the handler did not finish within %v", limit)
	return &Error{Reason: Timeout, Code: "deadline_exceeded", Message: message}
}

// settle tells the server how an attempt has ended.
func (w *Worker) settle(d *Delivery, o *outcome) {
	if d.isAcknowledged() { // by a step
		w.forget(d)
		w.tell(WorkerEvent{Type: EventAcked, Job: d})
		return
	}
	if o.kind == outcomeFail && d.endedBy(Shutdown) {
		o = &outcome{kind: outcomeRelease} // the worker's end is no failure of the job
	}
	switch o.kind {
	case outcomeComplete, outcomeContinue, outcomeHold:
		w.acknowledge(d, o)
	case outcomeSnooze, outcomeCancel, outcomeRelease:
		w.release(w.over, d, o)
	default:
		w.fail(d, o)
	}
}

func (w *Worker) acknowledge(d *Delivery, o *outcome) {
	item, err := ackOf(d, o)
	if err != nil { // another attempt would repeat the handler's work, and fail in the same way
		w.fail(d, &outcome{kind: outcomeDiscard, cause: err})
		return
	}
	w.acks.add(d, item)
}

// ackOf returns what the server is told of a job that is complete, or whose iteration has ended.
func ackOf(d *Delivery, o *outcome) (*corvov1.AckBatchItem, error) {
	options := AckOptions{
		Fence: d.Fence, Result: o.iteration.Result, Checkpoint: o.iteration.Checkpoint, Usage: o.iteration.Usage,
		HoldReason: validText(o.reason),
	}
	if options.Result == nil && d.Result() != nil {
		options.Result = d.Result()
	}
	if o.kind != outcomeComplete {
		options.AgentStatus = string(o.kind)
	}
	var item *corvov1.AckBatchItem
	err := caught(func() (err error) { // MarshalJSON of a checkpoint or result is the program's code
		item, err = ackItem(d.ID, options)
		return err
	})
	if err == nil {
		err = errors.Join(storable("result", item.ResultJson), storable("checkpoint", item.CheckpointJson))
	}
	return item, err
}

// storable checks the server's limit for a result or a checkpoint.
func storable(what, text string) error {
	const bytesMax = 256 << 10
	if len(text) <= bytesMax {
		return nil
	}
	const remedy = "store it elsewhere and return a reference"
	return fmt.Errorf("the %s has %d bytes, and the limit is %d; %s", what, len(text), bytesMax, remedy)
}

// fail reports a failed attempt, however long the server is away.
func (w *Worker) fail(d *Delivery, o *outcome) {
	options := FailOptions{Fence: d.Fence, Backtrace: backtrace(o.cause), Final: o.kind == outcomeDiscard}
	if o.kind == outcomeRetry {
		options.RetryAfter = &o.delay
	}
	request, err := failRequest(d.ID, o.Error(), options)
	if err != nil { // the delay is out of range
		options.RetryAfter = nil
		request, _ = failRequest(d.ID, fmt.Sprintf("%v: %v", err, o), options)
	}
	answer, err := until(w.over, w.client, w.client.rpc.worker.Fail, request)
	w.forget(d)
	if err != nil {
		w.tell(WorkerEvent{Type: EventFailRefused, Job: d, Err: err})
		return
	}
	w.tell(WorkerEvent{Type: EventFailed, Job: d, Err: o, State: JobState(answer.Status)})
}

// release returns a job to the server, now or later, or cancels it.
func (w *Worker) release(ctx context.Context, d *Delivery, o *outcome) {
	options := ReleaseOptions{Fence: d.Fence, Delay: o.delay, Cancel: o.kind == outcomeCancel, Reason: o.reason}
	request, err := releaseRequest(d.ID, options)
	if err != nil { // the delay is out of range
		w.fail(d, outcomeOf(err))
		return
	}
	_, err = until(ctx, w.client, w.client.rpc.worker.Release, request)
	w.forget(d)
	if err != nil {
		w.tell(WorkerEvent{Type: EventReleaseRefused, Job: d, Err: err})
		return
	}
	event := EventReleased
	if o.kind == outcomeCancel {
		event = EventCancelled
	}
	w.tell(WorkerEvent{Type: event, Job: d})
}

// until makes a call until the server answers it or the context ends.
func until[Request, Response any](
	ctx context.Context, c *Client, m method[Request, Response], request *Request,
) (answer *Response, err error) {
	if err := c.prepare(any(request).(proto.Message), nil); err != nil {
		return nil, err
	}
	err = c.repeatTries(ctx, 0, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, c.o.answerTime)
		defer cancel()
		got, err := m(ctx, connect.NewRequest(request))
		if err == nil {
			answer = got.Msg
		}
		return err
	})
	return answer, err
}

// finish lets the jobs in hand end. After the time for that, their contexts end, and soon after other workers get them.
func (w *Worker) finish() {
	if w.waitIdle(w.o.shutdownTimeout) {
		return
	}
	w.mu.Lock()
	waiting, running := w.ready, []*Delivery(nil)
	w.ready = nil
	for _, d := range waiting {
		d.state = stateFinished
	}
	for _, d := range w.held {
		if d.state == stateRunning {
			running = append(running, d)
		}
	}
	w.mu.Unlock()
	for _, d := range running {
		w.tell(WorkerEvent{Type: EventGivenUp, Job: d, Err: Shutdown})
		d.end(&Error{Reason: Shutdown, Code: "aborted", Message: "the worker stops"})
	}
	w.releaseAll(waiting)
	if w.waitIdle(graceTime) {
		return
	}
	w.mu.Lock()
	stubborn := []*Delivery(nil)
	for _, d := range running {
		if d.state == stateRunning {
			d.state = stateLost // whatever the handler still returns does not count
			stubborn = append(stubborn, d)
		}
	}
	w.abandoned = w.running
	w.mu.Unlock()
	w.releaseAll(stubborn)
	w.waitIdle(lastWordsTime)
}

func (w *Worker) releaseAll(jobs []*Delivery) {
	for _, d := range jobs {
		if d.isAcknowledged() {
			w.forget(d)
			continue
		}
		w.task(func() {
			ctx, cancel := context.WithTimeout(w.over, lastWordsTime)
			defer cancel()
			w.release(ctx, d, &outcome{kind: outcomeRelease})
		})
	}
}

// waitIdle waits until all handlers have returned and the server knows the end of all jobs. It reports false if the time is
// over.
func (w *Worker) waitIdle(limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		w.mu.Lock()
		idle := len(w.held) == 0 && w.running <= w.abandoned
		w.mu.Unlock()
		if idle {
			return true
		}
		if !w.bell.waitUntil(timer.C) {
			return false
		}
	}
}
