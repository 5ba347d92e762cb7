package corvo

// This file has the durable steps that run a function and record its result.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// StepOption is an option of [Step].
type StepOption interface{ applyToStep(*StepRun) }

type stepOption func(*StepRun)

func (set stepOption) applyToStep(s *StepRun) { set(s) }

// WithReserveUSD reserves this many US dollars in every budget that covers the job before the step's function runs, so that
// parallel jobs cannot overrun a budget. The cost from [StepRun.Usage] replaces the reservation. If the amount does not fit,
// the function does not run: the job waits or is held, or the step fails with [BudgetExceeded]. Default: no reservation.
//
// If the function reports no usage, or tokens without a cost, the whole amount is charged, even if it fails.
// Report an empty [Usage] if it cost nothing.
func WithReserveUSD(amount float64) StepOption {
	return stepOption(func(s *StepRun) { s.reserveUSD = amount })
}

// WithStepAttempts sets how many attempts the step's function has in total, 1 to 1,000, which may be more or fewer than the
// job has. After the last one, the step returns a [*StepError]. Default: as many as the job.
func WithStepAttempts(n int) StepOption {
	return stepOption(func(s *StepRun) { s.maxAttempts = &n })
}

// WithStepTimeout limits each attempt of the step's function to a positive duration. After it, the function's context is done,
// with the cause [StepTimedOut]. If the function then fails, or has not returned after [WithStuckGrace], the attempt has failed
// with that reason. A result that still arrives in time is recorded, because the action has happened. Default: no limit.
func WithStepTimeout(d time.Duration) StepOption {
	return stepOption(func(s *StepRun) { s.timeout = &d })
}

// WithUncancellableStep lets the step's function start and finish although the job has been asked to cancel. Set it for steps
// that undo work, such as a refund. A forced cancellation still stops the job, and so does cancelling the step's context.
func WithUncancellableStep() StepOption {
	return stepOption(func(s *StepRun) { s.isUncancellable = true })
}

// StepRun is the argument of a step's function. Its methods are safe for concurrent use.
type StepRun struct {
	// Name is the step's name.
	Name string
	// Key is "<job ID>/<iteration>/<name>". Pass it to other systems as an idempotency key. It is the same in every attempt, and
	// changes only if [WithFromStep] or [WithFromStart] repeats the step after it has completed or may have been undone.
	// It then has "<iteration>.<generation>".
	Key string

	call            *stepCall
	reserveUSD      float64
	maxAttempts     *int
	timeout         *time.Duration
	isUncancellable bool
	resultType      reflect.Type
	stop            context.CancelCauseFunc // cancels the function's context
	isUnreported    bool                    // the function has started, and has neither a recorded outcome nor asked for a release
	hasOutput       bool                    // the mutex of the job's output guards it

	mu       sync.Mutex
	usage    Usage
	hasUsage bool
}

// Usage adds tokens and cost to the step. They are charged when the function returns, even if it fails.
func (s *StepRun) Usage(usage Usage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasUsage = true
	s.usage.InputTokens += usage.InputTokens
	s.usage.OutputTokens += usage.OutputTokens
	s.usage.CacheCreationTokens += usage.CacheCreationTokens
	s.usage.CacheReadTokens += usage.CacheReadTokens
	s.usage.CostUSD += usage.CostUSD
	s.usage.Model, s.usage.Provider = cmp.Or(usage.Model, s.usage.Model), cmp.Or(usage.Provider, s.usage.Provider)
}

// Step runs a function and records its result, or returns the recorded result if the step has already run. Call it with the
// context of a handler. The name has 1 to 255 bytes and must be unique within the job. The result goes through JSON, and can
// be up to 256 KiB. A crash before the result is stored repeats the function, so pass [StepRun].Key to other systems.
// A result that JSON would lose, such as NaN or a struct without exported fields, fails the step with [InvalidJSON].
//
// If the function fails or panics and the step has attempts left, the attempt fails whatever the handler does next. After the
// last attempt or a [Discard], the failure is recorded and Step returns a [*StepError], which you can handle, like a
// [*CancelledError]. Return any other error from your handler. The function must not call other steps.
//
// You can run steps in parallel from several goroutines. If you cancel the context and the function then fails, Step returns
// the context's error. Once your handler goes on to another step, that function never runs again.
func Step[T any](
	ctx context.Context, name string, do func(ctx context.Context, step *StepRun) (T, error), options ...StepOption,
) (result T, err error) {
	c, err := newCall(ctx, kindRun, name)
	if err != nil {
		return result, err
	}
	step := &StepRun{Name: name, call: c, resultType: reflect.TypeFor[T]()}
	for _, option := range options {
		option.applyToStep(step)
	}
	if c.undo != nil {
		c.undo.timeout = step.timeout
	}
	err = c.start(func() *outcome {
		step.Key = c.e.stepKey(name)
		return step.run(func(ctx context.Context) (any, error) { return do(ctx, step) })
	})
	if err == nil {
		err = c.receive(func() error { return c.decode(c.decisive, &result) })
	}
	return result, err
}

type stepFunction func(context.Context) (any, error)

