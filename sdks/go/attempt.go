package corvo

// This file calls a handler, and turns what it returns into a report to the server.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
)

// callHandler calls the handler with its middleware, and maps its error to an outcome. stepCaller looks for its name.
func (w *Worker) callHandler(ctx context.Context, d *Delivery) error {
	h := d.handler
	if h == nil {
		return fmt.Errorf("this worker has no handler for queue %q; add one with corvo.Handle", d.Queue)
	}
	var isCutOff atomic.Bool
	err := recoverPanic(func() error {
		do := func(ctx context.Context, d *Delivery) (err error) {
			err = errGoexit // stays if the handler panics
			defer func() { isCutOff.Store(d.endedBy(Shutdown) && isPlainError(err)) }()
			return h.do(ctx, d)
		}
		if d.currentRollback() != nil {
			do = withRollback(do)
		}
		for i := len(w.middleware) - 1; i >= 0; i-- {
			do = w.middleware[i](do)
		}
		return do(ctx, d)
	})
	if isCutOff.Load() { // middleware has seen the error, but cannot replace it
		return shuttingDown()
	}
	return w.applyOnError(d, err)
}

// isPlainError reports whether err is an error that leaves open what happens to the job.
func isPlainError(err error) bool {
	return err != nil && !errors.As(err, new(*outcome)) && !errors.Is(err, ErrSuspended)
}

// applyOnError lets the functions of [WithOnError] turn an error into an outcome, unless a shutdown may have caused it.
func (w *Worker) applyOnError(d *Delivery, err error) error {
	if !isPlainError(err) || isRecordedFailure(err) || d.endedBy(Shutdown) {
		return err
	}
	for _, onError := range []func(error) error{d.handler.onError, w.o.onError} {
		if onError != nil {
			if mapped := recoverPanic(func() error { return onError(err) }); mapped != nil {
				return mapped
			}
		}
	}
	return err
}

// recoverPanic calls the application's code, and returns a panic as an error.
func recoverPanic(do func() error) (err error) {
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

// readable replaces an error whose methods panic, as those of a nil pointer do, before it can crash the process.
func readable(err error) (safe error) {
	defer func() {
		if recover() != nil {
			safe = fmt.Errorf("the Error method of the returned %T panicked; check whether it is a nil pointer", err)
		}
	}()
	_, _ = outcomeOf(err).Error(), backtrace(err)
	return err
}

func handlerTimeout(limit time.Duration) *Error {
	message := fmt.Sprintf("the handler did not finish within its time limit of %v", limit)
	return &Error{Reason: Timeout, Code: "deadline_exceeded", Message: message, cause: context.DeadlineExceeded}
}

// timedContext is the context of a handler with a time limit. It reports no deadline, because a deadline would replace the
// timeouts of the client's calls, and steps that wait reject it.
type timedContext struct{ context.Context }

func (c timedContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), Timeout) {
		return context.DeadlineExceeded
	}
	return err
}

// ending is what the worker must report about an attempt. Both fields are nil if a commit has already finished the job.
type ending struct {
	ack *corvov1.AckBatchItem // for a completed job or a finished iteration
	// outcome is a failure, a release or a cancellation.
	outcome *outcome
}

// endingOf converts what a handler has returned. It may run the program's MarshalJSON methods.
func endingOf(d *Delivery, err error) ending {
	if d.isAcknowledged() {
		return ending{}
	}
	o := d.checkedOutcome(err)
	switch o.kind {
	case outcomeComplete, outcomeContinue, outcomeHold:
		ack, err := ackOf(d, o)
		if err != nil { // another attempt would repeat the handler's work and fail in the same way
			return ending{outcome: &outcome{kind: outcomeDiscard, cause: err}}
		}
		return ending{ack: ack}
	case outcomeFail:
		if d.endedBy(Shutdown) { // the worker's shutdown is not the job's failure
			o = d.shutdownOutcome()
		}
	}
	return ending{outcome: o}
}

// shutdownOutcome releases a job whose handler the shutdown has cut off. A job with a single attempt becomes dead instead
// if it would have to start from the beginning.
func (d *Delivery) shutdownOutcome() *outcome {
	if d.MaxAttempts > 1 || d.checkpoint != "" || d.stepsCursor != "" || d.hasSavedCheckpoint.Load() || d.currentExecution() != nil {
		return &outcome{kind: outcomeRelease}
	}
	const message = "the worker shut down before the handler finished, and a job with a single attempt is not started again; " +
		"raise WithShutdownTimeout or WithMaxAttempts"
	return &outcome{kind: outcomeDiscard, cause: &Error{Reason: Shutdown, Code: "aborted", Message: message}}
}

