package corvo

// This file has the durable steps that run functions, alone or in groups, and the errors of all steps. The package
// internal/steps decides when they run.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/steps"
)

// ErrInterrupted is what a step returns when this run of the handler is over, for example because the job waits for a
// [Sleep], was cancelled, or was parked for a mistake. Return it from your handler, which runs again from the top if the job
// continues. Ignoring it changes nothing: later steps return it too, and the handler's result does not count.
var ErrInterrupted = steps.ErrInterrupted

// FailureReason says why a step has failed. All reasons except [ReasonExhausted] are decisions.
type FailureReason string

// The values of [FailureReason]. A child job that has ended through a decision passes on its own reason.
const (
	ReasonDiscarded FailureReason = "discarded" // The function has returned Discard.
	ReasonRejected  FailureReason = "rejected"  // A person has said no.
	ReasonTimedOut  FailureReason = "timed_out" // A wait or a question has reached its timeout.
	ReasonCancelled FailureReason = "cancelled" // The child job was cancelled or deleted.
	ReasonExhausted FailureReason = "exhausted" // The function or the child job has run out of attempts.
)

// StepFailed is the recorded failure of a step. It has only the text of the original error, so that it is the same in every
// replay. Find it with errors.As. A handler that goes on after it, even by ignoring it, has handled the failure.
//
// If the handler returns it, also wrapped with %w or errors.Join, a decision rolls the job back. With [ReasonExhausted], nothing
// is undone: the job is parked if it has an undo, and is otherwise dead. To give up after that, return [Discard] of the error.
type StepFailed struct {
	// Step is the step's full name, which includes its groups, as in "prepare/money/charge".
	Step   string
	Reason FailureReason
	// Message is the error text of the function or the child job, or the note of a rejection.
	Message string
	// Key is the function's [StepRun].Key. Use it to void an action that may have happened although the step has failed.
	Key string
}

// Error implements error.
func (e *StepFailed) Error() string {
	return fmt.Sprintf("step %q failed: %s", e.Step, cmp.Or(e.Message, string(e.Reason)))
}

// failureOf returns the error of a step that has an outcome, or nil if it has completed.
func failureOf(r *steps.Record) error {
	if r.State != corvov1.StepState_STEP_STATE_FAILED {
		return nil
	}
	return &StepFailed{r.Name, FailureReason(convert.EnumWord("FAILURE_REASON_", r.Reason)), cmp.Or(r.Error, r.Note), r.Key}
}

// StepOption is an option of [Step]. If its value is invalid, the job is parked.
type StepOption func(*stepOptions) error

type stepOptions struct {
	start   *steps.Start
	timeout time.Duration
}

// WithUndo names the job that reverses the step. The server stores it with the step's start, and enqueues it if the workflow
// rolls back, even if the step has failed or was interrupted. Its handler finds the step in [Delivery].Undoing.
func WithUndo(payload Payload, options ...EnqueueOption) StepOption {
	return func(o *stepOptions) (err error) {
		o.start.Undo, err = Add(payload, options...).request()
		return nested("undo", err)
	}
}

// Irreversible makes the step a point of no return. Once it has started, neither the job nor its ancestors can be cancelled
// or rolled back, unless the function returns [Discard].
func Irreversible() StepOption {
	return func(o *stepOptions) error {
		o.start.Irreversible = true
		return nil
	}
}

// WithStepAttempts sets how many attempts the step's function has in total, 1 to 1,000. Default: as many as the job.
func WithStepAttempts(n int) StepOption {
	return func(o *stepOptions) error {
		if o.start.MaxAttempts = uint32(n); n < 1 || n > 1000 {
			return invalid("attempts", fmt.Sprintf("must be 1 to 1000, not %d", n))
		}
		return nil
	}
}

