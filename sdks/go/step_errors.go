package corvo

// This file defines the errors of durable steps.

import (
	"cmp"
	"errors"
	"fmt"
)

// ErrSuspended is returned by a step when the job has to wait, for example for a [Sleep] or a child job. Return it from
// your handler, which runs again from the top when the wait is over. The job is suspended even if you ignore the error: no
// further step runs, and the handler's return value is discarded.
var ErrSuspended = errors.New("corvo: the job is suspended until a step finishes")

// These reasons appear in the errors of durable steps.
const (
	StepFailed      Reason = "STEP_FAILED"      // The step has failed permanently. The error is a *StepError.
	StepChanged     Reason = "STEP_CHANGED"     // The step's record does not fit what the code asks for now.
	NestedStep      Reason = "NESTED_STEP"      // A step was called inside the function of another step.
	DuplicateStep   Reason = "DUPLICATE_STEP"   // The handler used a step's name twice.
	CannotSuspend   Reason = "CANNOT_SUSPEND"   // A suspension would have cancelled a goroutine that is busy outside of steps.
	BranchAbandoned Reason = "BRANCH_ABANDONED" // An errgroup has cancelled a step that may have been meant to undo work.
	JobCancelled    Reason = "JOB_CANCELLED"    // The job was asked to cancel. The error is a *CancelledError.
	StepTimedOut    Reason = "TIMED_OUT"        // The step's function has exceeded its WithStepTimeout.
	StepInterrupted Reason = "INTERRUPTED"      // The step's last attempt has ended without an outcome, for example in a crash.
	RolledBack      Reason = "ROLLED_BACK"      // The attempt has run the last undo. Only middleware and worker events see this reason.
)

// StepError is the recorded failure of a step: its function has no attempts left or returned [Discard], its child job
// did not complete, or a budget rejected it. The handler can then run more steps, for example to
// compensate. Test for it with errors.Is(err, corvo.StepFailed). If the handler returns it, the job is dead at once.
//
// It has only the text of the original error, so that it is the same in every replay.
type StepError struct {
	// Step is the step's name.
	Step string
	// Message is the error text of the function or the child job.
	Message string
	// Reason is CHILD_DEAD, CHILD_UNDO_FAILED, CHILD_CANCELLED, CHILD_DELETED, DEADLOCK, STEP_CANCELLED, [StepTimedOut], [StepInterrupted],
	// [TooLarge], [InvalidJSON] or [BudgetExceeded]. It is empty if the function returned an error.
	Reason Reason
	// Key is the step's [StepRun].Key. Use it to void an action that may have happened although the step has failed.
	Key string
}

// Error implements error.
func (e *StepError) Error() string { return fmt.Sprintf("step %q failed: %s", e.Step, e.Message) }

// Is reports whether target is [StepFailed] or the error's Reason.
func (e *StepError) Is(target error) bool { return target == StepFailed || target == e.Reason }

// CancelledError is what a step returns when its job has been asked to cancel, for example with [Client.Cancel]. Test for it
// with errors.Is(err, corvo.JobCancelled). It is not a [StepFailed], so code that falls back to another step lets it pass.
//
// The handler's context stays valid, and its later steps run as usual, so that it can undo its earlier steps. The job is
// cancelled when the handler returns. [WithForce] cancels a job without any of this.
type CancelledError struct {
	// Step is the name of the step that was cancelled.
	Step string
	// Key is the step's [StepRun].Key. Use it to void an action that the step's function may have begun.
	Key string
}

// Error implements error.
func (e *CancelledError) Error() string {
	return fmt.Sprintf("the job was cancelled at step %q", e.Step)
}

// Is reports whether target is [JobCancelled].
func (e *CancelledError) Is(target error) bool { return target == JobCancelled }

func isRecordedFailure(err error) bool {
	return errors.Is(err, StepFailed) || errors.Is(err, JobCancelled)
}

// failure returns the error of a call that has its turn, or nil if it has succeeded.
func (c *stepCall) failure() error {
	switch r := c.decisive; {
	case c.hasSucceeded():
		return nil
	case Reason(r.ErrorReason) == JobCancelled:
		return &CancelledError{r.Name, c.e.stepKey(r.Name)}
	default:
		return &StepError{r.Name, cmp.Or(r.Error, "it was cancelled"), Reason(r.ErrorReason), c.e.stepKey(r.Name)}
	}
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
