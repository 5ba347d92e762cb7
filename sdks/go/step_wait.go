package corvo

// This file has the durable steps that wait: for a time, a signal, a person, or the first of several things.

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// MaxWait is the longest time that a step can wait, 366 days. Pass it as the timeout if you do not need one.
const MaxWait = 366 * 24 * time.Hour

// Sleep pauses the job for up to [MaxWait], without occupying a worker. The time counts from the first execution of the step.
// A negative duration does not wait. Like all steps that wait, it returns [ErrSuspended] at first, which your handler must return.
func Sleep(ctx context.Context, name string, d time.Duration) error {
	_, _, err := waitStep(ctx, name, waitUpTo(d))
	return err
}

// SleepUntil is like [Sleep], and waits until a time on the server's clock.
func SleepUntil(ctx context.Context, name string, until time.Time) error {
	_, _, err := waitStep(ctx, name, &corvov1.StepWait{Deadline: timestamppb.New(until)})
	return err
}

// Signal is the name of a signal that [WaitFor] or [First] waits for. Send signals with [Client.Signal].
type Signal string

// WaitFor waits for a signal and returns its value, or returns false after the timeout. A signal that was sent earlier counts
// too, and each signal is received once. With a timeout of 0, the step only takes a signal that has already arrived.
//
// The signal has the step's name unless you list others, as you must in a loop. If its value does not fit T, the attempt
// fails with [StepChanged].
func WaitFor[T any](ctx context.Context, name string, timeout time.Duration, signals ...Signal) (value T, arrived bool, err error) {
	wait := waitUpTo(timeout)
	if len(signals) == 0 {
		signals = []Signal{Signal(name)}
	}
	for _, signal := range signals {
		signal.addTo(wait)
	}
	e, record, err := waitStep(ctx, name, wait)
	if err != nil || record.Trigger != corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL {
		return value, false, err
	}
	err = e.decode(ctx, record, &value)
	return value, err == nil, err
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
	_, record, err := waitStep(ctx, name, &corvov1.StepWait{Question: validText(question), TimeoutMs: timeoutMs(timeout)})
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

// First waits until a child finishes, a signal arrives or the timeout passes. The server records the winner, so unlike a
// select statement, it is the same in every replay. The other children keep running. If the winner is a child that did not
// complete, First returns it together with its [*StepError].
//
//	winner, err := corvo.First(ctx, "race", time.Hour, child, corvo.Signal("stop"))
func First(ctx context.Context, name string, timeout time.Duration, contenders ...Contender) (Winner, error) {
	wait := waitUpTo(timeout)
	for _, contender := range contenders {
		contender.addTo(wait)
	}
	e, record, err := waitStep(ctx, name, wait)
	switch {
	case err != nil:
		return Winner{}, err
	case record.Trigger == corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL:
		return Winner{WinnerSignal, record.TriggerName, rawJSON(record.ResultJson)}, nil
	case record.Trigger != corvov1.WaitTrigger_WAIT_TRIGGER_STEP:
		return Winner{Kind: WinnerTimeout}, nil
	}
	child, err := e.await(ctx, record.TriggerName)
	if err != nil {
		return Winner{}, err
	}
	return Winner{WinnerChild, record.TriggerName, rawJSON(child[0].ResultJson)}, e.failureOf(child[0])
}

func waitUpTo(timeout time.Duration) *corvov1.StepWait {
	return &corvov1.StepWait{TimeoutMs: timeoutMs(timeout)}
}

// timeoutMs converts a timeout. One that is too long stays too long, but cannot overflow.
func timeoutMs(timeout time.Duration) *int64 {
	return Ptr(milliseconds(min(max(0, timeout), 2*MaxWait)))
}

// waitStep starts a wait unless it is recorded, and returns its record when it has completed.
func waitStep(ctx context.Context, name string, wait *corvov1.StepWait) (*execution, *corvov1.StepRecord, error) {
	if wait.GetTimeoutMs() > MaxWait.Milliseconds() {
		return nil, nil, invalidStep(ctx, name, "can wait for at most 366 days (corvo.MaxWait)")
	}
	e, err := executionOf(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	err = e.perform(ctx, corvov1.StepKind_STEP_KIND_WAIT, []string{name}, func() (o *outcome) {
		if record, version := e.record(name); record == nil {
			_, o = e.write(name, &corvov1.StepWrite{Name: name, AfterVersion: version, Wait: wait})
		} else if was, is := waitKind(record.Question), waitKind(wait.Question); was != is {
			o = stepChanged(name, fmt.Sprintf("was recorded as %s and is now %s", was, is))
		} else if record.Question != wait.Question {
			o = stepChanged(name, "was recorded with another question (values in a question must come from the payload or an earlier step)")
		}
		return o
	})
	if err != nil {
		return nil, nil, err
	}
	records, err := e.await(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	return e, records[0], e.failureOf(records[0])
}

func waitKind(question string) string {
	if question != "" {
		return "an approval"
	}
	return "a wait"
}

// invalidStep makes the job dead because of an invalid argument.
func invalidStep(ctx context.Context, name, problem string) error {
	e, err := executionOf(ctx, name)
	if err != nil {
		return err
	}
	return e.fail(ctx, misuse(InvalidArgument, name, problem))
}
