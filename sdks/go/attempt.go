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

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/worker"
)

// attempt is the [worker.Attempt] of a delivery. It keeps these methods out of the public type.
type attempt struct{ *Delivery }

// acceptFor returns the function that creates the deliveries for a handler, which is nil for a queue without one.
func (w *Worker) acceptFor(h *handler) worker.Accept {
	return func(job *corvov1.FetchBatchJob) *worker.Job {
		d := newDelivery(w.client, job)
		d.worker, d.handler, d.leased.Attempt = w, h, attempt{d}
		return &d.leased
	}
}

var errGoexit = errors.New("the handler called runtime.Goexit instead of returning")

func (a attempt) Run(ctx context.Context) {
	w, d, startedAt := a.worker, a.Delivery, time.Now()
	w.emit(WorkerEvent{Type: EventStarted, Job: d})
	if d.handler != nil && d.handler.timeout > 0 {
		defer time.AfterFunc(d.handler.timeout, a.expire).Stop()
	}
	if d.TimeLimit > 0 { // the server fails the attempt itself, so the worker reports nothing
		defer time.AfterFunc(d.TimeLimit-startedAt.Sub(d.leased.FetchedAt), a.Lose).Stop()
	}
	err := errGoexit
	defer func() { // also runs after runtime.Goexit
		ack, o := endingOf(d, err)
		d.endContext(o)
		w.inner.Returned(&d.leased, d.report(ack, o), time.Since(startedAt), err == errGoexit)
	}()
	err = w.execute(ctx, d)
}

func (a attempt) IsAcknowledged() bool { return a.isAcknowledged() }
func (a attempt) Lose()                { a.worker.lose(a.Delivery) }

func (a attempt) Renewed(said *corvov1.HeartbeatJobResponse) {
	result := heartbeatResultOf(said)
	a.renewed(result)
	if result.Lost {
		a.Lose()
	} else if e := a.currentExecution(); e != nil {
		e.refresh(said.StepsCursor)
	}
}

func (a attempt) expire() {
	reason := handlerTimeout(a.handler.timeout)
	a.worker.abandon(a.Delivery, reason, reason)
}

func (a attempt) GiveUp() {
	a.worker.emit(WorkerEvent{Type: EventGivenUp, Job: a.Delivery, Err: Shutdown})
	a.end(shuttingDown())
}

func (a attempt) CutOff() worker.Ending { return a.report(endingOf(a.Delivery, a.shutdownOutcome())) }

func (a attempt) ReleaseUnstarted() {
	a.worker.release(a.Delivery, &outcome{kind: outcomeRelease, isUnstarted: true})
}

// FailResult fails an attempt whose result the server has rejected. An invalid result ends the job, because another attempt
// would repeat the handler's work and fail in the same way.
func (a attempt) FailResult(why string, isInvalid bool) {
	err := errors.New("the result was rejected: " + why)
	if isInvalid {
		err = Discard(err)
	}
	a.worker.fail(a.Delivery, outcomeOf(err))
}

// abandon cancels a handler that is still running, and finishes its attempt as if it had returned err.
func (w *Worker) abandon(d *Delivery, reason *Error, err error) {
	if w.inner.Detach(&d.leased) {
		d.end(reason)
		w.inner.WatchStuck(&d.leased, reason)
		w.inner.Settle(&d.leased, d.report(endingOf(d, w.applyOnError(d, err))))
	}
}

// lose stops the work on a job that no longer belongs to this worker. If the job has finished, the report of its outcome
// finds that out by itself.
func (w *Worker) lose(d *Delivery) { w.loseBecause(d, d.lossReason()) }

func (w *Worker) loseBecause(d *Delivery, reason *Error) {
	if d.isAcknowledged() || !w.inner.Drop(&d.leased) {
		return
	}
	event := WorkerEvent{Type: EventLeaseLost, Job: d, Err: reason}
	if e := d.currentExecution(); e != nil && e.mayBeSuspended.Load() {
		event = WorkerEvent{Type: EventSuspended, Job: d}
	}
	d.end(reason)
	w.inner.WatchStuck(&d.leased, reason)
	w.inner.Forget(&d.leased)
	w.emit(event)
}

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
	return core.CausedBy(context.DeadlineExceeded, Error{Reason: Timeout, Code: "deadline_exceeded", Message: message})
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

