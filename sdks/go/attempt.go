package corvo

// This file calls a handler, and turns what it returns into a report to the server.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/steps"
	"corvo.dev/corvo/internal/transport"
	"corvo.dev/corvo/internal/worker"
	"google.golang.org/protobuf/proto"
)

// attempt is the [worker.Attempt] and the [steps.Host] of a delivery. It keeps their methods out of the public type.
type attempt struct{ *Delivery }

// acceptFor returns the function that creates the deliveries for a handler, which is nil for a queue without one.
func (w *Worker) acceptFor(h *handler) worker.Accept {
	return func(job *corvov1.FetchBatchJob) *worker.Job {
		d := newDelivery(w.client, job)
		d.worker, d.handler, d.leased.Attempt = w, h, attempt{d}
		return &d.leased
	}
}

func (a attempt) Run(ctx context.Context) {
	w, d, startedAt := a.worker, a.Delivery, time.Now()
	if d.handler != nil && d.handler.timeout > 0 {
		defer time.AfterFunc(d.handler.timeout, func() { a.askToStop(timeoutError("the handler", d.handler.timeout)) }).Stop()
	}
	if d.TimeLimit > 0 { // the server asks too, but only in the response to a heartbeat
		defer time.AfterFunc(d.TimeLimit-startedAt.Sub(d.leased.FetchedAt), func() { a.askToStop(d.timeLimitError()) }).Stop()
	}
	err := steps.ErrGoexit
	defer func() { // also runs after runtime.Goexit
		ack, o := endingOf(d, d.afterHandler(err))
		if ack != nil && w.client.hasCodec() {
			ack, o = d.encoded(ack)
		}
		d.leased.Cancel(nil)
		w.inner.Returned(&d.leased, d.report(ack, o), time.Since(startedAt), err == steps.ErrGoexit)
	}()
	if problem := d.decode(ctx); problem != nil {
		err = problem
		return
	}
	w.emit(WorkerEvent{Type: EventStarted, Job: d})
	err = w.execute(ctx, d)
}

// encoded applies the codec to an acknowledgement. Another attempt would repeat the handler's work, so a failure is retried
// while the lease lasts.
func (d *Delivery) encoded(ack *corvov1.AckBatchItem) (*corvov1.AckBatchItem, *outcome) {
	w := d.worker
	for failures := 0; ; failures++ {
		err := w.client.conn.Encode(w.inner.Over, ack)
		if err == nil {
			return ack, nil
		}
		d.mu.Lock()
		isLost := d.lostBy != nil
		d.mu.Unlock()
		if isLost || !core.MayEncodeLater(err) || !w.inner.RetryLater(w.inner.Over, "codec", transport.ToError(w.inner.Over, err), failures) {
			return nil, &outcome{kind: outcomeFail, cause: err}
		}
	}
}

func (a attempt) IsAcknowledged() bool { return a.isAcknowledged() }

func (a attempt) Renewed(said *corvov1.HeartbeatJobResponse) {
	result := heartbeatResultOf(said)
	a.renewed(result)
	switch e := a.execution.Load(); {
	case result.Stop == stopAtTimeLimit:
		a.askToStop(a.timeLimitError())
	case result.Stop != "":
		a.askToStop(&Error{Reason: LeaseLost, Code: "aborted", Message: "the job was " + result.Stop})
	case result.Lost:
		a.Lose()
	case e != nil:
		e.Notice(said.StepsCursor)
	}
}

// askToStop cancels the handler's context. The job keeps its lease, and what the handler returns in time is reported as usual.
func (a attempt) askToStop(reason *Error) {
	w := a.worker
	if !w.inner.AskToStop(&a.leased) || !a.end(reason) {
		return
	}
	w.inner.WatchStuck(&a.leased, reason)
	w.emit(WorkerEvent{Type: EventAskedToStop, Job: a.Delivery, Err: reason})
}

func (a attempt) GiveUp() {
	a.worker.emit(WorkerEvent{Type: EventGivenUp, Job: a.Delivery, Err: Shutdown})
	a.end(shuttingDown())
}

func (a attempt) CutOff() worker.Ending { return a.report(endingOf(a.Delivery, a.shutdownOutcome())) }

func (a attempt) Abandon() worker.Ending {
	var err error
	if reason := a.interruption(); reason != nil {
		err = a.worker.applyOnError(a.Delivery, reason)
	} else {
		_, err = a.haltOfSteps()
	}
	a.forfeit(leaseLost())
	return a.report(endingOf(a.Delivery, err))
}