// settle starts to tell the server how an attempt has ended. The caller holds w.mu, and wakes the loop.
func (w *Worker) settle(d *Delivery, end ending) {
	d.state = stateFinished
	if d.closeOutput() { // the server accepts output only while the lease lasts
		w.taskLocked(func() {
			d.flushOutput(w.over)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.settle(d, end)
			w.changed()
		})
		return
	}
	if end.ack != nil {
		bytes := proto.Size(end.ack)
		w.acks = append(w.acks, pendingAck{d, end.ack, bytes})
		w.unackedBytes += bytes
		return
	}
	w.taskLocked(func() {
		switch o := end.outcome; {
		case o == nil:
			w.forget(d)
			w.emit(WorkerEvent{Type: EventAcked, Job: d})
		case o.kind == outcomeSuspend:
			w.suspend(d, o)
		case o.isFailure():
			w.fail(d, o)
		default:
			w.release(d, o)
		}
	})
}

// ackOf returns the acknowledgement of a completed job or a finished iteration.
func ackOf(d *Delivery, o *outcome) (item *corvov1.AckBatchItem, err error) {
	options := AckOptions{
		Fence: d.Fence, Result: o.iteration.Result, Checkpoint: o.iteration.Checkpoint, Usage: o.iteration.Usage,
		HoldReason: validText(o.reason), Limits: d.limitReports(o),
	}
	d.mu.Lock()
	result := d.result
	if o.kind == outcomeComplete {
		options.Artifacts, options.ExitChain = d.artifacts, d.exitsChain
	} else {
		options.AgentStatus = string(o.kind)
	}
	d.mu.Unlock()
	err = recoverPanic(func() (err error) { // MarshalJSON of a checkpoint or result is the program's code
		item, err = ackItem(d.ID, options)
		return err
	})
	if err != nil {
		return nil, err
	}
	item.ResultJson = cmp.Or(item.ResultJson, result)
	return item, errors.Join(storable("result", item.ResultJson), storable("checkpoint", item.CheckpointJson))
}

// storable checks the server's limit for a result or a checkpoint.
func storable(what, text string) error {
	const bytesMax = 256 << 10
	if len(text) <= bytesMax {
		return nil
	}
	const remedy = "store it elsewhere and return a reference to it"
	return fmt.Errorf("the %s has %d bytes, and the limit is %d; %s", what, len(text), bytesMax, remedy)
}

// fail reports a failed attempt, and keeps retrying during an outage.
func (w *Worker) fail(d *Delivery, o *outcome) {
	options := FailOptions{Fence: d.Fence, Backtrace: backtrace(o.cause), Final: o.kind == outcomeDiscard, Limits: d.limitReports(o)}
	if o.kind == outcomeRetry {
		options.RetryAfter = &o.delay
	}
	request, err := failRequest(d.ID, o.Error(), options)
	if err != nil { // the delay is out of range
		options.RetryAfter = nil
		request, _ = failRequest(d.ID, fmt.Sprintf("%v: %v", err, o), options)
	}
	answer, err := callUntilDone(w.over, w.client, w.client.rpc.worker.Fail, request)
	w.forget(d)
	if err != nil {
		w.emit(WorkerEvent{Type: EventFailRefused, Job: d, Err: err})
		return
	}
	w.emit(WorkerEvent{Type: EventFailed, Job: d, Err: o, State: JobState(answer.Status)})
}

// release returns a job to the server, now or later, or cancels it.
func (w *Worker) release(d *Delivery, o *outcome) {
	options := ReleaseOptions{Fence: d.Fence, Cancel: o.kind == outcomeCancel, Reason: o.reason, Limits: d.limitReports(o)}
	if o.kind == outcomeSnooze {
		options.Delay = o.delay
	}
	request, err := releaseRequest(d.ID, options, o.isUnstarted)
	if err != nil { // the delay is out of range
		w.fail(d, outcomeOf(err))
		return
	}
	request.BetweenSteps = d.isBetweenSteps()
	_, err = callUntilDone(w.over, w.client, w.client.rpc.worker.Release, request)
	w.forget(d)
	if err != nil {
		w.emit(WorkerEvent{Type: EventReleaseRefused, Job: d, Err: err})
		return
	}
	event := EventReleased
	if o.kind == outcomeCancel {
		event = EventCancelled
	}
	w.emit(WorkerEvent{Type: event, Job: d})
}

// callUntilDone retries a call until the server responds or the context is done.
func callUntilDone[Request, Response any](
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