func (e *execution) stepKey(name string) string {
	d, iteration := e.job, 1
	if d.Agent != nil {
		iteration = max(1, d.Agent.Iteration)
	}
	prefix := fmt.Sprintf("%s/%d", d.ID, iteration)
	if generation := e.keys.generations[name]; generation > 0 {
		return fmt.Sprintf("%s.%d/%s", prefix, generation, name)
	}
	return prefix + "/" + name
}

// run calls the function if the server allows it, and records how that went. It returns an outcome if the execution must halt.
func (s *StepRun) run(do stepFunction) *outcome {
	c, e := s.call, s.call.e
	switch {
	case s.maxAttempts != nil && (*s.maxAttempts < 1 || *s.maxAttempts > 1000):
		return misuse(InvalidArgument, s.Name, fmt.Sprintf("must have 1 to 1000 attempts, not %d", *s.maxAttempts))
	case s.timeout != nil && *s.timeout <= 0:
		return misuse(InvalidArgument, s.Name, fmt.Sprintf("needs a positive timeout, not %v", *s.timeout))
	case e.job.worker.inner.Stopping.Err() != nil: // the shutdown timeout could cut a new function short
		return &outcome{kind: outcomeRelease, cause: shuttingDown()}
	}
	ctx, stop := context.WithCancelCause(c.ctx)
	s.stop = stop
	defer s.end()
	if mayRun, o := s.begin(); !mayRun {
		return o
	}
	startedAt := time.Now()
	s.isUnreported = true
	value, err := s.awaitFunction(ctx, do)
	run := &corvov1.StepOutcome{DurationMs: time.Since(startedAt).Milliseconds(), Usage: s.usageReport()}
	if err == nil {
		err = s.encode(value, run)
	}
	return s.record(run, err)
}

// named makes a write refer to this step.
func (s *StepRun) named(write *corvov1.StepWrite) *corvov1.StepWrite {
	write.Name, write.Uncancellable = s.Name, s.isUncancellable
	if s.maxAttempts != nil {
		write.MaxAttempts = uint32(*s.maxAttempts)
	}
	return s.call.placed(write)
}

// begin tells the server about the function if a crash or a cancellation would depend on that, or makes the reservation. Once
// the server has agreed, the function runs even if the execution halts, because that attempt counts.
func (s *StepRun) begin() (mayRun bool, _ *outcome) {
	e, write := s.call.e, s.named(&corvov1.StepWrite{ReserveUsd: s.reserveUSD, UndoKey: s.call.undoKey(s.Name)})
	e.mu.Lock()
	e.unfinished[s.Name] = true
	if s.reserveUSD == 0 { // a function that a budget may still reject must not delay the hold
		write.Begin = len(e.records.byName) == 0 || e.attemptsLeft <= 0 || e.records.isCancelling || s.maxAttempts != nil ||
			s.isUncancellable || write.UndoKey != "" || e.rollback != nil
		e.functions[s.Name] = s
	}
	e.mu.Unlock()
	if write.Begin || write.ReserveUsd != 0 {
		if o := e.write(s.Name, write); o != nil {
			return false, o
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	record := e.records.byName[s.Name]
	if isFinished(record) || s.call.isCancelled() || (s.reserveUSD != 0 && record.GetReservedUsd() == 0 && e.outcome != nil) {
		return false, nil
	}
	e.functions[s.Name] = s
	return true, nil
}

func (s *StepRun) end() {
	e := s.call.e
	s.stop(nil)
	hasOutcome := !s.isUnreported || isFinished(e.record(s.Name))
	e.mu.Lock()
	defer e.mu.Unlock()
	if hasOutcome {
		delete(e.unfinished, s.Name)
	}
	delete(e.functions, s.Name)
}

// isBetweenSteps reports whether the job has steps, and none of its functions has been left without an outcome.
func (d *Delivery) isBetweenSteps() bool {
	e := d.currentExecution()
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.unfinished) == 0
}

// stepTimeout is the cause with which a function's context is cancelled when its time is over.
type stepTimeout struct{ message string }

func (t *stepTimeout) Error() string { return t.message }
func (t *stepTimeout) Is(target error) bool {
	return target == StepTimedOut || target == context.DeadlineExceeded
}

// awaitFunction runs the function in a goroutine of its own, so that it can be left behind if it ignores its timeout.
func (s *StepRun) awaitFunction(ctx context.Context, do stepFunction) (any, error) {
	if s.timeout != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, *s.timeout, &stepTimeout{fmt.Sprintf("the function did not finish within %v", *s.timeout)})
		defer cancel()
	}
	var value any
	err, returned := errGoexit, make(chan struct{})
	go func() {
		defer close(returned)
		value, err = s.callFunction(ctx, do)
	}()
	select {
	case <-returned:
	case <-ctx.Done():
	}
	timeout, hasTimedOut := context.Cause(ctx).(*stepTimeout)
	var graceOver <-chan time.Time
	if hasTimedOut {
		graceOver = time.After(s.call.e.job.worker.o.StuckGrace)
	}
	select {
	case <-returned:
	case <-graceOver:
		return nil, timeout
	}
	if hasTimedOut && err != nil && outcomeOf(err).kind == outcomeFail {
		return nil, timeout
	}
	return value, err
}

