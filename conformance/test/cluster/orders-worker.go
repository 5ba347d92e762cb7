// The Go version of orders-worker.mjs. It is built with the module of the conformance driver.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"corvo.dev/corvo"
)

var (
	isBroken = os.Getenv("BROKEN") == "1"
	errBug   = errors.New("a bug")
	retries  = []corvo.EnqueueOption{corvo.WithMaxAttempts(5), corvo.WithBackoff(corvo.NoBackoff)}
	timeout  = corvo.WithStepTimeout(time.Second)
	attempts = corvo.WithStepAttempts(10)
)

func post(ctx context.Context, action string, fields map[string]any) error {
	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv("SERVICES")+"/"+action, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnprocessableEntity:
		return corvo.Discard(errors.New(action + " was refused"))
	}
	return fmt.Errorf("%s failed with status %d", action, response.StatusCode)
}

func perform(ctx context.Context, action string, order int, options ...corvo.StepOption) error {
	_, err := corvo.Step(ctx, action, func(ctx context.Context, step *corvo.StepRun) (any, error) {
		return nil, post(ctx, action, map[string]any{"order": order, "key": step.Key})
	}, options...)
	return err
}

// performSince performs an action that the given version of the code has added with a patch.
func performSince(ctx context.Context, version, patch, action string, order int) error {
	if os.Getenv("VERSION") < version {
		return nil
	}
	isPatched, err := corvo.Patched(ctx, patch)
	if isPatched {
		return perform(ctx, action, order)
	}
	return err
}

func fulfil(ctx context.Context, job *corvo.Job[int]) error {
	order := job.Payload
	if err := performSince(ctx, "3", "notify-first", "notify", order); err != nil {
		return err
	}
	if err := performSince(ctx, "2", "check-fraud", "check", order); err != nil {
		return err
	}
	refund := corvo.WithUndo(corvo.To("refund", order), retries...)
	if err := perform(ctx, "charge", order, timeout, attempts, refund); err != nil {
		return err
	}
	if isBroken && order%2 == 0 {
		return errBug
	}
	err := corvo.All(ctx, "prepare", corvo.Branches{
		"goods": func(ctx context.Context) error { return perform(ctx, "pack", order) },
		"customer": func(ctx context.Context) error {
			return corvo.Sleep(ctx, "cooling-off", time.Duration(order%300)*time.Millisecond)
		},
	})
	if err != nil {
		return err
	}
	_, err = corvo.Call[any](ctx, "shipment", corvo.To("shipments", order), retries...)
	return err
}

func ship(ctx context.Context, job *corvo.Job[int]) error {
	order := job.Payload
	if err := perform(ctx, "quote", order); err != nil {
		return err
	}
	if err := perform(ctx, "label", order, corvo.WithUndo(corvo.To("recall", order), retries...)); err != nil {
		return err
	}
	if isBroken {
		return errBug
	}
	return perform(ctx, "ship", order, timeout, attempts, corvo.Irreversible())
}

func undo(ctx context.Context, job *corvo.Job[int]) error {
	return post(ctx, job.Queue, map[string]any{"order": job.Payload, "key": job.Undoing.Key, "undoJob": job.ID})
}

func main() {
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	worker := corvo.NewWorker(client, corvo.WithConcurrency(50), corvo.WithLease(5*time.Second), corvo.WithOnEvent(func(corvo.WorkerEvent) {}))
	corvo.HandleQueue(worker, "orders", fulfil)
	corvo.HandleQueue(worker, "shipments", ship)
	corvo.HandleQueue(worker, "refund", undo)
	corvo.HandleQueue(worker, "recall", undo)
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
