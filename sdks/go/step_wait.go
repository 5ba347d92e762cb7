package corvo

// This file has the durable steps that wait: for a time, a signal, a person, or the first of several things.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// MaxWait is the longest time that a step can wait, 366 days. Pass it as the timeout if you do not need one.
const MaxWait = 366 * 24 * time.Hour

// Sleep pauses the job for up to [MaxWait], without occupying a worker. The time counts from the first execution of the step.
// A negative duration does not wait. Like all steps that wait, it returns [ErrSuspended] at first, which your handler must return.
//
// Cancelling the context cancels a step that waits. The context must not have a deadline, which could not apply while the job
// is suspended, or else the job is dead with [InvalidArgument].
func Sleep(ctx context.Context, name string, d time.Duration) error {
	_, err := waitStep(ctx, name, waitUpTo(d), nil)
	return err
}

// SleepUntil is like [Sleep], and waits until a time on the server's clock.
func SleepUntil(ctx context.Context, name string, until time.Time) error {
	_, err := waitStep(ctx, name, &corvov1.StepWait{Deadline: timestamppb.New(until)}, nil)
	return err
}

// Signal is the name of a signal that [WaitFor] or [First] waits for. Send signals with [Client.Signal].
type Signal string

// WaitFor waits for a signal and returns its value, or returns false after the timeout. A signal that was sent earlier counts
// too, and each signal is received once. With a timeout of 0, the step only takes a signal that has already arrived.
//
// The signal has the step's name unless you list others, as you must in a loop. A signal whose value does not fit T
// is skipped with a warning in the job's output, and the wait goes on.
func WaitFor[T any](ctx context.Context, name string, timeout time.Duration, signals ...Signal) (value T, arrived bool, err error) {
	wait := waitUpTo(timeout)
	if len(signals) == 0 {
		signals = []Signal{Signal(name)}
	}
	for _, signal := range signals {
		signal.addTo(wait)
	}
	record, err := waitStep(ctx, name, wait, func(record *corvov1.StepRecord) error {
		var decoded T
		err := decodeResult(record, &decoded)
		if err == nil {
			value = decoded
		}
		return err
	})
	return value, record.GetTrigger() == corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL, err
}

// Answer is the result of [Approval].
type Answer struct {
	// Approved is false if the question was rejected or has timed out.
	Approved bool
	// TimedOut is true if nobody answered in time.
	TimedOut bool
	// Actor is the name of the user or API key that answered.
	Actor string
	// Note is the note that came with the answer.
	Note string
}

// Approval asks a person a question of up to 4 KiB, and holds the job until the timeout or until someone answers, in the
// dashboard or with [Client.Approve] or [Client.Reject]. The job continues in all three cases. If a replay asks a different
// question under the same name, the attempt fails with [StepChanged].
func Approval(ctx context.Context, name, question string, timeout time.Duration) (Answer, error) {
	if question == "" {
		return Answer{}, invalidStep(ctx, name, "needs a question")
	}
	record, err := waitStep(ctx, name, &corvov1.StepWait{Question: core.ValidText(question), TimeoutMs: timeoutMs(timeout)}, nil)
	if err != nil {
		return Answer{}, err
	}
	return Answer{record.Approved, record.Trigger == corvov1.WaitTrigger_WAIT_TRIGGER_TIMEOUT, record.Actor, record.Note}, nil
}

// Contender is something that [First] can wait for: a [*Child] or a [Signal].
type Contender interface{ addTo(*corvov1.StepWait) }

func (s Signal) addTo(wait *corvov1.StepWait) { wait.Signals = append(wait.Signals, string(s)) }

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
	// Name is the name of the child's step or of the signal. It is empty after a timeout.
	Name string
	// Value is the child's result or the signal's value, as JSON.
	Value json.RawMessage
}