// endingOf converts what a handler has returned to an acknowledgement, or else to a failure, a release or a cancellation.
// Both are nil if a commit has already finished the job. It may run the program's MarshalJSON methods.
func endingOf(d *Delivery, err error) (*corvov1.AckBatchItem, *outcome) {
	if d.isAcknowledged() {
		return nil, nil
	}
	o := d.checkedOutcome(err)
	switch o.kind {
	case outcomeComplete, outcomeContinue, outcomeHold:
		ack, err := ackOf(d, o)
		if err != nil { // another attempt would repeat the handler's work and fail in the same way
			return nil, &outcome{kind: outcomeDiscard, cause: err}
		}
		return ack, nil
	case outcomeFail:
		if d.endedBy(Shutdown) { // the worker's shutdown is not the job's failure
			o = d.shutdownOutcome()
		}
	}
	return nil, o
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

// report returns how the worker tells the server of an ending.
func (d *Delivery) report(ack *corvov1.AckBatchItem, o *outcome) worker.Ending {
	if ack != nil {
		return worker.Ending{Ack: ack}
	}
	return worker.Ending{Report: func() {
		switch w := d.worker; {
		case o == nil:
			w.inner.Forget(&d.leased)
			w.emit(WorkerEvent{Type: EventAcked, Job: d})
		case o.kind == outcomeSuspend:
			w.suspend(d, o)
		case o.isFailure():
			w.fail(d, o)
		default:
			w.release(d, o)
		}
	}}
}

// ackOf returns the acknowledgement of a completed job or a finished iteration.
func ackOf(d *Delivery, o *outcome) (item *corvov1.AckBatchItem, err error) {
	options := AckOptions{
		Fence: d.Fence, Result: o.iteration.Result, Checkpoint: o.iteration.Checkpoint, Usage: o.iteration.Usage,
		HoldReason: core.ValidText(o.reason), Limits: d.limitReports(o),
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
	answer, err := callUntilDone(w.inner.Over, w.client, w.client.rpc.worker.Fail, request)
	w.inner.Forget(&d.leased)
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
	_, err = callUntilDone(w.inner.Over, w.client, w.client.rpc.worker.Release, request)
	w.inner.Forget(&d.leased)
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

// try runs one attempt for corvotest.Work: as for a fetched job, but the server is not told.
func (w *Worker) try(ctx context.Context, job *corvov1.FetchBatchJob) worker.Trial {
	d := w.inner.Adopt(job).Attempt.(attempt).Delivery
	h := d.handler
	if h == nil {
		return worker.Trial{Err: errors.New(`corvo: the worker has no handler for queue "` + job.Queue + `"`)}
	}
	ctx, d.leased.Cancel = context.WithCancelCause(ctx)
	defer d.leased.Cancel(nil)
	if h.timeout > 0 {
		defer time.AfterFunc(h.timeout, func() { d.end(handlerTimeout(h.timeout)) }).Stop()
	}
	if d.TimeLimit > 0 {
		defer time.AfterFunc(d.TimeLimit, func() { d.end(d.lossReason()) }).Stop()
	}
	err := w.execute(ctx, d)
	d.leased.CloseOutput()
	d.leased.FlushOutput(w.inner.Over)
	if d.endedBy(Timeout) {
		err = d.lostError()
	}
	o := d.checkedOutcome(err)
	if o.kind == outcomeFail {
		err = o.cause
	}
	if o.kind == outcomeSuspend {
		_ = w.sendSuspension(d, o) // the fake server accepts every suspension
	}
	trial := worker.Trial{Outcome: string(o.kind), Err: err, Delay: o.delay, Limit: o.limit}
	for _, report := range d.limitReports(o) {
		if trial.Charges == nil {
			trial.Charges = make(map[string]int)
		}
		trial.Charges[report.Name] = *report.Cost
	}
	switch o.kind {
	case outcomeComplete, outcomeContinue, outcomeHold:
		if trial.Ack, err = ackOf(d, o); err != nil {
			trial.Outcome, trial.Err, trial.Ack = string(outcomeFail), err, nil
		}
	}
	return trial
}