func (a attempt) ReleaseUnstarted() {
	a.worker.release(a.Delivery, &outcome{kind: outcomeRelease, isUnstarted: true})
}

// FailResult deals with an acknowledgement that the server has rejected. The work is done, so it first tries without the result.
func (a attempt) FailResult(ack *corvov1.AckBatchItem, why string, isInvalid bool) {
	o := &outcome{kind: outcomeFail, cause: errors.New("the result was rejected: " + why)}
	if isInvalid && (ack.ResultJson != "" || len(ack.Artifacts) > 0) {
		ack = proto.CloneOf(ack)
		ack.ResultJson, ack.Artifacts, ack.ResultError = "", nil, fit(why)
		a.warnOfResult(why)
		a.worker.inner.Settle(&a.leased, worker.Ending{Ack: ack})
		return
	}
	if isInvalid { // another attempt would repeat the handler's work and fail in the same way
		o.kind = outcomeBroken
	}
	a.worker.fail(a.Delivery, o)
}

// Lose stops the work on a job that no longer belongs to this worker. If the job has finished, the report of its outcome
// finds that out by itself.
func (a attempt) Lose() { a.loseBecause(leaseLost()) }

func (a attempt) loseBecause(reason *Error) {
	if e := a.execution.Load(); a.isAcknowledged() || (e != nil && e.IsEndingLease()) {
		return
	}
	if a.worker.inner.Drop(&a.leased) {
		a.forfeit(reason)
		a.worker.inner.WatchStuck(&a.leased, reason)
		a.leave(WorkerEvent{Type: EventLeaseLost, Err: reason})
	}
}

// forfeit cancels the handler of a job whose lease is over, and makes its further reports fail.
func (d *Delivery) forfeit(reason *Error) {
	d.mu.Lock()
	d.lostBy = reason
	d.mu.Unlock()
	if e := d.execution.Load(); e != nil {
		e.Lose()
	}
	d.end(reason)
}

// leave forgets a job that has nothing more to report, and says why.
func (a attempt) leave(event WorkerEvent) {
	event.Job = a.Delivery
	a.worker.inner.Forget(&a.leased)
	a.worker.emit(event)
}

func (a attempt) Suspended() {
	if a.worker.inner.Drop(&a.leased) {
		a.leave(WorkerEvent{Type: EventSuspended})
	}
}

func (a attempt) Parked(mistake error) {
	if a.worker.inner.Drop(&a.leased) {
		a.leave(WorkerEvent{Type: EventFailed, Err: mistake, State: StateParked})
	}
}

func (a attempt) Unwinding()                      { a.worker.inner.WatchStuck(&a.leased, ErrInterrupted) }
func (a attempt) FlushOutput(ctx context.Context) { a.leased.FlushOutput(ctx) }

func (a attempt) LimitReports() []*corvov1.LimitReport {
	reports, _ := encodeLimitReports(a.limitReports(completed)) // Charge has checked them
	return reports
}

func (d *Delivery) hasTimeLimit() bool {
	return d.TimeLimit > 0 || (d.handler != nil && d.handler.timeout > 0)
}

// execute calls a job's handler, after reading its steps if it has any.
func (w *Worker) execute(ctx context.Context, d *Delivery) error {
	if d.hasTimeLimit() {
		ctx = timedContext{ctx}
	}
	d.handlerContext = ctx
	if d.stepsCursor != "" && !d.addExecution().Start() {
		return ErrInterrupted
	}
	return w.callHandler(context.WithValue(ctx, scopeKey{}, &scope{job: d}), d)
}

func (d *Delivery) addExecution() *steps.Execution {
	e := d.worker.steps.NewExecution(steps.Job{
		ID: d.ID, Fence: d.Fence, Cursor: d.stepsCursor, Context: d.handlerContext, Cancel: d.leased.Cancel, Host: attempt{d},
		HasTimeLimit: d.hasTimeLimit(),
	})
	if d.spans != nil {
		e.Trace(d.spans)
	}
	d.execution.Store(e)
	return e
}

// ensureExecution returns the execution for a step's call. A job without records gets one at its first call.
func (d *Delivery) ensureExecution(step string) (*steps.Execution, error) {
	d.mu.Lock()
	e := d.execution.Load()
	isNew := e == nil && !d.hasReturned && !d.isTrial
	if isNew {
		e = d.addExecution()
	} else if d.isTrial {
		d.needsServer = fmt.Errorf("corvotest: the handler has called the step %q, and steps need a server; run it with corvotest.Start", step)
	}
	needsServer := d.needsServer
	d.mu.Unlock()
	if e == nil {
		return nil, cmp.Or(needsServer, fmt.Errorf("corvo: step %q was called after its handler had returned; use corvo.All instead of goroutines", step))
	}
	if isNew {
		e.Start()
	}
	return e, nil
}

