package corvo

// This file has the durable steps that wait without occupying a worker: for a time, a signal, a person or a child job.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/steps"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// MaxWait is the longest time that a step can wait, 366 days. Pass it as the timeout if you do not need one.
const MaxWait = 366 * 24 * time.Hour

// Sleep pauses the branch for up to [MaxWait], counted from the step's first start. A negative duration does not wait.
// When all branches wait, the job leaves its worker, and their calls return [ErrInterrupted]. The rules of [Step] apply.
func Sleep(ctx context.Context, name string, d time.Duration) error {
	return sleep(ctx, name, waitUpTo(d))
}

// SleepUntil is like [Sleep], and waits until a time on the server's clock.
func SleepUntil(ctx context.Context, name string, until time.Time) error {
	return sleep(ctx, name, &corvov1.StepWait{Deadline: timestamppb.New(until)})
}

func sleep(ctx context.Context, name string, wait *corvov1.StepWait) error {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_SLEEP, name)
	if err == nil {
		_, err = c.wait(wait)
	}
	return err
}

// Signal is the name of a signal that [WaitFor] or [First] waits for. Send signals with [Client.Signal].
type Signal string

// WaitFor waits for a signal and returns its value. After the timeout, it returns a [*StepFailed] with [ReasonTimedOut].
// A signal that was sent earlier counts too, and each is received once. A timeout of 0 only takes a signal that has arrived.
//
// The signal has the step's name unless you list others, as you must in a loop. A signal whose value does not fit T
// is skipped, and the wait goes on. If no other signal fits before the timeout, the job is parked.
func WaitFor[T any](ctx context.Context, name string, timeout time.Duration, signals ...Signal) (T, error) {
	return waitFor[T](ctx, name, timeout, nil, signals)
}

// WaitForOr is like [WaitFor], but returns a default value after the timeout.
func WaitForOr[T any](ctx context.Context, name string, timeout time.Duration, defaultValue T, signals ...Signal) (T, error) {
	return waitFor(ctx, name, timeout, &defaultValue, signals)
}

func waitFor[T any](ctx context.Context, name string, timeout time.Duration, defaultValue *T, signals []Signal) (none T, _ error) {
	if len(signals) == 0 {
		signals = []Signal{Signal(name)}
	}
	wait := waitUpTo(timeout)
	for round, stepName := 1, name; ; round++ {
		c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_WAIT, stepName)
		if err != nil {
			return none, err
		}
		for _, signal := range signals {
			signal.addTo(wait)
		}
		record, err := c.wait(wait)
		if defaultValue != nil && hasTimedOut(record) {
			return *defaultValue, nil
		}
		if err != nil {
			return none, err
		}
		// A signal that was skipped stays so, even if T has changed since.
		skipReason := record.SkipReason
		if skipReason == "" {
			value, misfit := decodeAs[T](record.ResultJson)
			if misfit == nil {
				return value, nil
			}
			skipReason = fit(misfit.Error())
			warning := fmt.Sprintf("step %q has skipped the signal %q, because %v", record.Name, record.Signal, misfit)
			scope{job: c.job}.write(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_LOG, Level: "warn", Text: fit(warning)})
		}
		wait, stepName = &corvov1.StepWait{Deadline: record.Deadline}, fmt.Sprintf("%s#%d", name, round+1)
		if record.Skippable {
			wait.SkippedStep, wait.SkipReason = record.Name, skipReason
		}
	}
}

// hasTimedOut tells a wait's own timeout from one that a child has passed on.
func hasTimedOut(record *steps.Record) bool {
	return record.GetReason() == corvov1.FailureReason_FAILURE_REASON_TIMED_OUT && record.Child == ""
}

// Answer is the result of [Approval].
type Answer struct {
	// Actor is the name of the user or API key that approved.
	Actor string
	// Note is the note that came with the approval.
	Note string
}

// Approval asks a person a question of up to 4 KiB, which they answer in the dashboard or with [Client.Approve] or
// [Client.Reject]. Only a nil error means yes. Otherwise it returns a [*StepFailed] with [ReasonRejected] or [ReasonTimedOut].
// A replay must ask the same question.
func Approval(ctx context.Context, name, question string, timeout time.Duration) (Answer, error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_QUESTION, name)
	if err != nil {
		return Answer{}, err
	}
	wait := waitUpTo(timeout)
	wait.Question = core.ValidText(question)
	c.start.Fingerprint, _ = fingerprintOf(wait.Question) // valid text always has JSON
	record, err := c.wait(wait)
	if err != nil {
		return Answer{}, err
	}
	return Answer{record.Actor, record.Note}, nil
}