// WithStepTimeout limits each attempt of the step's function to a positive duration. After it, the function's context is done,
// with the cause [Timeout]. A result still counts, because the action has happened. The attempt fails if the function returns
// an error, or has not returned after [WithStuckGrace]. Default: no limit.
func WithStepTimeout(d time.Duration) StepOption {
	return func(o *stepOptions) error {
		o.timeout = d
		return timeAllowed("timeout", d)
	}
}

// WithReserveUSD reserves this many US dollars in every budget that covers the job before the step's function runs, so that
// parallel jobs cannot overrun a budget. The cost from [StepRun.Usage] replaces the reservation. Default: no reservation.
//
// If the function reports no usage, or tokens without a cost, the whole amount is charged, even if it fails.
// Report an empty [Usage] if it cost nothing.
func WithReserveUSD(amount float64) StepOption {
	return func(o *stepOptions) error {
		o.start.ReserveUsd = amount
		return nil
	}
}

// StepRun is the argument of a step's function. Its methods are safe for concurrent use.
type StepRun struct {
	// Name is the step's full name, which includes its groups.
	Name string
	// Key is the same in every attempt of the step. Pass it to other systems as an idempotency key.
	Key string
	// Attempt is the number of this attempt of the function, starting at 1.
	Attempt int

	job       *Delivery
	hasOutput bool // the mutex of the job's output guards it

	mu          sync.Mutex
	usage       *Usage // nil until the function reports one
	costUnknown bool
}

// Usage adds tokens and cost to the step. They are charged when the function returns, even if it fails.
func (s *StepRun) Usage(usage Usage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usage = cmp.Or(s.usage, new(Usage))
	s.usage.InputTokens += usage.InputTokens
	s.usage.OutputTokens += usage.OutputTokens
	s.usage.CacheCreationTokens += usage.CacheCreationTokens
	s.usage.CacheReadTokens += usage.CacheReadTokens
	s.usage.CostUSD += usage.CostUSD
	s.usage.Model, s.usage.Provider = cmp.Or(usage.Model, s.usage.Model), cmp.Or(usage.Provider, s.usage.Provider)
	// This holds for a report that has tokens or a model, but no cost.
	if usage.CostUSD == 0 && !usage.Free && usage != (Usage{Provider: usage.Provider}) {
		s.costUnknown = true
	}
}

func (s *StepRun) newFinish() *corvov1.StepFinish {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.usage == nil {
		return new(corvov1.StepFinish)
	}
	return &corvov1.StepFinish{Usage: cmp.Or(s.usage.wire(), new(corvov1.UsageReport)), CostUnknown: s.costUnknown}
}

// Step runs a function and records its result, or returns the recorded result if the step has already completed. The result goes
// through JSON, and can be up to 4 MB. A crash before it is stored repeats the function, so pass [StepRun].Key to other systems.
//
// If the function fails or panics, it runs again after the job's backoff. After its last attempt or a [Discard], Step returns a
// [*StepFailed]. The function can also return [RetryAfter] or [Snooze]. The only other error is [ErrInterrupted].
//
// These rules hold for all steps, and breaking one parks the job with an error that shows the remedy:
//
//   - Pass the context of the handler, or that of the enclosing branch of [All] or [Map]. You may add values to it, but no
//     deadline, and you must not cancel it.
//   - Make one call at a time, so neither from parallel goroutines nor from a step's function.
//   - Use each name once. Together with its groups, it has 1 to 255 bytes.
func Step[T any](
	ctx context.Context, name string, do func(ctx context.Context, step *StepRun) (T, error), options ...StepOption,
) (result T, err error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_RUN, name)
	if err != nil {
		return result, err
	}
	o := stepOptions{start: c.start}
	for _, option := range options {
		if err := option(&o); err != nil {
			return result, c.invalid(err)
		}
	}
	if undo := c.start.Undo; undo != nil {
		c.job.client.traceOf(ctx).addTo(undo)
	}
	record, err := c.branch.Call(ctx, c.start, func(ctx context.Context, record *steps.Record) (*corvov1.StepFinish, error) {
		step := &StepRun{Name: record.Name, Key: record.Key, Attempt: int(record.Failures) + 1, job: c.job}
		var failure error
		if spans := c.job.spans; spans != nil {
			var end func(error)
			ctx, end = spans.Function(ctx, record)
			defer func() { end(failure) }()
		}
		value, err := callFunction(context.WithValue(ctx, scopeKey{}, &scope{job: c.job, step: step}), step, do, o.timeout)
		finish := step.newFinish()
		if err != nil {
			ending := c.job.checkedOutcome(c.job.worker.applyOnError(c.job, err))
			if ending.isFailure() {
				failure = err
			}
			c.job.notePause(ending)
			return finish, describeFailure(finish, ending)
		}
		return finish, describeResult(finish, value)
	})
	if err != nil {
		return result, err
	}
	return resultOf[T](c, record)
}