// afterHandler waits until the job's steps are recorded, and returns the error with which the attempt ends.
func (d *Delivery) afterHandler(returned error) error {
	d.mu.Lock()
	d.hasReturned = true
	d.mu.Unlock()
	e := d.execution.Load()
	if e == nil {
		return returned
	}
	e.End(returned)
	if hasHalted, err := d.haltOfSteps(); hasHalted {
		return err
	}
	return returned
}

// haltOfSteps returns how the attempt ends if its execution has stopped, whatever the handler returns.
func (d *Delivery) haltOfSteps() (hasHalted bool, _ error) {
	hasRun, halt := d.execution.Load().Halt()
	switch {
	case halt != ErrInterrupted:
		return halt != nil, halt
	case d.endedBy(Timeout) && !hasRun: // a release would run into the same limit for ever
		return true, d.interruption()
	}
	return true, Release()
}

// callHandler calls the handler with its middleware, and maps its error to an outcome.
func (w *Worker) callHandler(ctx context.Context, d *Delivery) error {
	if d.handler == nil {
		return fmt.Errorf("this worker has no handler for queue %q; add one with corvo.Handle", d.Queue)
	}
	if len(w.middleware) == 0 {
		return w.applyOnError(d, recoverPanic(func() error { return withTimeoutCause(ctx, d.unlessShutDown(d.handler.do(ctx, d))) }))
	}
	kept := &keptHandler{do: d.handler.do, err: errHandlerSkipped}
	err := recoverPanic(func() error {
		do := kept.call
		for _, wrap := range slices.Backward(w.middleware) {
			do = wrap(do)
		}
		return do(ctx, d)
	})
	own := kept.await()
	if d.endedBy(Shutdown) && own != errHandlerSkipped && isPlainError(own) { // middleware has seen the error, but cannot replace it
		return shuttingDown()
	}
	err = w.applyOnError(d, cmp.Or(err, own))
	if e := d.execution.Load(); e != nil && own == errHandlerSkipped && outcomeOf(err).rank() == 0 { // the job comes back
		e.Skip(err)
	}
	return err
}

// unlessShutDown returns a handler's error. It replaces nil if a shutdown has told the handler to stop, because the
// handler may then have left its work unfinished.
func (d *Delivery) unlessShutDown(err error) error {
	if err != nil || d.handlerContext.Err() == nil || d.isAcknowledged() {
		return err
	}
	if cause := context.Cause(d.handlerContext); errors.Is(cause, Shutdown) {
		return cause
	}
	return nil
}

// keptHandler remembers how a handler has ended, so that middleware cannot drop that by accident.
type keptHandler struct {
	do HandlerFunc

	mu     sync.Mutex // is held while the handler runs
	err    error
	isOver bool
}

var (
	errHandlerSkipped = errors.New("middleware has returned nil without calling the handler; to skip a job, return corvo.Cancel")
	errHandlerLeft    = errors.New("the handler has panicked, and middleware has dropped the panic")
)

func (k *keptHandler) call(ctx context.Context, d *Delivery) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.isOver {
		return errors.New("corvo: middleware has called the handler after returning, so the handler did not run")
	}
	if spans, ok := ctx.Value(steps.SpansKey{}).(steps.Spans); ok {
		d.spans = spans
		if e := d.execution.Load(); e != nil {
			e.Trace(spans)
		}
	}
	k.err = errHandlerLeft
	err := d.unlessShutDown(k.do(ctx, d))
	k.err = recoverPanic(func() error { return withTimeoutCause(ctx, err) })
	return k.err
}

// await waits for a handler that middleware has left running, and returns the error of its latest call.
func (k *keptHandler) await() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isOver = true
	return k.err
}