// callFunction calls the application's function. stepCaller looks for its name.
func (s *StepRun) callFunction(ctx context.Context, do stepFunction) (value any, err error) {
	d := s.call.e.job
	err = recoverPanic(func() (err error) {
		value, err = do(context.WithValue(ctx, scopeKey{}, &scope{d, s}))
		return err
	})
	return value, d.worker.applyOnError(d, err)
}

func (s *StepRun) usageReport() *corvov1.UsageReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasUsage {
		return nil
	}
	return cmp.Or(s.usage.wire(), new(corvov1.UsageReport))
}

// encode puts a function's result into its outcome, or returns why the step fails instead.
func (s *StepRun) encode(value any, run *corvov1.StepOutcome) error {
	var text string
	if err := recoverPanic(func() (err error) { text, err = jsonText("result", value); return err }); err != nil {
		run.ErrorReason = string(InvalidJSON)
		return Discard(fmt.Errorf("%s: its result cannot be encoded as JSON: %w", run.ErrorReason, cmp.Or(errors.Unwrap(err), err)))
	}
	err := s.checkNewResult(text)
	if err == nil {
		run.ResultJson = text
	}
	return err
}

// record reports a function's result or error. The server decides whether an error is final.
func (s *StepRun) record(run *corvov1.StepOutcome, err error) (o *outcome) {
	c, e := s.call, s.call.e
	interruption := e.job.interruption()
	if interruption != nil && interruption.Reason == Shutdown && !isPlainError(err) {
		interruption = nil // the function has chosen its own outcome
	}
	if interruption != nil && (errors.Is(err, context.Canceled) || (interruption.Reason == Timeout && errors.Is(err, context.DeadlineExceeded))) {
		err = interruption
	}
	if err != nil {
		o = outcomeOf(fmt.Errorf("step %q: %w", s.Name, err))
		run.Error, run.Retryable = cmp.Or(fit(err.Error()), "the error has no message"), o.kind != outcomeDiscard
		if _, hasTimedOut := err.(*stepTimeout); hasTimedOut {
			run.ErrorReason = string(StepTimedOut)
		}
	}
	switch {
	case errors.Is(e.haltedWith(), NestedStep): // some function may have ignored that error
	case err != nil && c.isCancelled() && (o.kind == outcomeFail || errors.Is(err, context.Cause(c.ctx))):
		o = nil // the call is withdrawn
		s.noteWithdrawal()
	case err != nil && (!o.isFailure() || interruption != nil): // the step has not failed
		if s.isUnreported = interruption != nil; !s.isUnreported {
			e.overruleShutdown(o)
		}
	default:
		rejection := e.tryWrite(s.named(&corvov1.StepWrite{Run: run}))
		if rejection != nil && core.StepAction(rejection) == actionFailStep {
			failure := &corvov1.StepOutcome{
				Error: string(TooLarge) + ": " + rejection.Message, ErrorReason: string(TooLarge), DurationMs: run.DurationMs, Usage: run.Usage,
			}
			rejection = e.tryWrite(s.named(&corvov1.StepWrite{Run: failure}))
		}
		s.isUnreported = rejection != nil
		switch {
		case rejection != nil:
			o = rejectedStep(s.Name, rejection)
		case isFinished(e.record(s.Name)):
			return nil
		default:
			return cmp.Or(o, rejectedStep(s.Name, core.ErrIncomplete))
		}
	}
	if run.Usage != nil { // Without a report, the server charges the whole reservation when this attempt ends.
		_ = e.tryWrite(s.named(&corvov1.StepWrite{Settle: run.Usage}))
	}
	return o
}

// noteWithdrawal notes that the handler has cancelled the function. With a single attempt, it stays unreported until the
// server knows that, because it would otherwise run again after a release.
func (s *StepRun) noteWithdrawal() {
	e := s.call.e
	if *cmp.Or(s.maxAttempts, &e.job.MaxAttempts) > 1 {
		s.isUnreported = false
	}
}

// checkNewResult decodes a result as a replay would, so that a result which does not fit its type is never stored.
func (s *StepRun) checkNewResult(text string) error {
	err := recoverPanic(func() error { return core.Unmarshal(text, reflect.New(s.resultType).Interface()) })
	if err == nil {
		return nil
	}
	d := s.call.e.job
	return d.worker.applyOnError(d, fmt.Errorf("its result cannot be decoded into the type %v: %w", s.resultType, err))
}

// decode reads the result of a completed step into the value that result points to.
func (c *stepCall) decode(record *corvov1.StepRecord, result any) error {
	if err := decodeResult(record, result); err != nil {
		return c.fail(stepChanged(record.Name, "has a result that "+err.Error()))
	}
	return nil
}

func decodeResult(record *corvov1.StepRecord, result any) error {
	if err := recoverPanic(func() error { return core.Unmarshal(record.ResultJson, result) }); err != nil {
		return fmt.Errorf("does not fit the type %v (%w)", reflect.TypeOf(result).Elem(), err)
	}
	return nil
}