// Contender is something that [First] can wait for: a [*Child] or a [Signal].
type Contender interface {
	// addTo returns the contender's name in a record, and its name in a Winner.
	addTo(*corvov1.StepWait) (recorded, given string)
}

func (s Signal) addTo(wait *corvov1.StepWait) (recorded, given string) {
	wait.Signals = append(wait.Signals, string(s))
	return "", string(s)
}

// WinnerKind says what has won a race.
type WinnerKind string

// The values of [WinnerKind].
const (
	WinnerChild   WinnerKind = "child"
	WinnerSignal  WinnerKind = "signal"
	WinnerTimeout WinnerKind = "timeout"
)

// Winner is the result of [First].
type Winner struct {
	Kind WinnerKind
	// Name is the name that was given to [Start], or that of the signal. It is empty after a timeout.
	Name string
	// Value is the child's result or the signal's value, as JSON.
	Value json.RawMessage
}

// First waits until a child finishes, a signal arrives or the timeout passes. The server records the winner, so it is the same
// in every replay. The other children keep running until this job ends. If the winner is a child that did not complete, First
// returns it together with a [*StepFailed].
//
//	winner, err := corvo.First(ctx, "race", time.Hour, child, corvo.Signal("stop"))
func First(ctx context.Context, name string, timeout time.Duration, contenders ...Contender) (Winner, error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_WAIT, name)
	if err != nil {
		return Winner{}, err
	}
	wait, childNames := waitUpTo(timeout), make(map[string]string)
	for _, contender := range contenders {
		recorded, given := contender.addTo(wait)
		childNames[recorded] = given
	}
	record, err := c.wait(wait)
	switch {
	case record == nil:
		return Winner{}, err
	case hasTimedOut(record):
		return Winner{Kind: WinnerTimeout}, nil
	case record.Child != "":
		return Winner{WinnerChild, childNames[record.Child], convert.RawJSON(record.ResultJson)}, err
	}
	return Winner{WinnerSignal, record.Signal, convert.RawJSON(record.ResultJson)}, err
}

// waitUpTo converts a timeout. One that is too long stays too long for the server, but cannot overflow.
func waitUpTo(timeout time.Duration) *corvov1.StepWait {
	return &corvov1.StepWait{TimeoutMs: new(core.Milliseconds(min(max(0, timeout), 2*MaxWait)))}
}

// wait returns the record of a wait together with its failure. The record is nil only after an interruption.
func (c *stepCall) wait(wait *corvov1.StepWait) (_ *steps.Record, err error) {
	if c.start.Wait = wait; c.start.Kind == corvov1.StepKind_STEP_KIND_WAIT {
		sorted := func(names []string) []string { return append([]string{}, slices.Sorted(slices.Values(names))...) }
		if c.start.Fingerprint, err = fingerprintOf([]any{sorted(wait.Signals), sorted(wait.Children)}); err != nil {
			return nil, c.invalid(err)
		}
	}
	record, err := c.branch.Call(c.ctx, c.start, nil)
	if err != nil {
		return nil, err
	}
	return record, failureOf(record)
}

// Child is a job that [Start] has enqueued. R is the type of its result.
type Child[R any] struct {
	// ID is the child's job ID.
	ID string

	name, fullName string
	branch         *steps.Branch
}

func (child *Child[R]) addTo(wait *corvov1.StepWait) (recorded, given string) {
	wait.Children = append(wait.Children, child.fullName)
	return child.fullName, child.name
}

// Result waits for the child and returns its result, or a [*StepFailed] if the child is dead, cancelled or deleted. It is a step
// with the name "NAME:result", so call it once, and from the branch that has started the child.
func (child *Child[R]) Result(ctx context.Context) (result R, err error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_WAIT, child.name+":result")
	if err != nil {
		return result, err
	}
	if c.branch != child.branch {
		return result, c.branch.Overlaps(child.fullName+":result", "outside of the branch that has started the child; use corvo.First there")
	}
	record, err := c.wait(&corvov1.StepWait{Children: []string{child.fullName}})
	if err != nil {
		return result, err
	}
	return resultOf[R](c, record)
}