// withTimeoutCause makes the error of code that has run into a time limit name that limit.
func withTimeoutCause(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); errors.Is(cause, Timeout) && isPlainError(err) && !errors.Is(err, cause) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// applyOnError lets the functions of [WithOnError] turn an error into an outcome, unless a shutdown may have caused it.
func (w *Worker) applyOnError(d *Delivery, err error) error {
	if !isPlainError(err) || d.endedBy(Shutdown) {
		return err
	}
	for _, onError := range []func(error) error{cmp.Or(d.handler, new(handler)).onError, w.o.onError} {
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

func timeoutError(what string, limit time.Duration) *Error {
	message := fmt.Sprintf("%s did not finish within its time limit of %v", what, limit)
	return core.CausedBy(context.DeadlineExceeded, Error{Reason: Timeout, Code: "deadline_exceeded", Message: message})
}

func (d *Delivery) timeLimitError() *Error { return timeoutError("the job", d.TimeLimit) }

// timedContext is the context of a handler with a time limit. It reports no deadline, because a deadline would replace the
// timeouts of the client's calls, and steps reject it.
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
			return nil, &outcome{kind: outcomeBroken, cause: err}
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
	d.mu.Lock()
	hasCheckpoint := d.checkpoint != ""
	d.mu.Unlock()
	if d.MaxAttempts > 1 || hasCheckpoint || d.stepsCursor != "" || d.hasSavedCheckpoint.Load() || d.execution.Load() != nil {
		return &outcome{kind: outcomeRelease}
	}
	const message = "the worker shut down before the handler finished, and a job with a single attempt is not started again; " +
		"raise WithShutdownTimeout or WithMaxAttempts"
	return &outcome{kind: outcomeBroken, cause: &Error{Reason: Shutdown, Code: "aborted", Message: message}}
}

// report returns how the worker tells the server of an ending.
func (d *Delivery) report(ack *corvov1.AckBatchItem, o *outcome) worker.Ending {
	if ack != nil {
		return worker.Ending{Ack: ack}
	}
	return worker.Ending{Report: func() {
		switch w := d.worker; {
		case o == nil:
			attempt{d}.leave(WorkerEvent{Type: EventAcked})
		case w.handBack(d, o):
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
		Fence: d.Fence, Checkpoint: o.iteration.Checkpoint, Usage: o.iteration.Usage,
		HoldReason: core.ValidText(o.reason), Limits: d.limitReports(o),
	}
	d.mu.Lock()
	result, resultError := d.result, d.resultError
	if o.kind == outcomeComplete {
		options.Artifacts, options.ExitChain = d.artifacts, d.exitsChain
	} else {
		options.AgentStatus = string(o.kind)
	}
	d.mu.Unlock()
	err = recoverPanic(func() (err error) { // MarshalJSON of a checkpoint is the program's code
		item, err = ackItem(d.ID, options)
		return err
	})
	if err != nil {
		return nil, err
	}
	if o.iteration.Result != nil {
		result, resultError = encodeResult(o.iteration.Result)
	}
	d.warnOfResult(resultError)
	item.ResultJson, item.ResultError = result, resultError
	return item, nil
}

// fail reports a failed attempt, and keeps retrying during an outage.
func (w *Worker) fail(d *Delivery, o *outcome) {
	options := FailOptions{Fence: d.Fence, Backtrace: backtrace(o.cause), Final: o.isFinal(), Limits: d.limitReports(o)}
	if o.kind == outcomeRetry {
		options.RetryAfter = &o.delay
	}
	request, err := failRequest(d.ID, o.Error(), options)
	if err != nil { // the delay is out of range
		options.RetryAfter = nil
		request, _ = failRequest(d.ID, fmt.Sprintf("%v: %v", err, o), options)
	}
	if o.failure != "" {
		request.Reason = corvov1.FailureReason(corvov1.FailureReason_value["FAILURE_REASON_"+strings.ToUpper(string(o.failure))])
		request.FailedSteps = failedStepsIn(o.cause)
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
	d.isTrial = true
	ctx, d.leased.Cancel = context.WithCancelCause(ctx)
	defer d.leased.Cancel(nil)
	if h.timeout > 0 {
		defer time.AfterFunc(h.timeout, func() { d.end(timeoutError("the handler", h.timeout)) }).Stop()
	}
	if d.TimeLimit > 0 {
		defer time.AfterFunc(d.TimeLimit, func() { d.end(d.timeLimitError()) }).Stop()
	}
	err := w.execute(ctx, d)
	d.leased.CloseOutput()
	d.leased.FlushOutput(w.inner.Over)
	if d.needsServer != nil {
		return worker.Trial{Err: d.needsServer}
	}
	o := d.checkedOutcome(err)
	if o.kind == outcomeFail {
		err = o.cause
	}
	trial := worker.Trial{Outcome: string(o.kind), Err: err, Delay: o.delay, Limit: o.limit}
	if o.isFinal() {
		trial.Outcome = string(outcomeDiscard)
	}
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
