// Package pay charges orders, and decides by the error whether to try again.
package pay

import (
	"context"
	"errors"

	"corvo.dev/corvo"
)

func NewWorker(client *corvo.Client) *corvo.Worker {
	worker := corvo.NewWorker(client)
	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[Charge]) error {
		err := Pay(ctx, job.Payload.Order)
		var limited *RateLimited
		switch {
		case errors.As(err, &limited):
			return corvo.RetryAfter(limited.After, err)
		case errors.Is(err, ErrDeclined):
			return corvo.Discard(err)
		}
		return err // the job's own back-off
	})
	return worker
}
