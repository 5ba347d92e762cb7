// The Go version of orders-worker.mjs. It is built with the module of the conformance driver.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"corvo.dev/corvo"
)

var limits = []corvo.StepOption{corvo.WithStepTimeout(time.Second), corvo.WithStepAttempts(3)}

func post(ctx context.Context, action string, order int, key string) (string, error) {
	body := strings.NewReader(fmt.Sprintf(`{"order": %d, "key": %q}`, order, key))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv("SERVICES")+"/"+action, body)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return key, nil
	case http.StatusUnprocessableEntity:
		return "", corvo.Discard(errors.New(action + " was refused"))
	}
	return "", fmt.Errorf("%s failed with status %d", action, response.StatusCode)
}

func perform(ctx context.Context, action string, order int, options ...corvo.StepOption) (string, error) {
	return corvo.Step(ctx, action, func(ctx context.Context, step *corvo.StepRun) (string, error) {
		return post(ctx, action, order, step.Key)
	}, options...)
}

func undo(ctx context.Context, name string, order int, key string) error {
	_, err := corvo.Step(ctx, name, func(ctx context.Context, _ *corvo.StepRun) (string, error) {
		return post(ctx, strings.Split(name, "-")[0], order, key)
	})
	return err
}

// keyToVoid returns the key of a cancelled step, or of the named step if it has failed. It is empty for any other error.
func keyToVoid(err error, step string) string {
	var failed *corvo.StepError
	var cancelled *corvo.CancelledError
	switch {
	case errors.As(err, &failed) && failed.Step == step:
		return failed.Key
	case errors.As(err, &cancelled):
		return cancelled.Key
	}
	return ""
}

// performSince performs an action that the given version of the code has added with a patch.
func performSince(ctx context.Context, version, patch, action string, order int) error {
	if os.Getenv("VERSION") < version {
		return nil
	}
	isPatched, err := corvo.Patched(ctx, patch)
	if isPatched {
		_, err = perform(ctx, action, order)
	}
	return err
}

func pack(ctx context.Context, order int) error {
	slept := make(chan error, 1)
	go func() { slept <- corvo.Sleep(ctx, "cooling-off", time.Duration(order%300)*time.Millisecond) }()
	_, err := perform(ctx, "pack", order)
	return cmp.Or(err, <-slept)
}

// performOrCancel performs an action whose undo is the opposite action. It cancels the job if the action fails for good.
func performOrCancel(ctx context.Context, action, opposite string, order int) (string, error) {
	void := corvo.WithUndo(func(ctx context.Context, undo *corvo.UndoRun[string]) error {
		_, err := post(ctx, opposite, order, undo.OriginalKey)
		return err
	})
	key, err := perform(ctx, action, order, append([]corvo.StepOption{void}, limits...)...)
	var failed *corvo.StepError
	if errors.As(err, &failed) {
		return "", corvo.Cancel("")
	}
	return key, err
}

func fulfilWithUndos(ctx context.Context, order int) error {
	if err := performSince(ctx, "3", "notify-first", "notify", order); err != nil {
		return err
	}
	if err := performSince(ctx, "2", "check-fraud", "check", order); err != nil {
		return err
	}
	if _, err := performOrCancel(ctx, "charge", "refund", order); err != nil {
		return err
	}
	if err := pack(ctx, order); err != nil {
		return err
	}
	recall := corvo.WithUndo(func(ctx context.Context, undo *corvo.UndoRun[string]) (err error) {
		if undo.Completed {
			_, err = post(ctx, "recall", order, undo.Result)
		} else {
			_, err = post(ctx, "withdraw", order, undo.ChildID)
		}
		return err
	})
	_, err := corvo.Call[string](ctx, "shipment", corvo.To("shipments", order), recall)
	var failed *corvo.StepError
	if errors.As(err, &failed) && failed.Reason == "CHILD_CANCELLED" {
		return corvo.Cancel("")
	}
	return err
}

func chargeAndShip(ctx context.Context, order int) (payment string, isShipped bool, err error) {
	if os.Getenv("VERSION") >= "3" {
		if _, err := perform(ctx, "notify", order); err != nil {
			return "", false, err
		}
	}
	if err := performSince(ctx, "2", "check-fraud", "check", order); err != nil {
		return "", false, err
	}
	if payment, err = perform(ctx, "charge", order, limits...); err != nil {
		return "", false, err
	}
	if err := pack(ctx, order); err != nil {
		return payment, false, err
	}
	isShipped, err = corvo.Call[bool](ctx, "shipment", corvo.To("shipments", order))
	if err == nil && !isShipped {
		err = undo(ctx, "refund-unshipped", order, payment)
	}
	return payment, isShipped, err
}

func fulfil(ctx context.Context, job *corvo.Job[int]) error {
	if job.Payload%2 == 1 {
		return cmp.Or(fulfilWithUndos(ctx, job.Payload), job.SetResult("shipped"))
	}
	payment, isShipped, err := chargeAndShip(ctx, job.Payload)
	if isShipped {
		return job.SetResult("shipped")
	}
	if err == nil {
		return job.SetResult("refunded")
	}
	key := keyToVoid(err, "charge")
	if key == "" {
		return err
	}
	return cmp.Or(undo(ctx, "refund", job.Payload, cmp.Or(payment, key)), job.SetResult("refunded"))
}

func ship(ctx context.Context, job *corvo.Job[int]) error {
	if _, err := perform(ctx, "label", job.Payload); err != nil {
		return err
	}
	if job.Payload%2 == 1 {
		key, err := performOrCancel(ctx, "ship", "recall", job.Payload)
		return cmp.Or(err, job.SetResult(key))
	}
	_, err := perform(ctx, "ship", job.Payload, limits...)
	if key := keyToVoid(err, "ship"); key != "" {
		return cmp.Or(undo(ctx, "recall", job.Payload, key), job.SetResult(false))
	}
	return cmp.Or(err, job.SetResult(true))
}

func main() {
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	worker := corvo.NewWorker(client, corvo.WithConcurrency(50), corvo.WithLease(5*time.Second), corvo.WithOnEvent(func(corvo.WorkerEvent) {}))
	corvo.HandleQueue(worker, "orders", fulfil)
	corvo.HandleQueue(worker, "shipments", ship)
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