// First waits until a child finishes, a signal arrives or the timeout passes. The server records the
// winner, so it is the same in every replay. The other children keep running. If the winner is a child that did not
// complete, First returns it together with its [*StepError].
//
//	winner, err := corvo.First(ctx, "race", time.Hour, child, corvo.Signal("stop"))
func First(ctx context.Context, name string, timeout time.Duration, contenders ...Contender) (Winner, error) {
	wait := waitUpTo(timeout)
	for _, contender := range contenders {
		contender.addTo(wait)
	}
	record, err := waitStep(ctx, name, wait, nil)
	switch {
	case err != nil:
		return Winner{}, err
	case record.Trigger == corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL:
		return Winner{WinnerSignal, record.TriggerName, convert.RawJSON(record.ResultJson)}, nil
	case record.Trigger != corvov1.WaitTrigger_WAIT_TRIGGER_STEP:
		return Winner{Kind: WinnerTimeout}, nil
	}
	c, err := awaitChild(context.WithoutCancel(ctx), record.TriggerName)
	if err != nil {
		return Winner{}, err
	}
	winner := Winner{Kind: WinnerChild, Name: record.TriggerName}
	err = c.receive(func() error { winner.Value = convert.RawJSON(c.decisive.ResultJson); return nil })
	return winner, err
}

func waitUpTo(timeout time.Duration) *corvov1.StepWait {
	return &corvov1.StepWait{TimeoutMs: timeoutMs(timeout)}
}

// timeoutMs converts a timeout. One that is too long stays too long, but cannot overflow.
func timeoutMs(timeout time.Duration) *int64 {
	return Ptr(core.Milliseconds(min(max(0, timeout), 2*MaxWait)))
}

// waitStep starts a wait unless it is recorded, and returns its record when it has completed. If readSignal is set, it gets
// the record of each signal, and returns an error to skip it.
func waitStep(
	ctx context.Context, name string, wait *corvov1.StepWait, readSignal func(*corvov1.StepRecord) error,
) (*corvov1.StepRecord, error) {
	if wait.GetTimeoutMs() > MaxWait.Milliseconds() {
		return nil, invalidStep(ctx, name, "can wait for at most 366 days (corvo.MaxWait)")
	}
	c, err := newCall(ctx, kindWait, name)
	if err != nil {
		return nil, err
	}
	if wait.Question != "" {
		c.kind = kindQuestion
	}
	c.isInstant = wait.TimeoutMs != nil && *wait.TimeoutMs == 0
	c.mismatch = func(_ int, record *corvov1.StepRecord) string { return waitMismatch(wait, record) }
	err = c.start(func() *outcome { return c.e.write(name, c.placed(&corvov1.StepWrite{Name: name, Wait: wait})) })
	for err == nil {
		if err = c.awaitTurn(); err != nil {
			break
		}
		if readSignal != nil && c.decisive.Trigger == corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL {
			if misfit := readSignal(c.decisive); misfit != nil {
				if c.e.rollback != nil {
					return nil, c.fail(stepChanged(name, "has a signal that "+misfit.Error()))
				}
				c.skipSignal("it " + misfit.Error())
				continue
			}
		}
		defer c.accept()
		return c.decisive, c.failure()
	}
	return nil, err
}

func waitMismatch(wait *corvov1.StepWait, record *corvov1.StepRecord) string {
	set := func(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
	switch {
	case record.Question != wait.Question:
		return "was recorded with another question (values in a question must come from the payload or an earlier step)"
	case !slices.Equal(set(record.Signals), set(wait.Signals)):
		return fmt.Sprintf("was recorded as a wait for the signals %q, and now waits for %q", record.Signals, wait.Signals)
	case !slices.Equal(set(record.Steps), set(wait.Steps)):
		return fmt.Sprintf("was recorded as a wait for the children %q, and now waits for %q", record.Steps, wait.Steps)
	}
	return ""
}

// skipSignal gives up the call's turn, and lets it wait for another signal. The handler's position stays as it is.
func (c *stepCall) skipSignal(why string) {
	e := c.e
	e.mu.Lock()
	if e.outcome != nil {
		e.mu.Unlock()
		return
	}
	e.busy++
	e.mu.Unlock()
	o := e.write(c.name, &corvov1.StepWrite{Name: c.name, AfterVersion: c.decisive.FinishedVersion, SkipSignal: fit(why)})
	e.mu.Lock()
	defer e.mu.Unlock()
	e.busy, e.offered = e.busy-1, nil
	if e.watch(c); c.isCancelled() {
		e.withdraw(c)
	}
	e.haltLocked(o)
}

// invalidStep makes the job dead because of an invalid argument.
func invalidStep(ctx context.Context, name, problem string) error {
	c, err := newCall(ctx, kindWait, name)
	if err != nil {
		return err
	}
	return c.fail(misuse(InvalidArgument, name, problem))
}
