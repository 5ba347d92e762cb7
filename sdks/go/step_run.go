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
)

// stepsMax is the number of steps that a job can have.
const stepsMax = 10_000

// StepOption is an option of [Step].
type StepOption func(*StepRun)

// WithReserveUSD reserves this many US dollars in every budget that covers the job before the step's function runs, so that
// parallel jobs cannot overrun a budget. The cost from [StepRun.Usage] replaces the reservation. If the amount does not fit,
// the function does not run: the job waits or is held, or the step fails with [BudgetExceeded]. Default: no reservation.
//
// If the function reports no usage, or tokens without a cost, the whole amount is charged, even if it fails.
// Report an empty [Usage] if it cost nothing.
func WithReserveUSD(amount float64) StepOption { return func(s *StepRun) { s.reserveUSD = amount } }

// StepRun is the argument of a step's function. Its methods are safe for concurrent use.
type StepRun struct {
	// Name is the step's name.
	Name string
	// Key is "<job ID>/<iteration>/<name>". Pass it to other systems as an idempotency key. It is the same in every attempt, and
	// changes only if [WithFromStep] or [WithFromStart] repeats the step after it has completed. It then has "<iteration>.<generation>".
	Key string

	execution    *execution
	reserveUSD   float64
	resultType   reflect.Type
	afterVersion uint32
	hasOutput    bool // the mutex of the job's output guards it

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
// A result that JSON would lose, such as NaN or a struct without exported fields, makes the job dead with [InvalidJSON].
//
// If the function fails or panics and the job has attempts left, the attempt fails whatever the handler does next. After the
// last attempt or a [Discard], the failure is recorded and Step returns a [*StepError], which you can handle. Return any other
// error from your handler. The function must not call other steps. You can run steps in parallel from several goroutines.
func Step[T any](
	ctx context.Context, name string, do func(ctx context.Context, step *StepRun) (T, error), options ...StepOption,
) (result T, err error) {
	e, err := executionOf(ctx, name)
	if err != nil {
		return result, err
	}
	record, err := e.run(ctx, name, options, func(ctx context.Context, step *StepRun) (any, error) {
		step.resultType = reflect.TypeFor[T]()
		return do(ctx, step)
	})
	if err != nil {
		return result, err
	}
	err = e.decode(ctx, record, &result)
	return result, err
}

// Patched guards a change to a handler that jobs past this point must skip. It returns false for a job that had already
// recorded later steps when it first reached this call, and true for all other jobs. The answer is recorded as a step.
func Patched(ctx context.Context, name string) (bool, error) {
	return Step(ctx, name, func(_ context.Context, step *StepRun) (bool, error) {
		step.execution.mu.Lock()
		defer step.execution.mu.Unlock()
		return step.execution.unreached <= 0, nil
	})
}

type stepFunction func(context.Context, *StepRun) (any, error)

// run returns the finished record of a step, after running its function if necessary.
func (e *execution) run(ctx context.Context, name string, options []StepOption, do stepFunction) (record *corvov1.StepRecord, err error) {
	err = e.perform(ctx, corvov1.StepKind_STEP_KIND_RUN, []string{name}, func() *outcome {
		var version uint32
		if record, version = e.record(name); isFinished(record) {
			return nil
		}
		if e.job.worker.stopping.Err() != nil { // the shutdown timeout could cut a new function short
			return &outcome{kind: outcomeRelease, cause: shuttingDown()}
		}
		step := &StepRun{Name: name, Key: e.stepKey(name), execution: e, afterVersion: version}
		for _, option := range options {
			option(step)
		}
		isGranted, o := step.reserve()
		if isGranted {
			o = step.run(ctx, do)
		}
		if record, _ = e.record(name); o == nil && !isFinished(record) {
			return rejectedStep(name, errIncomplete)
		}
		return o
	})
	return record, err
}

func (e *execution) stepKey(name string) string {
	d, iteration := e.job, 1
	if d.Agent != nil {
		iteration = max(1, d.Agent.Iteration)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if generation := e.records.generations[name]; generation > 0 {
		return fmt.Sprintf("%s/%d.%d/%s", d.ID, iteration, generation, name)
	}
	return fmt.Sprintf("%s/%d/%s", d.ID, iteration, name)
}

// reserve reports whether the function may run. If not, it returns an outcome, or else a budget has failed the step.
func (s *StepRun) reserve() (isGranted bool, _ *outcome) {
	if s.reserveUSD == 0 {
		return true, nil
	}
	result, o := s.execution.write(s.Name, &corvov1.StepWrite{Name: s.Name, AfterVersion: s.afterVersion, ReserveUsd: s.reserveUSD})
	record, _ := s.execution.record(s.Name)
	if o != nil || isFinished(record) {
		return false, o
	}
	if result.RetryAfterMs == 0 || record.GetReservedUsd() > 0 {
		return true, nil
	}
	reason := fmt.Sprintf("step %q waits for a budget that other steps have reserved", s.Name)
	return false, &outcome{kind: outcomeSnooze, delay: time.Duration(result.RetryAfterMs) * time.Millisecond, reason: reason}
}

// run calls the function and records how it went. If the step stays open, it charges the usage and returns an outcome.
func (s *StepRun) run(ctx context.Context, do stepFunction) *outcome {
	e, startedAt := s.execution, time.Now()
	value, err := s.callFunction(ctx, do)
	s.mu.Lock()
	run := &corvov1.StepOutcome{DurationMs: time.Since(startedAt).Milliseconds()}
	if s.hasUsage {
		run.Usage = cmp.Or(s.usage.wire(), new(corvov1.UsageReport))
	}
	s.mu.Unlock()
	var o *outcome
	if err != nil {
		run.Error, o = s.failure(err)
	} else if run.ResultJson, err = jsonText("result", value); err != nil {
		o = misuse(InvalidJSON, s.Name, "has a result that cannot be encoded as JSON: "+errors.Unwrap(err).Error())
	} else if err = s.checkNewResult(run.ResultJson); err != nil {
		run.ResultJson = ""
		run.Error, o = s.failure(err)
	}
	if o == nil && !e.hasNestedStep() {
		if _, o = e.write(s.Name, &corvov1.StepWrite{Name: s.Name, AfterVersion: s.afterVersion, Run: run}); o == nil {
			return nil
		}
	}
	if run.Usage != nil { // Without a report, the server charges the whole reservation when this attempt ends.
		e.write(s.Name, &corvov1.StepWrite{Name: s.Name, AfterVersion: s.afterVersion, Settle: run.Usage})
	}
	return o
}

// checkNewResult decodes a result as a replay would, so that a result which does not fit its type is never stored.
func (s *StepRun) checkNewResult(text string) error {
	err := recoverPanic(func() error { return unmarshal(text, reflect.New(s.resultType).Interface()) })
	if err == nil {
		return nil
	}
	d := s.execution.job
	return d.worker.applyOnError(d.handler, fmt.Errorf("its result cannot be decoded into the type %v: %w", s.resultType, err))
}

// callFunction calls the application's function. stepCaller looks for its name.
func (s *StepRun) callFunction(ctx context.Context, do stepFunction) (value any, err error) {
	d := s.execution.job
	err = recoverPanic(func() (err error) {
		value, err = do(context.WithValue(ctx, scopeKey{}, &scope{d, s}), s)
		return err
	})
	// When an errgroup cancels the function, the step shares the fate of the goroutine that failed. If that failure was
	// recorded, so is this one, because a replay must not run the function after the handler has compensated.
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return value, d.worker.applyOnError(d.handler, err)
}

// failure returns either the message to record for a function's error, or the attempt's outcome if the step will run again.
func (s *StepRun) failure(err error) (message string, _ *outcome) {
	e, o := s.execution, outcomeOf(fmt.Errorf("step %q: %w", s.Name, err))
	isInterrupted := e.job.interruption() != nil
	e.mu.Lock()
	defer e.mu.Unlock()
	isFinal := o.kind == outcomeDiscard || (o.isFailure() && e.attemptsLeft <= 0 && !isInterrupted)
	if !isFinal || (e.outcome != nil && errors.Is(err, e.outcome)) {
		return "", o
	}
	return cmp.Or(fit(err.Error()), "the error has no message"), nil
}

// hasNestedStep reports whether some function has called a step. Its result is not recorded, because it may have ignored the error.
func (e *execution) hasNestedStep() bool { return errors.Is(e.haltedWith(), NestedStep) }

// decode reads the result of a finished step into the value that result points to, or returns the step's failure.
func (e *execution) decode(ctx context.Context, record *corvov1.StepRecord, result any) error {
	if err := e.failureOf(record); err != nil {
		return err
	}
	if err := recoverPanic(func() error { return unmarshal(record.ResultJson, result) }); err != nil {
		problem := fmt.Sprintf("has a result that does not fit the type %v (%v)", reflect.TypeOf(result).Elem(), err)
		return e.fail(ctx, stepChanged(record.Name, problem))
	}
	return nil
}