// callFunction runs a step's function in a goroutine of its own, so that it can be left behind if it ignores its timeout.
func callFunction[T any](
	ctx context.Context, step *StepRun, do func(context.Context, *StepRun) (T, error), timeout time.Duration,
) (none T, _ error) {
	var graceOver <-chan time.Time
	var timedOut *Error
	if timeout > 0 {
		var cancel context.CancelFunc
		timedOut, graceOver = timeoutError("the function", timeout), time.After(timeout+step.job.worker.o.StuckGrace)
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, timedOut)
		defer cancel()
	}
	var value T
	err, returned := steps.ErrGoexit, make(chan struct{})
	go func() {
		defer close(returned)
		err = recoverPanic(func() (err error) {
			value, err = do(ctx, step)
			return withTimeoutCause(ctx, err)
		})
	}()
	select {
	case <-returned:
		return value, err
	case <-graceOver:
		return none, timedOut
	}
}

// describeResult adds a function's result to its report. It decodes it as a replay would, so that no misfit is ever stored.
func describeResult[T any](finish *corvov1.StepFinish, value T) error {
	err := recoverPanic(func() (err error) {
		if finish.ResultJson, err = jsonText("result", value); err == nil {
			_, err = decodeAs[T](finish.ResultJson)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("has a result that cannot be stored: %w; return only the plain data that you need", err)
	}
	return nil
}

// describeFailure adds what a function has returned instead of a result to its report.
func describeFailure(finish *corvov1.StepFinish, o *outcome) error {
	switch o.kind {
	case outcomeCancel, outcomeContinue, outcomeHold:
		return fmt.Errorf("has returned the outcome %q, which only a handler can choose; return it after the step", o.kind)
	case outcomeBroken:
		return fmt.Errorf("has returned an invalid outcome: %w", o)
	case outcomeRetry, outcomeSnooze, outcomeRelease, outcomeRateLimited:
		finish.RetryAfterMs = new(core.Milliseconds(o.delay))
	}
	if o.isFailure() {
		finish.Error, finish.Discard = new(cmp.Or(fit(o.Error()), "the error has no message")), o.kind == outcomeDiscard
	}
	return nil
}

// Branches are the functions of [All], by their keys.
type Branches map[string]func(ctx context.Context) error

// All runs several branches of steps, and returns when all of them have ended. Each branch passes its own context to its steps,
// whose full names then are "name/key/step". Their functions run in parallel, but the branches take turns, starting in the order
// of their keys. They can therefore assign to the handler's variables without locks, and must never wait for each other.
//
// If branches fail or panic, All returns an ordinary error before a decision, and a decision before [ReasonExhausted].
func All(ctx context.Context, name string, branches Branches) error {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_GROUP, name)
	if err != nil {
		return err
	}
	keys := slices.Sorted(maps.Keys(branches))
	return c.group(keys, func(ctx context.Context, i int) error { return branches[keys[i]](ctx) })
}

// Map is like [All], with one branch for each item, whose key is the item's index. It returns the results in the order of the
// items. At most concurrency branches run at once, or all of them if it is 0. After one has failed, no further branch begins.
// A replay must pass the same items, which are compared as JSON.
func Map[Item, Result any](
	ctx context.Context, name string, items []Item, concurrency int, do func(ctx context.Context, item Item) (Result, error),
) ([]Result, error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_GROUP, name)
	if err != nil {
		return nil, err
	}
	if concurrency < 0 {
		return nil, c.invalid(invalid("concurrency", fmt.Sprintf("must be 0 or more, not %d", concurrency)))
	}
	c.start.Concurrency = uint32(min(concurrency, math.MaxInt32))
	if err := c.describeInput(c.start, append([]Item{}, items...)); err != nil {
		return nil, c.invalid(err)
	}
	keys, results := make([]string, len(items)), make([]Result, len(items))
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	err = c.group(keys, func(ctx context.Context, i int) (err error) {
		results[i], err = do(ctx, items[i])
		return err
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// Patched guards a change to a handler that jobs past this point must skip. It returns false for a job that has recorded later
// steps without it, and true for all other jobs. You can remove the call when no job needs the old code any more.
func Patched(ctx context.Context, name string) (bool, error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_PATCH, name)
	if err != nil {
		return false, err
	}
	return c.branch.Patched(ctx, c.start.Name)
}

// scope tells steps and loggers where they were called. It is a value of the context of a handler, a branch or a function.
type scope struct {
	job    *Delivery
	branch *steps.Branch // nil outside of groups
	step   *StepRun      // nil outside of a step's function
}

type scopeKey struct{}

// stepCall is a call that a branch is about to make.
type stepCall struct {
	ctx    context.Context
	job    *Delivery
	branch *steps.Branch
	start  *steps.Start
}

// newCall finds the branch that a context belongs to.
func newCall(ctx context.Context, kind corvov1.StepKind, name string) (*stepCall, error) {
	s, ok := ctx.Value(scopeKey{}).(*scope)
	if !ok {
		return nil, invalid("ctx", fmt.Sprintf("of step %q belongs to no job; pass the context that your handler received", name))
	}
	e, err := s.job.ensureExecution(name)
	if err != nil {
		return nil, err
	}
	if s.step != nil {
		return nil, e.Root.Overlaps(name, fmt.Sprintf("inside the function of %q; call it before or after that step", s.step.Name))
	}
	branch := cmp.Or(s.branch, e.Root)
	return &stepCall{ctx, s.job, branch, &steps.Start{Name: branch.Name(name, kind), Kind: kind}}, nil
}

// invalid parks the job because of an argument.
func (c *stepCall) invalid(err error) error {
	problem := err.Error()
	if rejected, ok := errors.AsType[*Error](err); ok {
		problem = rejected.Message
	}
	return c.branch.Invalid(c.ctx, c.start.Name, errors.New("has an invalid argument: "+problem))
}

func (c *stepCall) group(keys []string, do func(ctx context.Context, index int) error) error {
	failures, err := c.branch.Group(c.ctx, c.start, keys, func(i int, b *steps.Branch) error {
		return recoverPanic(func() error { return do(context.WithValue(c.ctx, scopeKey{}, &scope{job: c.job, branch: b}), i) })
	})
	return cmp.Or(err, groupErrorOf(failures))
}

// resultOf returns the result or the failure of a step that has an outcome.
func resultOf[T any](c *stepCall, record *steps.Record) (result T, err error) {
	if err := failureOf(record); err != nil {
		return result, err
	}
	if result, err = decodeAs[T](record.ResultJson); err != nil {
		return result, c.branch.Changed(c.ctx, record.Name, fmt.Errorf("has a recorded result, but %w", err))
	}
	return result, nil
}

func decodeAs[T any](text string) (none T, _ error) {
	var value T
	if err := recoverPanic(func() error { return core.Unmarshal(text, &value) }); err != nil {
		return none, fmt.Errorf("it does not fit the type %v (%w)", reflect.TypeFor[T](), err)
	}
	return value, nil
}
