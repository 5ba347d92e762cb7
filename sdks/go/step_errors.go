package corvo

// This file defines the errors of durable steps.

import (
	"cmp"
	"errors"
	"fmt"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// ErrSuspended is returned by a step when the job has to wait, for example for a [Sleep] or a child job. Return it from
// your handler, which runs again from the top when the wait is over. The job is suspended even if you ignore the error: no
// further step runs, and the handler's return value is discarded.
var ErrSuspended = errors.New("corvo: the job is suspended until a step finishes")

// These reasons appear in the errors of durable steps.
const (
	StepFailed    Reason = "STEP_FAILED"    // The step has failed permanently. The error is a *StepError.
	StepChanged   Reason = "STEP_CHANGED"   // The step's record has another kind or type than the code expects.
	NestedStep    Reason = "NESTED_STEP"    // A step was called inside the function of another step.
	DuplicateStep Reason = "DUPLICATE_STEP" // The handler used a step's name twice.
)

// StepError is the recorded failure of a step: its function has no attempts left or returned [Discard], its child job
// did not complete, or a budget rejected it. It is the only error of a step after which the handler can run more steps, for
// example to compensate. Test for it with errors.Is(err, corvo.StepFailed). If the handler returns it, the job is dead at once.
//
// It has only the text of the original error, so that it is the same in every replay.
type StepError struct {
	// Step is the step's name.
	Step string
	// Message is the error text of the function or the child job.
	Message string
	// Reason is CHILD_DEAD, CHILD_CANCELLED, CHILD_DELETED, DEADLOCK, [TooLarge] or [BudgetExceeded]. It is empty if the
	// function failed.
	Reason Reason
}

// Error implements error.
func (e *StepError) Error() string { return fmt.Sprintf("step %q failed: %s", e.Step, e.Message) }

// Is reports whether target is [StepFailed] or the error's Reason.
func (e *StepError) Is(target error) bool { return target == StepFailed || target == e.Reason }

// failureOf returns the error of a finished step, or nil if it has completed. The caller passes it to the handler.
func (e *execution) failureOf(record *corvov1.StepRecord) error {
	if record.State == corvov1.StepState_STEP_STATE_COMPLETED {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.failures = append(e.failures, record.Name)
	return &StepError{record.Name, cmp.Or(record.Error, "it was cancelled"), Reason(record.ErrorReason)}
}

// stepProblem returns an error whose text has the reason, because a job stores only the text.
func stepProblem(reason Reason, name, problem string) *Error {
	return &Error{Reason: reason, Code: "failed_precondition", Message: fmt.Sprintf("%s: step %.300q %s", string(reason), name, problem)}
}

// misuse returns the outcome for a mistake that another attempt would repeat.
func misuse(reason Reason, name, problem string) *outcome {
	return &outcome{kind: outcomeDiscard, cause: stepProblem(reason, name, problem)}
}

func stepChanged(name, problem string) *outcome {
	return outcomeOf(stepProblem(StepChanged, name, problem+"; restore the old code, rename the step, or retry the job from this step"))
}
