package corvo

// This file has the steps with which a handler that goes on after a failure says what becomes of the failed steps.

import (
	"context"
	"slices"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Undo runs the undos of the failed steps that an error stands for, and waits until they have completed. Pass the error of
// [Step] or of a group. A step that has run out of attempts may have acted, so if it has an undo, the job is parked at its end
// unless the handler has called Undo or [Keep]. The rules of [Step] apply.
func Undo(ctx context.Context, name string, failure error) error {
	failed := sortedFailedSteps(failure)
	return decide(ctx, name, "undo", failed, &corvov1.StepWait{UndoSteps: failed})
}

// Keep is like [Undo], but leaves whatever the failed steps have done in place. A later rollback still undoes them.
func Keep(ctx context.Context, name string, failure error) error {
	failed := sortedFailedSteps(failure)
	return decide(ctx, name, "keep", failed, &corvov1.StepWait{KeepSteps: failed})
}

func sortedFailedSteps(failure error) []string {
	return slices.Compact(slices.Sorted(slices.Values(failedStepsIn(failure))))
}

func decide(ctx context.Context, name, choice string, failed []string, wait *corvov1.StepWait) error {
	c, err := newCall(ctx, corvov1.StepKind_STEP_KIND_WAIT, name)
	if err != nil {
		return err
	}
	if len(failed) == 0 {
		return c.invalid(invalid("failure", "must be a *StepFailed or wrap one; return other errors from the handler"))
	}
	c.start.Wait = wait
	c.start.Fingerprint, _ = fingerprintOf([]any{choice, failed}) // the names of recorded steps always have JSON
	record, err := c.branch.Call(ctx, c.start, nil)
	if err != nil {
		return err
	}
	return failureOf(record)
}
