package corvo

// This file leaves a workflow whose records do not fit this worker's code to other workers, as during a deploy.

import (
	"errors"

	"corvo.dev/corvo/internal/steps"
)

func (attempt) IsOrdinary(err error) bool { return outcomeOf(err).rank() == 0 }

// handBack returns false if the attempt has to fail instead. That is so for other errors, and with an older server.
func (w *Worker) handBack(d *Delivery, o *outcome) bool {
	misfit, isMisfit := errors.AsType[*steps.Misfit](o.cause)
	if !isMisfit || !w.steps.Supports("hand_back") {
		return false
	}
	request, err := releaseRequest(d.ID, ReleaseOptions{Fence: d.Fence, Reason: misfit.Error(), Limits: d.limitReports(o)}, false)
	if err != nil {
		return false
	}
	request.UnknownHistory = true
	_, err = callUntilDone(w.inner.Over, w.client, w.client.rpc.worker.Release, request)
	w.inner.Forget(&d.leased)
	if err != nil {
		w.emit(WorkerEvent{Type: EventReleaseRefused, Job: d, Err: err})
	} else {
		w.emit(WorkerEvent{Type: EventReleased, Job: d, Err: misfit})
	}
	return true
}