// Call enqueues a child job once, and waits for its result. It returns a [*StepFailed] if the child is dead, cancelled or deleted.
// The undos of a completed child run if this job rolls back. A child is always a new job, so it cannot have a unique key,
// an idempotency key, dependencies or a batch. A replay must pass the same payload, but may add fields.
func Call[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (result R, err error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_CALL, name)
	if err != nil {
		return result, err
	}
	record, err := c.enqueue(Add(payload, options...))
	if err != nil {
		return result, err
	}
	return resultOf[R](c, record)
}

// Start is like [Call], but returns without waiting for the child. The child runs on if this job completes or continues,
// unless it has lost in [First]. It is cancelled if this job rolls back.
func Start[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, Add(payload, options...), childRunsOn)
}

// StartAttached is like [Start], but the child is also cancelled when this job completes or continues. Use it for a reminder
// or a watchdog.
func StartAttached[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, Add(payload, options...), childAttached)
}

// StartDetached is like [Start], but the child keeps running even if this job rolls back, and shares no undos with it.
func StartDetached[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, Add(payload, options...), childDetached)
}

// childBond says what the end of its parent means for a child.
type childBond int

const (
	childRunsOn childBond = iota
	childAttached
	childDetached
)

// startChild returns a handle even after an error, so that a handler that ignores the error does not panic.
func startChild[R any](ctx context.Context, name string, job NewJob, bond childBond) (*Child[R], error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_START, name)
	if err != nil {
		return &Child[R]{name: name}, err
	}
	c.start.Attached, c.start.Detached = bond == childAttached, bond == childDetached
	record, err := c.enqueue(job)
	if err == nil {
		err = failureOf(record)
	}
	return &Child[R]{record.GetChildJobId(), name, c.start.Name, c.branch}, err
}

// CallAll is like [Map] over [Call], with the steps "name/0", "name/1" and so on. The job wakes up only when all children have
// finished, so use it for thousands of them. A replay must pass the same payloads in the same order.
func CallAll[R any, P Payload](ctx context.Context, name string, payloads []P, options ...EnqueueOption) ([]R, error) {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_GROUP, name)
	if err != nil {
		return nil, err
	}
	starts, queue, inputs := make([]*steps.Start, len(payloads)), "", make([]json.RawMessage, len(payloads))
	for i, payload := range payloads {
		starts[i] = &steps.Start{Name: c.start.Name + "/" + strconv.Itoa(i), Kind: corvov1.StepKind_STEP_KIND_CALL}
		if err := c.addChild(starts[i], Add(payload, options...)); err != nil {
			return nil, c.invalid(inList(err, len(payloads), i))
		}
		queue, inputs[i] = starts[0].Child.Queue, payloadOf(starts[i].Child)
	}
	_ = c.describeInput(c.start, []any{queue, inputs}) // addChild has checked them
	records, err := c.branch.CallAll(ctx, c.start, starts)
	if err != nil {
		return nil, err
	}
	var failures []error
	byOutcome := func(a, b *steps.Record) int { return cmp.Compare(a.FinishedVersion, b.FinishedVersion) }
	for _, record := range slices.SortedFunc(maps.Values(records), byOutcome) {
		if failure := failureOf(record); failure != nil {
			failures = append(failures, failure)
		}
	}
	if err := groupErrorOf(failures); err != nil {
		return nil, err
	}
	results := make([]R, len(starts))
	for i, start := range starts {
		if results[i], err = resultOf[R](c, records[start.Name]); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// enqueue makes the call with a child job, and returns its record.
func (c *stepCall) enqueue(job NewJob) (*steps.Record, error) {
	if err := c.addChild(c.start, job); err != nil {
		return nil, c.invalid(err)
	}
	return c.branch.Call(c.ctx, c.start, nil)
}

func (c *stepCall) addChild(start *steps.Start, job NewJob) (err error) {
	if start.Child, err = job.request(); err != nil {
		return err
	}
	c.job.client.traceOf(c.branch.TraceChild(c.ctx, start)).addTo(start.Child)
	return c.describeInput(start, []any{start.Child.Queue, payloadOf(start.Child)})
}

func payloadOf(job *corvov1.EnqueueRequest) json.RawMessage {
	return json.RawMessage(cmp.Or(job.PayloadJson, "{}"))
}
